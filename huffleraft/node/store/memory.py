"""An in-memory store with the same guarantees as `SqliteStore`, for tests and simulations.

The data is kept in a `MemoryDisk`, which outlives the store. To simulate a crash, drop the store
and open the disk again. A test can also simulate a full or failed disk. The store then behaves like
`SqliteStore`: it raises the same errors and keeps the same data.
"""

from __future__ import annotations

from collections.abc import (
    AsyncIterator,
    Callable,
    Collection,
    Iterable,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import TypeVar

from anyio.lowlevel import checkpoint

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import ORIGIN, EntryId, LogIndex, Vote
from huffleraft.driver.history import NO_HISTORY, History
from huffleraft.driver.identity import random_identity
from huffleraft.errors import (
    ConfigurationInvalid,
    DataDirLocked,
    HuffleraftError,
    SnapshotDamaged,
    StorageFailed,
    StorageFull,
)
from huffleraft.node.codec.digest import digest
from huffleraft.node.codec.keys import CLIENTS_END, key_bytes, key_text
from huffleraft.node.ports import Flush, OnGrowth, Recovered, Row, Scanned, SessionRow, SnapshotCopy
from huffleraft.node.store.identity import Founding, Identity
from huffleraft.node.store.integrity import check_integrity
from huffleraft.node.store.key_order import KeyOrder
from huffleraft.node.store.snapshots.format import Page, RowsPage, page_of_rows, page_of_sessions
from huffleraft.node.store.snapshots.memory import MemoryStaged, waiting_pages, write_copy

K = TypeVar("K")
V = TypeVar("V")


@dataclass(slots=True)
class MemoryDisk:
    """A simulated disk: a node's durable state, and switches for injecting faults.

    - While ``full`` is true, every write raises StorageFull and changes nothing.
    - If ``failure`` is set, every call raises StorageFailed with that reason.
    - ``locked`` is true while a store has the disk open.
    """

    full: bool = False
    failure: str | None = None
    locked: bool = False
    identity: Identity | None = None
    boot: int = 0
    vote: Vote = field(default_factory=Vote)
    snapshot: Snapshot | None = None
    base: EntryId = ORIGIN
    entries: list[Entry] = field(default_factory=list)
    last_applied: LogIndex = 0
    rows: dict[str, Row] = field(default_factory=dict)
    sessions: dict[LogIndex, SessionRow] = field(default_factory=dict)
    staged: MemoryStaged | None = None
    last_start: bytes = b""
    diverged: bytes = b""
    storage: int = 0
    promise: float = 0.0
    marks: dict[str, str] = field(default_factory=dict)
    history: History = NO_HISTORY

    async def wait(self) -> None:
        """Simulate disk latency. The store calls this before every operation and after writes."""
        await checkpoint()

    def require_space(self) -> None:
        """Raise StorageFailed if the disk has failed, or StorageFull if it is full."""
        if self.failure is not None:
            raise StorageFailed(self.failure)
        if self.full:
            raise StorageFull("the disk in memory")

    def persist(self, write: Persist) -> None:
        """Apply *write*.

        Raise ValueError and change nothing if its entries do not follow the log.
        """
        base = write.base or self.base
        entries = self.entries[max(0, base.index - self.base.index) :]
        if write.truncate_from is not None:
            del entries[max(0, write.truncate_from - base.index - 1) :]
        for entry in write.entries:
            last = entries[-1].index if entries else base.index
            if entry.index != last + 1:
                raise ValueError(f"entry {entry.index} does not follow the last log entry, {last}")
            entries.append(entry)
        self.base, self.entries = base, entries
        self.vote, self.snapshot = write.vote or self.vote, write.snapshot or self.snapshot

    def apply(self, changes: Flush) -> None:
        """Apply *changes* to the rows, the sessions and the last applied index."""
        for key, row in changes.rows.items():
            _put(self.rows, key, row)
        for id_, session in changes.sessions.items():
            _put(self.sessions, id_, session)
        self.last_applied = changes.last_applied

    def pages(self) -> Iterator[Page]:
        """Yield all rows and sessions as snapshot pages."""
        rows = ((key, row.value, row.version, row.changed_index) for key, row in _by_key(self.rows))
        while (page := page_of_rows(rows)).records:
            yield page
        sessions = (
            (i, s.sequence, s.used_index, s.result) for i, s in sorted(self.sessions.items())
        )
        while (sessions_page := page_of_sessions(sessions)).records:
            yield sessions_page

    def replace(self, pages: Iterable[Page], index: LogIndex) -> None:
        """Replace all rows and sessions with *pages*, a snapshot of the state at *index*."""
        rows: dict[str, Row] = {}
        sessions: dict[LogIndex, SessionRow] = {}
        for page in pages:
            if isinstance(page, RowsPage):
                rows.update(
                    (key_text(k), Row(v, version, at)) for k, v, version, at in page.records
                )
            else:
                sessions.update((i, SessionRow(s, at, result)) for i, s, at, result in page.records)
        self.rows, self.sessions, self.last_applied = rows, sessions, index


def _by_key(rows: Mapping[str, Row]) -> list[tuple[bytes, Row]]:
    """Return *rows* sorted by their encoded keys, the order that SQLite uses."""
    return sorted((key_bytes(key), row) for key, row in rows.items())


def _put(kept: dict[K, V], key: K, value: V | None) -> None:
    if value is None:
        kept.pop(key, None)
    else:
        kept[key] = value


async def open_memory(
    disk: MemoryDisk | None = None, *, found: Founding | None = None
) -> tuple[MemoryStore, Recovered]:
    """Open a store on *disk*, like `open_sqlite`.

    If the disk is empty, it is initialized with the contents given in *found*. If *disk* is None,
    the store gets a new disk, whose data is lost with the store.

    Raise DataDirLocked, IdentityMismatch, ConfigurationInvalid, StorageFull or StorageFailed in the
    same cases as `open_sqlite`.
    """
    await checkpoint()
    disk = disk or MemoryDisk()
    if disk.locked:
        raise DataDirLocked("the disk in memory")
    disk.require_space()
    if disk.identity is None:
        if found is None:
            raise ConfigurationInvalid("the disk is empty, and no initial state was given")
        disk.identity, disk.vote = found.identity, found.vote
        disk.entries = list(found.entries)
    elif found is not None:
        found.require(disk.identity)
    disk.storage = disk.storage or random_identity()
    recovered = Recovered(
        node_id=disk.identity.node_id,
        cluster_id=disk.identity.cluster_id,
        boot=disk.boot + 1,
        vote=disk.vote,
        snapshot=disk.snapshot,
        base=disk.base,
        entries=tuple(disk.entries),
        last_applied=disk.last_applied,
        storage=disk.storage,
        promise=disk.promise,
        history=disk.history,
    )
    check_integrity("the disk in memory", recovered)
    _require_staged(disk)
    disk.boot, disk.locked = recovered.boot, True
    return MemoryStore(disk), recovered


def _require_staged(disk: MemoryDisk) -> None:
    """Check the received snapshot data on *disk* at startup.

    If the rows are older than the latest snapshot, that snapshot still has to be installed. Raise
    StorageCorrupt if its data is missing or damaged.

    Otherwise, keep received snapshot data that is newer than the rows, and discard any other.
    """
    if disk.snapshot and disk.last_applied < disk.snapshot.last_included_index:
        waiting_pages(disk.staged, disk.snapshot)
    elif disk.staged is not None:
        disk.staged.waits = False
        if disk.staged.copy.index <= disk.last_applied:
            disk.staged = None


class MemoryStore:
    """One node's log, vote, rows and snapshots on a `MemoryDisk`. Use `open_memory` to get one."""

    def __init__(self, disk: MemoryDisk) -> None:
        self._disk = disk
        self._failed: StorageFailed | None = None
        self._is_closed = False
        self._order: KeyOrder | None = None
        """The keys of the rows, from the first scan on."""
        self.on_failure: Callable[[HuffleraftError], None] = lambda _: None
        """Called with the error when the store fails. A failed read also triggers this call."""
        self._outgoing: tuple[SnapshotCopy, bytes] | None = None
        self._backup: tuple[SnapshotCopy, bytes] | None = None

    async def write(self, writes: Sequence[Persist], history: History | None = None) -> None:
        """Make *writes* durable, in order. See `ports.Storage.write`."""
        await self._begin(writing=True)
        disk = self._disk
        before = (disk.vote, disk.snapshot, disk.base, disk.entries)
        try:
            for write in writes:
                disk.persist(write)
        except ValueError as error:
            disk.vote, disk.snapshot, disk.base, disk.entries = before
            self._failed = StorageFailed(f"{type(error).__name__}: {error}")
            raise self._failed from error
        disk.history = history or disk.history
        await disk.wait()

    async def write_promise(self, seconds: float) -> None:
        """Durably replace `Recovered.promise`. Raises the same errors as `write`."""
        await self._begin(writing=True)
        self._disk.promise = seconds

    async def flush(self, changes: Flush) -> None:
        """Write the state machine's *changes* to the disk. See `ports.Rows.flush`."""
        await self._begin(writing=True)
        self._disk.apply(changes)
        if self._order is not None:
            self._order.update({key_bytes(it): row is not None for it, row in changes.rows.items()})
        await self._disk.wait()

    async def fetch(self, keys: Collection[str]) -> Mapping[str, Row]:
        """Return the flushed rows for *keys*, omitting keys that do not exist."""
        await self._begin(writing=False)
        return self.fetch_now(keys, 0)

    def fetch_now(self, keys: Collection[str], seconds: float) -> Mapping[str, Row]:
        """Like `fetch`, but without the disk's latency."""
        del seconds
        self._require_usable(writing=False)
        return {key: self._disk.rows[key] for key in keys if key in self._disk.rows}

    async def scan(self, prefix: str, first: str, *, rows_max: int, bytes_max: int) -> Scanned:
        """Return flushed rows whose keys start with *prefix*. See `ports.Rows.scan`."""
        await self._begin(writing=False)
        return self.scan_now(prefix, first, 0, rows_max=rows_max, bytes_max=bytes_max)

    def scan_now(
        self, prefix: str, first: str, seconds: float, *, rows_max: int, bytes_max: int
    ) -> Scanned:
        """Like `scan`, but without the disk's latency."""
        del seconds
        self._require_usable(writing=False)
        begin, end = max(key_bytes(prefix), key_bytes(first)), key_bytes(prefix) + CLIENTS_END
        if self._order is None:
            self._order = KeyOrder(map(key_bytes, self._disk.rows))
        keys = map(key_text, self._order.between(begin, end))
        asked = ((key, self._disk.rows[key]) for key in keys)
        return Scanned.of(asked, rows_max=rows_max, bytes_max=bytes_max)

    async def sessions(self) -> Mapping[LogIndex, SessionRow]:
        """Return all flushed client sessions, in id order."""
        await self._begin(writing=False)
        return dict(sorted(self._disk.sessions.items()))

    async def digest(self, on_frozen: Callable[[], None] = lambda: None) -> bytes:
        """Return the SHA-256 hash of all flushed rows and sessions."""
        del on_frozen  # This takes a single step.
        await self._begin(writing=False)
        rows, sessions = _by_key(self._disk.rows), sorted(self._disk.sessions.items())
        return digest(
            ((key, row.value, row.version, row.changed_index) for key, row in rows),
            ((id_, one.sequence, one.used_index, one.result) for id_, one in sessions),
        )

    def submit(self, work: Callable[[], object]) -> None:
        """Run *work* at once, because a disk in memory does not block. See `SqliteStore.submit`."""
        work()

    # The methods of `ports.Snapshots`.

    async def copy_rows(self, on_growth: OnGrowth | None = None) -> SnapshotCopy:
        """Encode the flushed rows and sessions as a snapshot, and return its metadata."""
        del on_growth  # This takes a single step, so there is no draft.
        await self._begin(writing=True)
        index = self._disk.last_applied
        if self._outgoing is None or self._outgoing[0].index != index:
            self._outgoing = write_copy(self._disk.pages(), index)
        return self._outgoing[0]

    async def read_copy(self, copy: SnapshotCopy, offset: int, size: int) -> bytes:
        """Read up to *size* bytes of the snapshot *copy*, starting at *offset*.

        Raise KeyError if the store no longer has that snapshot.
        """
        await self._begin(writing=False)
        if self._outgoing is None or self._outgoing[0] != copy:
            raise KeyError(copy)
        return self._outgoing[1][offset : offset + size]

    async def copy_for_backup(self) -> SnapshotCopy:
        """Create a snapshot for a backup, in the same way as `copy_rows`.

        The data is kept until `drop_backup` is called or the next backup replaces it.
        """
        await self._begin(writing=True)
        self._backup = write_copy(self._disk.pages(), self._disk.last_applied)
        return self._backup[0]

    async def read_backup(self, offset: int, size: int) -> tuple[SnapshotCopy, bytes] | None:
        """Return the latest backup's metadata and up to *size* of its bytes, starting at *offset*.

        Return None if there is no backup.
        """
        await self._begin(writing=False)
        if self._backup is None:
            return None
        copy, data = self._backup
        return copy, data[offset : offset + size]

    async def drop_backup(self, digest: bytes) -> None:
        """Discard the backup's snapshot data if its hash is *digest*."""
        await self._begin(writing=False)
        if self._backup is not None and self._backup[0].digest == digest:
            self._backup = None

    async def stage(
        self, snapshot: Snapshot, copy: SnapshotCopy, draft: SnapshotCopy | None = None
    ) -> int:
        """Start or resume receiving the data of *snapshot*, and return the next offset needed."""
        if copy.index != snapshot.last_included_index:
            raise ValueError(f"snapshot data for index {copy.index} does not belong to {snapshot}")
        staged = self._disk.staged
        if staged is not None and (staged.snapshot, staged.copy) == (snapshot, draft):
            staged.copy = copy if len(staged.data) <= copy.size else staged.copy
        if staged is None or (staged.snapshot, staged.copy) != (snapshot, copy):
            if staged is not None and staged.waits:
                raise ValueError("another snapshot is waiting to be installed")
            async with self._staging():
                self._disk.staged = None
            staged = self._disk.staged = MemoryStaged(snapshot, copy)
        return len(staged.data)

    async def stage_bytes(self, offset: int, data: bytes) -> int:
        """Add *data* at *offset* to the incoming snapshot, and return the next offset needed."""
        async with self._staging():
            staged = self._received()
            staged.take(offset, data)
        return len(staged.data)

    async def prepare_staged(self) -> None:
        """Do nothing, because `restore` takes a single step."""

    async def finish_staged(self) -> None:
        """Verify the fully received snapshot, and mark it as ready to install."""
        async with self._staging():
            self._received().finish()

    async def discard_staged(self) -> None:
        """Discard the incoming snapshot.

        Raise ValueError if it is still needed, because the log has already been compacted up to
        this snapshot but the rows have not been restored from it yet.
        """
        await self._begin(writing=False)
        disk, staged = self._disk, self._disk.staged
        if (
            staged is not None
            and staged.waits
            and staged.snapshot == disk.snapshot
            and disk.last_applied < staged.copy.index
        ):
            raise ValueError("cannot discard the snapshot: the log already depends on it")
        disk.staged = None

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace all rows and sessions with the received data of *snapshot*."""
        await self._begin(writing=True)
        pages = waiting_pages(self._disk.staged, snapshot)
        self._disk.replace(pages, snapshot.last_included_index)
        self._order = None
        self._disk.staged = None

    def _received(self) -> MemoryStaged:
        if self._disk.staged is None:
            raise ValueError("no snapshot is being received")
        return self._disk.staged

    @asynccontextmanager
    async def _staging(self) -> AsyncIterator[None]:
        """Run the block, and discard the incoming snapshot if it is damaged or the disk is full."""
        try:
            await self._begin(writing=True)
            yield
        except (SnapshotDamaged, StorageFull):
            self._disk.staged = None
            raise

    async def shrink(self) -> None:
        """Do nothing, because an in-memory disk has no free space to release."""
        await self._begin(writing=False)

    async def close(self) -> None:
        """Close the store and unlock the disk, so that another store can open it."""
        await checkpoint()
        if not self._is_closed:
            self._is_closed, self._failed = True, StorageFailed("it is closed")
            self._disk.locked = False

    async def _begin(self, *, writing: bool) -> None:
        await self._disk.wait()
        self._require_usable(writing=writing)

    def _require_usable(self, *, writing: bool) -> None:
        if self._failed is not None:
            raise StorageFailed(self._failed.reason)
        try:
            if writing or self._disk.failure is not None:
                self._disk.require_space()
        except StorageFailed as error:
            self._failed = error
            self.on_failure(error)
            raise
