"""The messages that nodes exchange in addition to the Raft messages.

The runtime uses these messages to forward client operations to the leader, to transfer snapshot
data and to compare state hashes. The core never sees them.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias

import msgspec

from huffleraft.core.messages import InstallSnapshotRequest, Message
from huffleraft.core.types import LogIndex
from huffleraft.node.codec.digest import SnapshotCopy
from huffleraft.node.codec.fields import Id, Number

# Forwarding client operations to the leader.


class Kind(Enum):
    """The type of a client operation, which determines the meaning of its payload."""

    WRITE = "write"
    """A write. The payload is a state machine command."""
    READ = "read"
    """A linearizable read. The payload is a state machine query."""
    LEASE_READ = "lease-read"
    """A read that relies on the leader's lease. The payload is a state machine query."""
    CHANGE = "change"
    """A membership change. `huffleraft.node.runtime.requests.member_changes` has the payload."""
    TRANSFER = "transfer"
    """A leadership transfer. The payload is the target's id, or empty for the best-suited voter."""
    LEADER_READ = "leader-read"
    """A linearizable read that only the leader can serve, such as a lease's remaining TTL."""

    @property
    def is_read(self) -> bool:
        """Whether the operation is read-only, and therefore safe to retry."""
        return self in (Kind.READ, Kind.LEASE_READ, Kind.LEADER_READ)


@dataclass(frozen=True, slots=True)
class Forward:
    """A client operation that a node forwards to the leader.

    The receiver never forwards the operation any further.
    """

    number: int
    """The request id. A sender reuses an id only after a restart."""
    kind: Kind
    payload: bytes
    timeout_ms: int | None = None
    """The sender's remaining timeout in milliseconds, or None if the sender did not give one."""


@dataclass(frozen=True, slots=True)
class Forwarded:
    """The response to the `Forward` request that has the same *number*.

    No request has the number 0. It marks the farewell of a stopping node if the outcome is
    `halted`, and a peer's confirmation if it is `ok`. See `runtime.requests.forwarding`.
    """

    number: int
    outcome: str
    """`ok`, or one of the error names in `huffleraft.node.runtime.requests.forwarded_outcomes`."""
    payload: bytes
    """The operation's result if the outcome is `ok`, and otherwise the error's details, if any."""
    index: LogIndex
    term: int


# The following messages transfer snapshot data in chunks. See
# `huffleraft.node.runtime.snapshots.transfers` for the protocol. In each message, *number* is the
# id of the transfer. The sender assigns increasing ids, and starts over when it restarts.


@dataclass(frozen=True, slots=True)
class SnapshotAsk:
    """Asks whether a peer is ready to receive a snapshot.

    The leader asks this first, so that it does not create a snapshot needlessly.
    """

    number: int


@dataclass(frozen=True, slots=True)
class SnapshotOffer:
    """Announces the data for `install.snapshot`, with its *size* in bytes and its *digest*.

    Both mean the same as in a `SnapshotCopy`, so they may describe a draft.
    """

    number: int
    install: InstallSnapshotRequest
    size: int
    digest: bytes
    draft: SnapshotCopy | None = None
    """The draft as which the start of this data may have been sent."""


@dataclass(frozen=True, slots=True)
class SnapshotChunk:
    """A chunk of snapshot data that starts at *offset*."""

    number: int
    offset: int
    data: bytes
    checksum: bytes
    """The checksum of the other fields. On a mismatch, the receiver asks for the chunk again."""


class Standing(Enum):
    """The status of a snapshot transfer, as reported by the receiver."""

    MORE = "more"
    """The sender should continue from the offset in the response."""
    DONE = "done"
    """The receiver needs no more data.

    Either it has durably stored the whole snapshot, or it already had the snapshot's state.
    """
    DAMAGED = "damaged"
    """The received snapshot did not match its `SnapshotOffer`, so the receiver discarded it."""
    NO_ROOM = "no-room"
    """The receiver's disk is full, and it has discarded the data received so far."""
    REFUSED = "refused"
    """The receiver refuses the transfer, for one of these reasons:

    - It does not recognize the transfer's id.
    - It is receiving a snapshot from a newer leader.
    - It is busy.
    """


@dataclass(frozen=True, slots=True)
class SnapshotWanted:
    """The receiver's response to a snapshot transfer message.

    It gives the status of the transfer and the *offset* of the next byte that the receiver needs.
    """

    number: int
    offset: int
    standing: Standing


TransferMessage: TypeAlias = SnapshotAsk | SnapshotOffer | SnapshotChunk | SnapshotWanted


class Restoring(msgspec.Struct, array_like=True, tag="restoring", frozen=True):
    """States whether the sender is too far behind to lead, as while it installs a snapshot."""

    is_restoring: bool


class InDoubt(msgspec.Struct, array_like=True, tag="doubt", frozen=True):
    """Says that the sender of the next AppendEntries request may no longer be the only leader."""


# The following messages let members compare their state hashes (see
# `huffleraft.node.runtime.state_check`). They are msgspec structs, so they need no conversion
# before they are encoded.


class HashRequest(msgspec.Struct, array_like=True, tag="hash", frozen=True):
    """Asks a member to hash a range of keys once it has applied the entry at *index*.

    The range runs from *first* up to *end*, or through the last key if *end* is None.
    """

    index: Number
    first: bytes
    end: bytes | None


class HashResponse(msgspec.Struct, array_like=True, tag="hashed", frozen=True):
    """A member's hashes for *request*, one for each part of the state.

    *hashes* is None if the member could not hash its state at the requested index.
    """

    request: HashRequest
    boot: Number
    hashes: dict[str, bytes] | None


class Difference(msgspec.Struct, array_like=True, frozen=True):
    """A report that two members have different state hashes.

    *members* holds the two ids in sorted order. *part* names the first part of the state that
    differs.
    """

    members: tuple[Id, Id]
    part: str


class HashesCompared(msgspec.Struct, array_like=True, tag="compared", frozen=True):
    """The result of a state comparison: which members sent hashes, and which pairs disagree."""

    request: HashRequest
    members: tuple[Id, ...]
    differences: tuple[Difference, ...]


StateCheckMessage: TypeAlias = HashRequest | HashResponse | HashesCompared

PeerMessage: TypeAlias = (
    Message | Forward | Forwarded | TransferMessage | Restoring | InDoubt | StateCheckMessage
)
"""Any message that one node sends to another: a Raft message or one of the runtime's own."""
