"""Encodes the outcome of a forwarded request, which the leader returns to the forwarding node."""

from __future__ import annotations

import json
from contextlib import suppress

import msgspec

from huffleraft.errors import (
    BadRequest,
    ChangePending,
    DiskFull,
    Halted,
    HuffleraftError,
    LeaseDisabled,
    LevelTooLow,
    MemberRefused,
    MemberRemoved,
    NoSuchMember,
    OutcomeUnknown,
    Overloaded,
    QuorumAtRisk,
    TransferPending,
    TransferRefused,
    TransferUndecided,
)
from huffleraft.node.codec.fields import UNREADABLE
from huffleraft.node.codec.peer_messages import Forwarded
from huffleraft.node.runtime.requests.pending import (
    Answer,
    Request,
    change_pending,
    given_up,
    no_leader,
    overloaded,
    too_large,
    transfer_pending,
)
from huffleraft.node.settings import NodeSettings


def encode_outcome(number: int, outcome: Answer | HuffleraftError) -> Forwarded:
    """Encode *outcome* as the response to the `Forward` message with the given *number*."""
    if isinstance(outcome, Answer):
        return Forwarded(number, "ok", outcome.payload, outcome.index, outcome.term)
    name, rest = _encode_error(outcome)
    return Forwarded(number, name, rest.encode(), 0, 0)


def _encode_error(error: HuffleraftError) -> tuple[str, str]:
    match error:
        # The peer protocol has no outcomes for these. A peer that cannot read the details retries.
        case DiskFull() | LevelTooLow():
            return "overloaded", json.dumps(error.args)
        case OutcomeUnknown(why, cause=DiskFull.code):  # no other unknown outcome has details
            return "unknown", why
        case Overloaded(retry_after_ms):
            return "overloaded", str(retry_after_ms)
        case BadRequest():
            return "too-large", ""
        case LeaseDisabled():
            return "lease-disabled", ""
        case Halted():
            return "halted", ""
        case ChangePending():
            return "change-pending", ""
        case MemberRefused(why):
            return "member-refused", why
        case MemberRemoved(node_id):
            return "member-removed", node_id
        case QuorumAtRisk(why):
            return "quorum-at-risk", why
        case NoSuchMember(node_id):
            return "no-such-member", node_id
        case TransferPending():
            return "transfer-pending", ""
        case TransferRefused(why):
            return "transfer-refused", why
        case TransferUndecided(why):
            return "transfer-undecided", why
        case _:
            # Any other error that is marked `definite` means that the request had no effect. For
            # example, the leader may be stopping or may have been deposed.
            return ("not-leader" if error.definite else "unknown"), ""


def decode_outcome(
    answer: Forwarded, request: Request, settings: NodeSettings
) -> Answer | HuffleraftError:
    """Convert the leader's *answer* to a forwarded *request* into a result or an error."""
    rest = answer.payload
    match answer.outcome:
        case "ok":
            return Answer(rest, answer.index, answer.term)
        case "overloaded":
            return _decode_overloaded(rest, settings)
        case "too-large":
            return too_large(len(request.payload), settings)
        case "lease-disabled":
            return LeaseDisabled()
        case "not-leader" | "halted":
            return no_leader(settings)
        case "change-pending":
            return change_pending(settings)
        case "member-refused":
            return MemberRefused(rest.decode(errors="replace"))
        case "member-removed":
            return MemberRemoved(rest.decode(errors="replace"))
        case "quorum-at-risk":
            return QuorumAtRisk(rest.decode(errors="replace"))
        case "no-such-member":
            return NoSuchMember(rest.decode(errors="replace"))
        case "transfer-pending":
            return transfer_pending(settings)
        case "transfer-refused":
            return TransferRefused(rest.decode(errors="replace"))
        case "transfer-undecided":
            return TransferUndecided(rest.decode(errors="replace"))
        case "unknown" if rest and not request.kind.is_read:
            return OutcomeUnknown(rest.decode(errors="replace"), DiskFull.code)
        case _:
            why = rest.decode(errors="replace") or "the leader does not know the outcome"
            return given_up(request, settings, why)


def _decode_overloaded(details: bytes, settings: NodeSettings) -> HuffleraftError:
    """Decode *details*, which are a retry delay, or the fields of a LevelTooLow or a DiskFull."""
    if details.isdigit() and len(details) < 8:
        return overloaded(settings, int(details) / 1000)
    with suppress(*UNREADABLE):
        return LevelTooLow(*msgspec.json.decode(details, type=tuple[int, int, str]))
    try:
        _, path, why, node_id = msgspec.json.decode(details, type=tuple[int, str, str | None, str])
    except UNREADABLE:
        return overloaded(settings)
    return DiskFull(overloaded(settings).retry_after_ms, path, why, node_id=node_id)
