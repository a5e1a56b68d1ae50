"""Errors from membership changes, leadership transfers and connections between peers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from huffleraft.errors.base import PlainError, StructuredError
from huffleraft.errors.exits import Exit
from huffleraft.shipped import page_path


@dataclass(eq=False)
class ChangePending(StructuredError):
    """Another membership change is in progress (§4.1), or the leader was only just elected."""

    code = "change-pending"
    retry_after_ms: int
    template = (
        "another membership change is in progress, an upgrade is still comparing the members' "
        "states, or the leader has only just been elected; try again in {retry_after_ms} ms"
    )


class MemberRefused(PlainError):
    """A node cannot be added to the cluster, or cannot be removed from it."""

    code = "member-refused"
    exits_as = Exit.JOIN_REFUSED


class QuorumAtRisk(PlainError):
    """The members that are responding would not form a quorum after the change."""

    code = "quorum-at-risk"


@dataclass(eq=False)
class NoSuchMember(StructuredError):
    """No current or removed member has this id."""

    code = "no-such-member"
    node_id: str
    template = "{node_id} is not a member and never was one; `GET /v1/members` lists the members"


@dataclass(eq=False)
class MemberUnreachable(StructuredError):
    """A joining node does not respond at the address that it advertises."""

    code = "member-unreachable"
    address: str
    why: str
    template = (
        "no node responds at {address}: {why}; start it, or give the address at which the members "
        "can reach it"
    )


class CannotDial(MemberUnreachable):
    """This node cannot connect to another, because it lacks the resource *why*."""

    template = "the node that was asked is out of {why}, so it cannot connect to {address}"


@dataclass(eq=False)
class TransferPending(StructuredError):
    """A leadership transfer is in progress, so the leader accepts no requests (§3.10)."""

    code = "transfer-pending"
    retry_after_ms: int
    template = (
        "a leadership transfer is in progress, so the leader is not accepting requests; try again "
        "in {retry_after_ms} ms"
    )


class TransferRefused(PlainError):
    """Leadership cannot be transferred now, because there is no suitable target."""

    code = "transfer-refused"


@dataclass(eq=False)
class TransferUndecided(StructuredError):
    """Another node was asked to take over leadership, and the outcome is unknown."""

    code = "transfer-undecided"
    definite = False
    why: str
    template = "{why}; check which node is the leader before you try again"


@dataclass(eq=False)
class FrameInvalid(StructuredError):
    """Bytes from a peer or from the disk do not match the expected format."""

    code = "frame-invalid"
    why: str
    template = "the bytes are not valid: {why}"


@dataclass(eq=False)
class HandshakeRefused(StructuredError):
    """A connection between peers was refused, for example because their clusters differ."""

    code = "handshake-refused"
    why: str
    template = "the peer connection was refused: {why}"


class WrongNode(HandshakeRefused):
    """Another node than the expected one responded at an address."""


@dataclass(eq=False)
class StateDiverged(StructuredError):
    """The node *node_id* makes no backup, because its state differs from that of other members."""

    code = "state-diverged"
    node_id: str
    template = (
        "the state of {node_id} differs from that of other members, so it makes no backup; ask a "
        "member that `huffleraft cluster status` does not report, or stop {node_id} and copy its "
        "data directory"
    )


def divergence_advice(undecided: Sequence[str] = ()) -> str:
    """Return what to do about differing states. No majority decides on the *undecided* members."""
    doubt = "even a majority can be wrong"
    if undecided:
        doubt = f"no majority shows whether {' or '.join(undecided)} is right"
    return (
        f"{doubt}, so keep every data directory, and replace no node before you have read "
        f'"When a node\'s state differs" in {page_path("operate/recovery.md")}'
    )
