"""The memtable, which holds unflushed changes and a cache of the rows on disk.

A lookup searches three layers, in this order:

- *dirty*: the rows changed since the last flush began;
- *flushing*: the rows that a flush is writing now;
- *clean*: a bounded cache of the rows on disk.

A flush takes over the dirty layer and replaces it with an empty one, so commands can be applied
while the flush runs. If the flush fails, its rows become dirty again, except where newer changes
have replaced them.

A long read from disk may miss rows that are flushed while it runs. The memtable keeps the layers of
the latest flushes for such reads, which would otherwise never finish on a busy node.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from huffleraft.core.types import LogIndex
from huffleraft.node.machine.cache import UNKNOWN, Cache, Known, size_of
from huffleraft.node.ports import Flush, Row, SessionRow

_ROW_BYTES: Final = 200
"""The memory that a row takes in addition to its key and value."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Bounds:
    """Limits on a state machine's memory use, and on how far its disk may lag behind.

    Each node may choose its own limits. They never affect the result of a command.
    """

    dirty_rows: int = 512
    """Flush once this many rows and sessions have changed. Log writes wait for a flush."""
    dirty_bytes: int = 2 << 20
    """Flush once this many bytes have changed. A row that changes twice counts twice.

    Flushes should be small, because a flush delays log writes, which in turn delay the responses to
    heartbeats.
    """
    unflushed_entries: int = 50_000
    """Flush after this many applied entries, because a restart has to apply them all again."""
    remembered_flushes: int = 32
    remembered_bytes: int = 4 << 20
    """A read from disk starts again if more flushes or bytes than this are written meanwhile."""
    cached_rows: int = 65_536
    """The maximum number of rows to cache, including entries for missing keys."""
    cached_bytes: int = 64 << 20
    """The maximum total size in bytes of the cached keys and values."""


@dataclass(slots=True)
class _Layer:
    """A set of changed rows and sessions, with an upper bound on its size in bytes."""

    rows: dict[str, Row | None] = field(default_factory=dict)
    sessions: dict[LogIndex, SessionRow | None] = field(default_factory=dict)
    saved: dict[str, Row | None] = field(default_factory=dict)
    """Rows that hold a serialized copy of other in-memory state, such as a replicated object.

    They are written by the next flush, but lookups ignore them.
    """
    size: int = 0

    def over(self, older: _Layer) -> _Layer:
        """Return this layer merged with *older*. Where both have a key, this layer wins."""
        return _Layer(
            {**older.rows, **self.rows},
            {**older.sessions, **self.sessions},
            {**older.saved, **self.saved},
            older.size + self.size,
        )

    def __bool__(self) -> bool:
        return bool(self.rows or self.sessions or self.saved)


class Memtable:
    """The rows that a node has in memory, including all changes that are not durable yet.

    There are two counters:

    - ``changes`` increases when a flush completes and when `clear` is called. If it increases while
      a row is being read from disk, the row may be stale.
    - ``generation`` increases when a flush starts and when `clear` is called.
    """

    __slots__ = ("_bounds", "_clean", "_dirty", "_flushed", "_flushing", "changes", "generation")

    def __init__(self, bounds: Bounds) -> None:
        self._bounds = bounds
        self._dirty, self._flushing = _Layer(), _Layer()
        self._flushed = deque[_Layer]()
        self._clean = Cache(bounds.cached_rows, bounds.cached_bytes)
        self.changes = self.generation = 0

    # Reading and writing.

    def get(self, key: str) -> Known:
        """Return the row of *key*, None if it does not exist, or UNKNOWN if not in memory."""
        row = self._dirty.rows.get(key, UNKNOWN)
        if row is not UNKNOWN:
            return row
        if self._flushing.rows:
            row = self._flushing.rows.get(key, UNKNOWN)
            if row is not UNKNOWN:
                return row
        return self._clean.get(key)

    def known(self, keys: Iterable[str]) -> tuple[dict[str, Row | None], list[str]]:
        """Look up *keys*. Return the rows found in memory, and the keys to read from disk."""
        rows: dict[str, Row | None] = {}
        unknown: list[str] = []
        for key in keys:
            if (row := self.get(key)) is UNKNOWN:
                unknown.append(key)
            else:
                rows[key] = row
        return rows, unknown

    def all_known(self, keys: Iterable[str]) -> dict[str, Row | None] | None:
        """Return the rows of *keys*, or None as soon as one of them is not in memory."""
        rows: dict[str, Row | None] = {}
        for key in keys:
            if (row := self.get(key)) is UNKNOWN:
                return None
            rows[key] = row
        return rows

    def changed(
        self, wanted: Callable[[str], bool], flushed: Mapping[str, Row | None]
    ) -> dict[str, Row | None]:
        """Return the rows whose keys satisfy *wanted*, of *flushed* and of the unflushed rows.

        *flushed* is a result of `flushed_since`. None marks a deleted row.
        """
        rows = {**flushed, **self.unflushed()}
        return {key: row for key, row in rows.items() if wanted(key)}

    def flushed_since(self, changes: int) -> dict[str, Row | None] | None:
        """Return the rows that were flushed since the counter ``changes`` had this value.

        Return None if some of them have been forgotten, or if `clear` was called since.
        """
        if (count := self.changes - changes) > len(self._flushed):
            return None
        rows: dict[str, Row | None] = {}
        for age in range(count, 0, -1):
            rows |= self._flushed[-age].rows
        return rows

    def unflushed(self) -> dict[str, Row | None]:
        """Return a copy of all rows that may not be on disk yet. None marks a deleted row."""
        return self._flushing.rows | self._dirty.rows

    def unflushed_and_saved(self) -> dict[str, Row | None]:
        """Return the unflushed rows, including those that were passed to `save`."""
        return self.unflushed() | self._flushing.saved | self._dirty.saved

    def admit(self, rows: Mapping[str, Row | None]) -> None:
        """Cache *rows*, which were read from disk. None marks a key that does not exist."""
        self._clean.admit(rows)

    def write(
        self, rows: Mapping[str, Row | None], sessions: Mapping[LogIndex, SessionRow | None]
    ) -> None:
        """Record changed rows and sessions in the dirty layer. None marks a deletion."""
        dirty = self._dirty
        dirty.rows.update(rows)
        dirty.size += size_of(rows)
        if sessions:
            dirty.sessions.update(sessions)
            dirty.size += sum(len(row.result) for row in _present(sessions.values()))

    def save(self, rows: Mapping[str, Row | None]) -> None:
        """Add *rows* to the next flush without making them visible to lookups.

        The rows hold a serialized copy of other in-memory state, such as a replicated object.
        """
        self._dirty.saved.update(rows)

    # Flushing.

    @property
    def is_dirty(self) -> bool:
        """Whether there are changes that are not yet known to be on disk."""
        return bool(self._dirty or self._flushing)

    @property
    def dirty_bytes(self) -> int:
        """An upper estimate of the memory that the dirty layer takes."""
        return self._dirty.size + _ROW_BYTES * len(self._dirty.rows)

    @property
    def is_full(self) -> bool:
        """Whether the dirty layer has reached one of its limits and should be flushed."""
        count = len(self._dirty.rows) + len(self._dirty.sessions)
        return count >= self._bounds.dirty_rows or self._dirty.size >= self._bounds.dirty_bytes

    def begin_flush(self, last_applied: LogIndex) -> Flush:
        """Start a flush, and return the changes to write: those up to log index *last_applied*.

        Lookups can still find these changes while the flush runs.
        """
        self._flushing, self._dirty = self._dirty, _Layer()
        self.generation += 1
        flushing = self._flushing
        return Flush(last_applied, flushing.rows | flushing.saved, flushing.sessions)

    def end_flush(self) -> None:
        """Finish a successful flush by moving its rows to the cache."""
        flushed = self._flushing
        self.changes += 1
        self._clean.admit(flushed.rows)
        layers, bounds = self._flushed, self._bounds
        layers.append(_Layer(flushed.rows, size=flushed.size))
        while (
            len(layers) > bounds.remembered_flushes
            or sum(layer.size for layer in layers) > bounds.remembered_bytes
        ):
            layers.popleft()
        # This comes last, so that `abandon_flush` still has the rows after an interruption.
        self._flushing = _Layer()

    def abandon_flush(self) -> None:
        """Mark the changes of a failed flush as dirty again, since they may not be durable."""
        self._dirty, self._flushing = self._dirty.over(self._flushing), _Layer()

    # Restoring a snapshot.

    def clear(self) -> None:
        """Discard all changes and cached rows, because a snapshot has replaced the stored rows."""
        self._dirty, self._flushing = _Layer(), _Layer()
        self._flushed.clear()
        self._clean = Cache(self._bounds.cached_rows, self._bounds.cached_bytes)
        self.changes += 1
        self.generation += 1


def _present(rows: Iterable[SessionRow | None]) -> Iterable[SessionRow]:
    return (row for row in rows if row is not None)
