"""The inputs to `step`.  An event has already happened, so it is named in the past tense."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TypeAlias

from huffleraft.core.effects import HaltCause
from huffleraft.core.identities import Identities
from huffleraft.core.messages import Message
from huffleraft.core.types import LogIndex, NodeId, Ref, Timer, WriteNumber


@dataclass(frozen=True, slots=True)
class Received:
    """A complete, validated message arrived.  It may be delayed, duplicated or out of order."""

    message: Message


@dataclass(frozen=True, slots=True)
class TimerExpired:
    """A timer expired.  This must be delivered before any event that happened later (O4).

    At a quorum check, the embedder may list in ``advancing`` the peers that have taken more of a
    snapshot since the last check, or have shown that they are still storing it. Only the policies
    read that field.
    """

    timer: Timer
    advancing: tuple[NodeId, ...] = field(default=(), repr=False, metadata={"since": 3})


@dataclass(frozen=True, slots=True)
class ClientRequested:
    """Clients have submitted these commands since the last iteration of the embedder's loop.

    The commands are batched into one event so that each peer gets a single AppendEntries request.
    The leader may accept the first few commands and reject the rest. It creates one entry per
    accepted command. Each command comes with a request id (`Ref`) and gets its own `Reply`.
    """

    requests: tuple[tuple[Ref, bytes], ...]


@dataclass(frozen=True, slots=True)
class ConfigurationRequested:
    """A client asked to change the membership to these voters and learners. Chapter 4

    Each member is given as (node id, address). The reply comes once the requested configuration is
    committed and applied. With ``force``, the change is accepted even if the servers that are
    currently responding would not form a quorum afterwards. ``level`` is the requested cluster
    version, which all members must support. It is ignored if it is below the current cluster
    version. ``identities``, if given, replace those of the current configuration. The learners in
    ``unready`` count as too far behind to become voters, whatever their logs hold.
    """

    ref: Ref
    voters: tuple[tuple[NodeId, str], ...]
    learners: tuple[tuple[NodeId, str], ...] = ()
    force: bool = False
    level: int = 1
    identities: Identities | None = field(default=None, repr=False)
    unready: tuple[NodeId, ...] = field(default=(), repr=False, metadata={"since": 5})


@dataclass(frozen=True, slots=True)
class TransferRequested:
    """A client asked to transfer leadership to another voter. §3.10

    The field ``to`` is that voter's id. If it is None, the leader picks the most suitable other
    voter. The reply comes when this server has stepped down, or when the transfer has failed and it
    remains leader. The voters in ``unready`` count as too far behind, whatever their logs hold.
    """

    ref: Ref
    to: NodeId | None = None
    unready: tuple[NodeId, ...] = field(default=(), repr=False, metadata={"since": 2})


@dataclass(frozen=True, slots=True)
class ReadRequested:
    """Clients have requested these reads since the last iteration of the embedder's loop. §6.4

    One round of heartbeats confirms all of them. If ``lease`` is set, the reads must be served by
    the leader, which skips the round if it holds a lease (§6.4.1).
    """

    refs: tuple[Ref, ...]
    lease: bool = False


@dataclass(frozen=True, slots=True)
class Persisted:
    """A disk write and all earlier writes are durable.

    The field ``write`` is the number of that write. The event is ignored if this write has already
    been reported as durable.
    """

    write: WriteNumber


@dataclass(frozen=True, slots=True)
class StorageFailed:
    """A write failed or its outcome is unknown, so this server must stop (W13)."""

    reason: str


@dataclass(frozen=True, slots=True)
class SnapshotTaken:
    """The state machine has durably saved its state as of *index* or a later index (W11).

    The embedder decides when to take a snapshot. The event is ignored if the server's current
    snapshot already covers *index*.
    """

    index: LogIndex
    drop_through: LogIndex = 0
    """No covered entry up to this index stays in the log, not even for a slow peer."""


@dataclass(frozen=True, slots=True)
class SnapshotSent:
    """A `SendSnapshot` ended: either the peer has stored the data durably, or sending failed."""

    to: NodeId
    ok: bool


@dataclass(frozen=True, slots=True)
class StopRequested:
    """The embedder asked this server to reply to its pending requests, and to halt."""

    reason: str
    cause: HaltCause = HaltCause.STOPPED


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
    | StopRequested
)
