"""Gives each cause of a halt its error, and with it a row of `errors.exits`."""

from __future__ import annotations

from typing import assert_never

from huffleraft.core import HaltCause, NodeId
from huffleraft.errors import (
    Contradicted,
    EntriesLost,
    Halted,
    HuffleraftError,
    OtherCluster,
    StorageFailed,
)
from huffleraft.errors.requests import InternalError


def halt_error(cause: HaltCause, node_id: NodeId, reason: str) -> HuffleraftError:
    """Return the error with which the node *node_id* exits."""
    match cause:
        case HaltCause.STORAGE_FAILED:
            return StorageFailed(reason)
        case HaltCause.ENTRIES_LOST:
            return EntriesLost(node_id, reason)
        case HaltCause.CONTRADICTION:
            return Contradicted(reason)
        case HaltCause.WRONG_CLUSTER:
            return OtherCluster(reason)
        case HaltCause.INTERNAL_ERROR | HaltCause.STOPPED:  # a node stops without halting its core
            return InternalError(reason)
        case _:
            assert_never(cause)


def refusal_after(cause: HuffleraftError) -> Halted:
    """Return the error for the requests to a node that *cause* has halted."""
    return Halted(cause.reason if isinstance(cause, Halted) else str(cause))
