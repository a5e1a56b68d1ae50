"""Tracks whether a node is waiting for disk space, and names that cause in its clients' errors."""

from __future__ import annotations

from typing import Literal, TypeAlias

from huffleraft.core import NodeId
from huffleraft.errors import (
    DiskFull,
    HuffleraftError,
    NoLeader,
    OutcomeUnknown,
    Overloaded,
    ReadTimedOut,
    StorageFull,
)
from huffleraft.node.settings import NodeSettings

Work: TypeAlias = Literal["write", "receive", "install"]
"""What can wait for space: a log write or a flush, an incoming snapshot, or its installation."""


class DiskSpace:
    """The work for which the disk of node *me* has no room. Such work stops the node's progress."""

    __slots__ = ("_me", "_retry_ms", "waiting")

    def __init__(self, me: NodeId, settings: NodeSettings) -> None:
        self._me = me
        self._retry_ms = round(1000 * settings.heartbeat)
        self.waiting: dict[Work, StorageFull] = {}
        """The latest error of each kind of work that is waiting. Empty while there is room."""

    def note(self, work: Work, full: StorageFull | None) -> None:
        """Record that *work* failed with *full*, or that it no longer waits if *full* is None."""
        if full is None:
            self.waiting.pop(work, None)
        else:
            self.waiting[work] = full

    def refusal(self) -> DiskFull | None:
        """Return the error for a request that had no effect, or None if nothing is waiting."""
        for full in self.waiting.values():
            return DiskFull(self._retry_ms, full.path, full.why, node_id=self._me)
        return None

    def explain(self, error: HuffleraftError) -> HuffleraftError:
        """Return *error*, or an error that names the disk if a full disk can have caused it.

        The result is definite only if *error* is.
        """
        refusal = self.refusal()
        if refusal is None or isinstance(error, DiskFull):
            return error
        if isinstance(error, NoLeader | Overloaded | ReadTimedOut):
            return refusal
        if isinstance(error, OutcomeUnknown):
            return OutcomeUnknown(f"{error.why}, and {refusal.cause}", refusal.code)
        return error
