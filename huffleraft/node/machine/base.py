"""The state that the parts of the `engine` share, and how it is loaded from disk."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Protocol, Self

import anyio

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import LogIndex, NodeId
from huffleraft.errors import MachineMismatch, StateNotSaved
from huffleraft.node.machine.flush_index import FlushIndex
from huffleraft.node.machine.memtable import Bounds, Memtable
from huffleraft.node.machine.removed_members import MEMBERS_KEY, level_in, removed_members
from huffleraft.node.machine.row_reader import RowReader
from huffleraft.node.machine.sessions import Sessions
from huffleraft.node.ports import Flush, Row, Rows, SessionRow, SnapshotCopy


class DurableRows(Rows, Protocol):
    """A row store that also has `copy_rows` and `restore`, as defined in `ports.Snapshots`."""

    async def copy_rows(self) -> SnapshotCopy:
        """Take a snapshot of the stored rows. See `Snapshots.copy_rows`."""
        ...

    async def restore(self, snapshot: Snapshot) -> None:
        """Replace the stored rows with a received snapshot. See `Snapshots.restore`."""
        ...


class EngineBase:
    """One node's rows, sessions and position in the log.

    The arguments *last_applied*, *sessions* and *members* must match what is stored in *rows*.
    """

    __slots__ = (
        "_applying",
        "_bounds",
        "_copying",
        "_decoded",
        "_flush_index",
        "_flushed_index",
        "_flushing",
        "_last_applied",
        "_level",
        "_memtable",
        "_reader",
        "_removed",
        "_restoring",
        "_rows",
        "_sessions",
        "_unfinished",
    )

    def __init__(
        self,
        rows: DurableRows,
        last_applied: LogIndex,
        sessions: Mapping[LogIndex, SessionRow],
        bounds: Bounds | None = None,
        *,
        members: Row | None = None,
    ) -> None:
        self._rows = rows
        self._sessions = Sessions(sessions)
        self._last_applied = self._flushed_index = last_applied
        self._bounds = self._default_bounds if bounds is None else bounds
        self._memtable = Memtable(self._bounds)
        self._reader = RowReader(self._memtable, rows)
        # A flush begins without yielding. Otherwise it could invalidate a state that was frozen
        # after the node decided to flush.
        self._flushing = anyio.Lock(fast_acquire=True)
        self._copying = anyio.Lock(fast_acquire=True)
        """Held for a copy, a hash or a restore. Take it first, so that no flush waits for it."""
        self._decoded: tuple[Sequence[Entry], list[Any]] | None = None
        """The entries that could not be applied at once, and their decoded payloads."""
        self._applying = False
        self._restoring = False
        self._unfinished: str | None = None
        """The change to the state in memory that has begun but not finished, if any.

        A signal handler can raise at any line, so never clear this in a `finally` clause.
        """
        self._flush_index = FlushIndex()
        self._take_members(members)

    @classmethod
    async def open(
        cls,
        rows: DurableRows,
        last_applied: LogIndex,
        bounds: Bounds | None = None,
        **options: Any,
    ) -> Self:
        """Read the sessions and the members from *rows*, and return a state machine for them.

        Other keyword arguments are passed on to the subclass's constructor.
        """
        sessions, members = await rows.sessions(), await fetch_members(rows)
        machine = cls(rows, last_applied, sessions, bounds, members=members, **options)
        await machine._load(last_applied, members)
        return machine

    # Hooks for subclasses.

    name = ""
    """The name under which the cluster's configuration records this state machine."""

    _default_bounds = Bounds()

    async def _load(self, index: LogIndex, members: Row | None) -> None:
        """Rebuild the subclass's in-memory state from the stored rows.

        The rows reflect the log up to *index*. *members* is the row that records the cluster's
        members, which the caller has already read.
        """

    def _save(self) -> None:
        """Add the subclass's in-memory state to the next flush. Only `_prepare_flush` calls it.

        It may raise StateNotSaved, but only before it has changed anything.
        """

    # Status.

    @property
    def last_applied(self) -> LogIndex:
        """The index of the last entry that was applied in memory."""
        return self._last_applied

    @property
    def flushed_index(self) -> LogIndex:
        """The index of the last entry whose changes are on disk. The log must keep later ones."""
        return self._flushed_index

    @property
    def removed_members(self) -> frozenset[NodeId]:
        """The ids of the nodes that have been removed from the cluster. They are never reused."""
        return self._removed

    # Helpers for both applying and flushing.

    def _take_members(self, row: Row | None) -> None:
        """Update the removed members and the cluster version from the members *row*."""
        self._removed, self._level = removed_members(row), level_in(row)

    def _require_same_machine(self, configuration: Configuration) -> None:
        if configuration.machine != self.name:
            raise MachineMismatch(configuration.machine, self.name)

    def _require_finished(self) -> None:
        """Raise StateNotSaved if the state in memory may be only partly changed."""
        if self._unfinished is not None:
            raise StateNotSaved(self.name or "the store", f"{self._unfinished} did not finish")

    def _prepare_flush(self) -> None:
        """Add the subclass's in-memory state to the next flush. Raises StateNotSaved."""
        self._require_finished()
        self._unfinished = "saving the state"
        try:
            self._save()
        except StateNotSaved:
            self._unfinished = None
            raise
        self._unfinished = None

    def _begin_flush(self) -> Flush:
        self._prepare_flush()
        return self._memtable.begin_flush(self._last_applied)


async def fetch_members(rows: Rows) -> Row | None:
    """Read the row that records the removed members and the cluster version."""
    return (await rows.fetch((MEMBERS_KEY,))).get(MEMBERS_KEY)
