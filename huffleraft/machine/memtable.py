"""The memtable: rows that memory knows better than the disk, or as well.

Three layers, looked through in this order:

- *dirty*: changed since the last flush began;
- *flushing*: handed to a flush that has not returned;
- *clean*: as the disk has them (unless an upper layer hides them), bounded.

A flush takes the dirty layer as it is and leaves an empty one, so nothing is copied and changes
go on.  What a flush did not finish goes back below what has changed since.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field

from huffleraft.core.types import LogIndex
from huffleraft.machine.cache import UNKNOWN, Cache, Known, size_of
from huffleraft.ports import Flush, Row, SessionRow


@dataclass(frozen=True, slots=True, kw_only=True)
class Bounds:
    """How much a state machine holds in memory and how far the disk may lag.

    These are a node's own choice and change no answer.
    """

    dirty_rows: int = 8192
    """Changed rows and sessions that call for a flush; about 40 ms of writing."""
    dirty_bytes: int = 2 << 20
    """Bytes changed since the last flush (a row changed twice counts twice) that call for one.
    The log waits while they are written, and heartbeats' answers wait for the log."""
    unflushed_entries: int = 50_000
    """Entries applied since the last flush that call for one: they are applied again at start."""
    cached_rows: int = 65_536
    """Clean rows held, missing keys included; about 200 bytes each, besides their values."""
    cached_bytes: int = 64 << 20
    """Bytes of the clean rows' keys and values held."""


@dataclass(slots=True)
class _Layer:
    """What was changed, and how many bytes at most that is."""

    rows: dict[str, Row | None] = field(default_factory=dict)
    sessions: dict[LogIndex, SessionRow | None] = field(default_factory=dict)
    saved: dict[str, Row | None] = field(default_factory=dict)
    """Rows of what memory holds in another form: they are written, and never looked up."""
    size: int = 0

    def over(self, older: _Layer) -> _Layer:
        """Both, this one being the newer."""
        return _Layer(
            {**older.rows, **self.rows},
            {**older.sessions, **self.sessions},
            {**older.saved, **self.saved},
            older.size + self.size,
        )

    def __bool__(self) -> bool:
        return bool(self.rows or self.sessions or self.saved)


class Memtable:
    """Everything known of rows, and what is not yet durable.

    ``changes`` counts how often what is durable changed, by flushes that ended well and by
    `clear`: a row read from the disk while it rises may be older than what the layers held
    meanwhile.  ``generation`` counts the flushes that began, and the calls of `clear`.
    """

    __slots__ = ("_bounds", "_clean", "_dirty", "_flushing", "changes", "generation")

    def __init__(self, bounds: Bounds) -> None:
        self._bounds = bounds
        self._dirty, self._flushing = _Layer(), _Layer()
        self._clean = Cache(bounds.cached_rows, bounds.cached_bytes)
        self.changes = self.generation = 0

    # Reading and writing.

    def get(self, key: str) -> Known:
        """The newest row of *key*; None if it is missing, UNKNOWN if only the disk can tell."""
        row = self._dirty.rows.get(key, UNKNOWN)
        if row is not UNKNOWN:
            return row
        if self._flushing.rows:
            row = self._flushing.rows.get(key, UNKNOWN)
            if row is not UNKNOWN:
                return row
        return self._clean.get(key)

    def known(self, keys: Iterable[str]) -> tuple[dict[str, Row | None], list[str]]:
        """The rows of *keys* that memory has, and the keys that only the disk can tell of."""
        rows: dict[str, Row | None] = {}
        unknown: list[str] = []
        for key in keys:
            if (row := self.get(key)) is UNKNOWN:
                unknown.append(key)
            else:
                rows[key] = row
        return rows, unknown

    def changed(self, wanted: Callable[[str], bool]) -> dict[str, Row | None]:
        """The newest rows that the disk may lack, of the *wanted* keys; None was deleted."""
        return {key: row for key, row in self.unflushed().items() if wanted(key)}

    def unflushed(self) -> dict[str, Row | None]:
        """Return a copy of all rows that the disk may lack; None was deleted."""
        return self._flushing.rows | self._dirty.rows

    def unflushed_and_saved(self) -> dict[str, Row | None]:
        """The same, with the rows that `save` was given."""
        return self.unflushed() | self._flushing.saved | self._dirty.saved

    def admit(self, rows: Mapping[str, Row | None]) -> None:
        """Hold *rows* as the disk has them; None is a missing one."""
        self._clean.admit(rows)

    def write(
        self, rows: Mapping[str, Row | None], sessions: Mapping[LogIndex, SessionRow | None]
    ) -> None:
        """Take in changes."""
        dirty = self._dirty
        dirty.rows.update(rows)
        dirty.size += size_of(rows)
        if sessions:
            dirty.sessions.update(sessions)
            dirty.size += sum(len(row.result) for row in _present(sessions.values()))

    def save(self, rows: Mapping[str, Row | None]) -> None:
        """Have the next flush write *rows*, which stand for what memory holds in another form."""
        self._dirty.saved.update(rows)

    # Flushing.

    @property
    def is_dirty(self) -> bool:
        """Whether something is not known to be durable."""
        return bool(self._dirty or self._flushing)

    @property
    def is_full(self) -> bool:
        """Whether enough was changed to call for a flush."""
        count = len(self._dirty.rows) + len(self._dirty.sessions)
        return count >= self._bounds.dirty_rows or self._dirty.size >= self._bounds.dirty_bytes

    def begin_flush(self, last_applied: LogIndex) -> Flush:
        """Everything dirty, as of *last_applied*; it stays readable until the flush ends."""
        self._flushing, self._dirty = self._dirty, _Layer()
        self.generation += 1
        flushing = self._flushing
        return Flush(last_applied, flushing.rows | flushing.saved, flushing.sessions)

    def end_flush(self) -> None:
        """What was being flushed is durable."""
        flushed, self._flushing = self._flushing, _Layer()
        self.changes += 1
        self._clean.admit(flushed.rows)

    def abandon_flush(self) -> None:
        """What was being flushed may or may not be durable: it is dirty again."""
        self._dirty, self._flushing = self._dirty.over(self._flushing), _Layer()

    # Beginning anew.

    def clear(self) -> None:
        """Forget everything: other rows are durable now."""
        self._dirty, self._flushing = _Layer(), _Layer()
        self._clean = Cache(self._bounds.cached_rows, self._bounds.cached_bytes)
        self.changes += 1
        self.generation += 1


def _present(rows: Iterable[SessionRow | None]) -> Iterable[SessionRow]:
    return (row for row in rows if row is not None)
