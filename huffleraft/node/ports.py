"""The protocols through which a node uses its storage, state machine, network and clock.

The runtime depends only on these protocols. The same code therefore runs on SQLite and sockets, in
memory, and in a simulator with virtual time.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol, TypeAlias, runtime_checkable

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import EntryId, LogIndex, NodeId, Term, Vote
from huffleraft.driver.history import NO_HISTORY, History
from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.digest import SnapshotCopy as SnapshotCopy  # noqa: PLC0414
from huffleraft.node.codec.keys import key_bytes
from huffleraft.node.codec.peer_messages import PeerMessage

# Storage.


@dataclass(frozen=True, slots=True, kw_only=True)
class Recovered:
    """The state that a node recovers from its data directory at startup.

    `boot` counts the node's starts, including this one. The new count is already durable.
    """

    node_id: NodeId
    cluster_id: str
    boot: int
    vote: Vote
    snapshot: Snapshot | None
    base: EntryId
    entries: tuple[Entry, ...]
    last_applied: LogIndex
    """The index up to which the state machine is durable. The node must reapply later entries.

    This index is normally at or above the snapshot's index. It is lower if the node accepted a
    snapshot from the leader and then crashed before restoring the state machine. In that case, the
    snapshot's complete data is still on the disk.
    """
    storage: int = field(default=0, compare=False)
    """The random identity of this storage, which is already durable, or 0 if it has none."""
    promise: float = 0.0
    """The longest promise not to vote that an earlier start may have made, in seconds."""
    history: History = NO_HISTORY
    """The history that came with the last write."""


class Storage(Protocol):
    """Makes one node's Raft writes durable, in order (obligation O2 in docs/generated/rules.md)."""

    async def write(self, writes: Sequence[Persist], history: History | None = None) -> None:
        """Make *writes* durable, in order and in one transaction, and then return.

        The transaction includes the *history* that results from them. Below cluster version 9, a
        plain append may leave out its commit index.

        Calls never overlap. Raises `errors.StorageFull` if the disk is full and nothing was
        written, in which case the call may be repeated (rule W13 in docs/generated/rules.md).
        Raises `errors.StorageFailed` for any other failure, and the node then halts.
        """
        ...


class Row(NamedTuple):
    """One key's state.  A missing key has no row."""

    value: bytes
    version: int
    """How many times the key has been written since it was created, starting at 1."""
    changed_index: LogIndex
    """The log index of the key's last change. Unlike `version`, a deletion does not reset it."""


@dataclass(frozen=True, slots=True)
class SessionRow:
    """The durable state of a client session.

    A session's id is the index of the log entry that registered the session.
    """

    sequence: int
    """The highest sequence number that has been executed."""
    used_index: LogIndex
    """The log index of the session's last command. Sessions are evicted in order of this index."""
    result: bytes
    """The result of the session's latest command, encoded together with the session's owner.

    `machine.sessions` defines the encoding.
    """


@dataclass(frozen=True, slots=True)
class Flush:
    """The state machine's changes up to `last_applied`, to be written in one transaction.

    A row or a session whose new value is None is deleted.
    """

    last_applied: LogIndex
    rows: Mapping[str, Row | None]
    sessions: Mapping[LogIndex, SessionRow | None]


@dataclass(frozen=True, slots=True)
class Scanned:
    """A page of consecutive rows. Keys are ordered by their UTF-8 bytes."""

    rows: tuple[tuple[str, Row], ...]
    ended: bool
    """Whether this is the last page of the scan. Any other page has at least one row."""

    @classmethod
    def of(cls, rows: Iterable[tuple[str, Row]], *, rows_max: int, bytes_max: int) -> Scanned:
        """Build a page from *rows*, with at most *rows_max* rows and *bytes_max* bytes.

        Both keys and values count towards *bytes_max*. So that a scan can always advance, the page
        includes the first row even if that row exceeds the limit.
        """
        taken: list[tuple[str, Row]] = []
        size = 0
        for key, row in rows:
            size += len(key_bytes(key)) + len(row.value)
            if len(taken) == rows_max or (taken and size > bytes_max):
                return cls(tuple(taken), ended=False)
            taken.append((key, row))
        return cls(tuple(taken), ended=True)


class Rows(Protocol):
    """The state machine's durable rows. Newer changes stay in memory until they are flushed."""

    async def fetch(self, keys: Collection[str]) -> Mapping[str, Row]:
        """Return the flushed rows of *keys*, omitting the keys that do not exist."""
        ...

    async def scan(self, prefix: str, first: str, *, rows_max: int, bytes_max: int) -> Scanned:
        """Return a page of the flushed rows whose keys start with *prefix*, from key *first* on.

        The page is read atomically. `Scanned.of` describes the limits on its size. *first* need not
        be an existing key.
        """
        ...

    def fetch_now(self, keys: Collection[str], seconds: float) -> Mapping[str, Row]:
        """Like `fetch`, but block the event loop. Raises TimeoutError after *seconds*."""
        ...

    def scan_now(
        self, prefix: str, first: str, seconds: float, *, rows_max: int, bytes_max: int
    ) -> Scanned:
        """Like `scan`, but block the event loop. Raises TimeoutError after *seconds*."""
        ...

    async def sessions(self) -> Mapping[LogIndex, SessionRow]:
        """Return all flushed sessions."""
        ...

    async def flush(self, changes: Flush) -> None:
        """Write *changes* in one transaction. Raises the same errors as `Storage.write`."""
        ...

    async def digest(self, on_frozen: Callable[[], None] = ...) -> bytes:
        """Return the SHA-256 of all flushed rows in key order, and all sessions in id order.

        If this takes a while, the store calls *on_frozen* once a flush no longer affects the
        result. It can then raise StorageFull.
        """
        ...


# Snapshots.

OnGrowth: TypeAlias = Callable[[SnapshotCopy, int], None]
"""Called with the draft of a copy that is being written, and the number of bytes that it has."""


class Snapshots(Protocol):
    """Stores a node's snapshot data on disk.

    In the method names, a "copy" is a snapshot's data: all rows and sessions at one index. The
    store holds up to two copies:

    - the node's own copy, which it sends to peers;
    - a "staged" copy, which it is receiving from the leader.

    The methods process the data in pages, and never hold a whole copy in memory. A call to
    `Storage.write` waits for at most four pages to be processed, or for one turn of a copy.

    All methods raise the same errors as `Storage.write`. A method that raises `StorageFull` leaves
    no partial data behind.
    """

    async def copy_rows(self, on_growth: OnGrowth | None = None) -> SnapshotCopy:
        """Create a snapshot of the flushed rows and sessions, as of the moment when it begins.

        Flushes and log writes go on meanwhile, but `restore` and other copies wait. If a
        snapshot at the same index already exists, it is reused. Otherwise the new snapshot replaces
        the previous one. The store may delete it once the log is compacted beyond its index.

        If this takes a while, the store calls *on_growth* repeatedly.
        """
        ...

    async def read_copy(self, copy: SnapshotCopy, offset: int, size: int) -> bytes:
        """Return up to *size* bytes of *copy* at *offset*. Raises KeyError if it was deleted.

        For a draft, ask only for bytes that it has. It counts as deleted once it is complete.
        """
        ...

    async def stage(
        self, snapshot: Snapshot, copy: SnapshotCopy, draft: SnapshotCopy | None = None
    ) -> int:
        """Start or resume receiving the data of *snapshot*, and return the offset to continue at.

        *copy* describes that data. What was received of *draft* is kept as its start. If another
        snapshot was partly received, its data is deleted.

        This method never deletes a completely received snapshot that is waiting for `restore`.
        While such a snapshot exists, the method returns `copy.size` if *copy* describes it, and
        raises ValueError if *copy* describes a different one.
        """
        ...

    async def stage_bytes(self, offset: int, data: bytes) -> int:
        """Store *data* at *offset* of the incoming snapshot, and return the offset to continue at.

        The data is ignored if *offset* is not the expected one. Raises SnapshotDamaged if the data
        extends beyond the size that was passed to `stage`. Raises ValueError if no snapshot is
        being received.
        """
        ...

    async def prepare_staged(self) -> None:
        """Do some of the work of `restore` with the data received so far, to no visible effect.

        Calling this is optional. It raises neither SnapshotDamaged nor StorageFull.
        """
        ...

    async def finish_staged(self) -> None:
        """Verify the received snapshot data and make it durable, ready for `restore`.

        If the data does not match the description that was passed to `stage`, this method deletes
        the data and raises SnapshotDamaged. Raises ValueError if no snapshot is being received.
        """
        ...

    async def discard_staged(self) -> None:
        """Delete the received snapshot data. Called when the core decides not to install it.

        Raises ValueError if the log on the disk has already been compacted up to this snapshot and
        the rows have not been restored yet. In that state, `restore` still needs the data.
        """
        ...

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace all rows and sessions with the received data of *snapshot*, in one transaction.

        The rows then reflect the snapshot's index, and the received data is deleted. Raises
        StorageCorrupt if the data is missing or damaged.
        """
        ...


# The state machine.


class StateMachine(Protocol):
    """The state machine, which applies committed entries, and can be flushed, copied and restored.

    A snapshot can cover only what has been flushed. If `restore` is running, `flush` waits for it.

    Any task may call `query`, even while `apply` is waiting for rows from the disk. The answer must
    reflect the state at a single moment during the call.
    """

    @property
    def last_applied(self) -> LogIndex:
        """The index of the last entry applied, in memory."""
        ...

    async def apply(self, entries: Sequence[Entry], bytes_max: float = ...) -> Sequence[bytes]:
        """Apply *entries*, which follow `last_applied`, and return one result for each.

        An entry that is not a command has the result ``b""``. This must be deterministic: the same
        entries give the same state and results on every node.

        Once the results exceed *bytes_max*, it may leave the remaining entries for another call.
        """
        ...

    def apply_at_once(
        self, entries: Sequence[Entry], bytes_max: float = ...
    ) -> Sequence[bytes] | None:
        """Apply *entries* if that needs no waiting. Otherwise change nothing and return None.

        The results are the same as those of `apply`.
        """
        ...

    def recall(self, query: bytes) -> bytes | None:
        """Answer a read from memory.

        Return None if it needs the disk; the node then uses `query`.
        """
        ...

    async def query(self, query: bytes) -> bytes:
        """Answer a read from the current state, reading from the disk if necessary."""
        ...

    @property
    def flushed_index(self) -> LogIndex:
        """The index up to which the state is durable. Later entries must stay in the log."""
        ...

    @property
    def needs_flush(self) -> bool:
        """Whether a `flush` is due.

        Flushing limits memory use and the log replay after a restart.
        """
        ...

    @property
    def unflushed_bytes(self) -> int:
        """An upper estimate of the memory for the changes since the last flush began."""
        ...

    @property
    def removed_members(self) -> Collection[NodeId]:
        """The ids of the members that applied entries have removed. These ids cannot be reused."""
        ...

    async def flush(self) -> None:
        """Make everything that has been applied durable. Raises the same errors as `Rows.flush`."""
        ...

    async def copy(
        self, copy_rows: Callable[[], Awaitable[SnapshotCopy]] | None = None
    ) -> SnapshotCopy:
        """Flush, and then return an immutable copy of the state at that index or a later one.

        *copy_rows* replaces `Snapshots.copy_rows`. Raises the same errors as that and `flush`.
        """
        ...

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace the state with the received data of *snapshot*. Only the apply task calls this.

        Raises the same errors as `Snapshots.restore`. After an error, the state is unchanged.
        """
        ...


class Batch(NamedTuple):
    """The payloads of the log *entries* for a batch, and the *results* of its commands.

    The results hold once the last entry is committed. If there are no entries, the only result
    explains the `BatchingStateMachine.mismatch`, which keeps the first command from running.
    """

    entries: list[bytes]
    results: list[bytes]


@runtime_checkable
class BatchingStateMachine(Protocol):
    """A state machine whose leader may run the commands itself, and log what they change.

    In all methods, *level* is the cluster version at the end of the leader's log.
    """

    mismatch: HuffleraftError | None
    """Why this node's code cannot run some commands on the present state, so it should not lead."""

    @property
    def obsolete_through(self) -> LogIndex:
        """The index up to which the log must be dropped, because its calls must not run again."""
        ...

    def is_raised_by(self, level: int) -> bool:
        """Return whether applying a configuration of this *level* makes the calls obsolete."""
        ...

    def obstacle_to(self, level: int) -> str | None:
        """Return why the cluster version must not be raised to *level*, or None if it may be."""
        ...

    def runs_batches(self, level: int) -> bool:
        """Return whether a leader must use `run_batch`, and not `as_proposed`."""
        ...

    def as_proposed(self, command: bytes, term: Term, now: float, level: int) -> bytes:
        """Return *command* as it is stored in the log, stamped with the leader's term and time."""
        ...

    def run_batch(
        self, commands: Sequence[bytes], term: Term, now: float, entry_bytes: int, patience: float
    ) -> Batch:
        """Run some of *commands*, from the first on. The whole log must have been applied.

        This does not change the state. No entry is larger than *entry_bytes*. Raises TimeoutError
        if the first command has waited for the disk for *patience* seconds, and the disk's errors.
        """
        ...


# The network.


class Inbox(Protocol):
    """The interface through which the network calls its node.

    The methods are called on the event loop, and never block.
    """

    @property
    def is_empty(self) -> bool:
        """Whether the node's log has never held anything."""
        ...

    @property
    def has_old_calls(self) -> bool:
        """Whether a restart could still run calls of a class that the newest version obsoletes."""
        ...

    @property
    def level(self) -> int:
        """The cluster version, as this node knows it. A peer must support it to connect."""
        ...

    def has_left(self, node: NodeId) -> bool:
        """Return whether *node* was removed from the cluster. Removed nodes may not connect."""
        ...

    def told_to_leave(self) -> None:
        """Report that a peer says this node has been removed from the cluster."""
        ...

    def receive(self, source: NodeId, message: PeerMessage) -> None:
        """Deliver one complete, validated message."""
        ...

    def link_lost(self, peer: NodeId) -> None:
        """Report that a connection to or from *peer* closed, so sent messages may be lost."""
        ...

    promise: float
    """For how many seconds this node refuses to vote after it has heard from a leader."""

    def peer_promised(self, peer: NodeId, seconds: float) -> None:
        """Report the `promise` of *peer*, before the first message from each of its starts."""
        ...


class Network(Protocol):
    """Sends messages to peers. It may lose, duplicate, delay or reorder them.

    Only the TCP network checks identities (decision 25). With any other, a node id must always mean
    the same storage.
    """

    def send(self, to: NodeId, message: PeerMessage) -> bool:
        """Queue *message* for *to*. Return False if there is no link or the queue is full."""
        ...

    def connect(self, addresses: Mapping[NodeId, str]) -> None:
        """Maintain links to exactly these peers from now on."""
        ...

    def reaches(self, peer: NodeId) -> bool:
        """Return whether the link to *peer* is up, as far as this node can know."""
        ...

    def may_keep_leases(self, peer: NodeId) -> bool:
        """Return whether *peer* might use leader leases.

        The result is False only if the peer reported at its last connection that it does not use
        leases.
        """
        ...


# Time and randomness.


class Clock(Protocol):
    """A clock that keeps running while the computer is suspended."""

    def now(self) -> float:
        """Return the time in seconds from an arbitrary origin. It never decreases."""
        ...


Dice: TypeAlias = Callable[[float, float], float]
"""Returns a random number between two bounds, as `random.uniform` does."""
