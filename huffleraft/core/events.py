"""The inputs to `step`.  An event has already happened, so it is named in the past tense."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TypeAlias

from huffleraft.core.messages import Message
from huffleraft.core.types import LogIndex, NodeId, Ref, Timer, WriteNumber


@dataclass(frozen=True, slots=True)
class Received:
    """A complete, validated message arrived.  It may be delayed, duplicated or out of order."""

    message: Message


@dataclass(frozen=True, slots=True)
class TimerExpired:
    """A timer expired.  This must be delivered before any event that happened later (O4)."""

    timer: Timer


@dataclass(frozen=True, slots=True)
class ClientRequested:
    """Clients submitted these commands since the embedder's last loop iteration.

    They are batched into one event so that each peer gets one append.  The leader may accept only a
    prefix of them, and creates one entry per accepted command.  Every ref gets a separate `Reply`.
    """

    requests: tuple[tuple[Ref, bytes], ...]


@dataclass(frozen=True, slots=True)
class ConfigurationRequested:
    """A client asked for these voters and learners, given as (node id, address).  Chapter 4

    The reply comes when the requested configuration is committed, after its `Apply`.  With
    ``force``, the change is accepted even if the servers that are currently responding would not
    form a quorum of it.  ``level`` is the cluster version that all members support.  A value below
    the current one has no effect.
    """

    ref: Ref
    voters: tuple[tuple[NodeId, str], ...]
    learners: tuple[tuple[NodeId, str], ...] = ()
    force: bool = False
    level: int = 1


@dataclass(frozen=True, slots=True)
class TransferRequested:
    """A client asked to transfer leadership to the voter *to*.  §3.10

    If *to* is None, the leader picks the most suitable other voter.  The reply comes when this
    server has stepped down, or when the transfer has failed and it remains leader.
    """

    ref: Ref
    to: NodeId | None = None


@dataclass(frozen=True, slots=True)
class ReadRequested:
    """Clients requested these reads since the last loop iteration.  They share one round.  §6.4

    With ``lease``, only the leader may serve the reads, and it needs no round if it holds a lease
    (§6.4.1).
    """

    refs: tuple[Ref, ...]
    lease: bool = False


@dataclass(frozen=True, slots=True)
class Persisted:
    """Write number *write* and all earlier writes are durable.

    A number that is not above the last one reported is ignored.
    """

    write: WriteNumber


@dataclass(frozen=True, slots=True)
class StorageFailed:
    """A write failed or its outcome is unknown, so this server must stop (W13)."""

    reason: str


@dataclass(frozen=True, slots=True)
class SnapshotTaken:
    """The state machine's state at *index*, or at a later index, is durable (W11).

    The embedder decides when to take a snapshot.  One that is not newer than the last is ignored.
    """

    index: LogIndex


@dataclass(frozen=True, slots=True)
class SnapshotSent:
    """A `SendSnapshot` stream ended: it is complete and durable at the peer, or it failed."""

    to: NodeId
    ok: bool


Event: TypeAlias = (
    Received
    | TimerExpired
    | ClientRequested
    | ConfigurationRequested
    | TransferRequested
    | ReadRequested
    | Persisted
    | StorageFailed
    | SnapshotTaken
    | SnapshotSent
)
