"""The last changes of all keys, as a part of the replicated state: what a watch is told.

Every node holds the same ones, so a watch may go on at another node, after a restart, or over a
snapshot.  They are kept in parts.  Where a part begins and which is the oldest follow from the
changes alone, so all nodes come to the same rows, whenever each of them flushes.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property, lru_cache
from itertools import groupby
from operator import attrgetter, itemgetter
from typing import Final, TypeAlias

import msgspec

from huffleraft.codec.keys import OWN
from huffleraft.core.types import LogIndex
from huffleraft.kv.key_rows import HISTORY
from huffleraft.ports import Row

HISTORY_BYTES: Final = 32 << 20
"""Of changes that are kept; the oldest part goes as soon as there are more."""

_PART_BYTES: Final = 128 << 10
"""With so many a part is full."""

_CHANGE_BYTES: Final = 200
"""What a change counts for besides its key and value: about what Python takes for it."""

_NEW_MAX: Final = 64
"""Entries of the log whose changes are not in a part yet."""

_OWN_BEGINS: Final = ("", OWN)
"""How keys begin that are no client's."""

ChangedRows: TypeAlias = tuple[tuple[str, Row | None], ...]
"""The keys that one entry changed, each with its new row; None is a deleted one."""

_Kept: TypeAlias = tuple[LogIndex, str, bytes | None, int]
"""An index, a key changed there, and the new row's value and version.  Plain values in one tuple:
Python's collector need not look at them again and again."""

_encode = msgspec.msgpack.Encoder().encode
_decoder: msgspec.msgpack.Decoder[list[_Kept]] = msgspec.msgpack.Decoder(list[_Kept])
_unpacked = lru_cache(4)(_decoder.decode)  # watches that lag ask for the same ones
_index, _first = itemgetter(0), attrgetter("first")


class _Part:
    """Some changes that follow each other; nothing is missing from index *first* on."""

    def __init__(self, first: LogIndex, saved: bytes | None = None) -> None:
        self.first = first
        self.held: list[_Kept] | bytes = saved or []
        """As its row has them, once it is full: in a third of the memory."""
        self.size = sum([_CHANGE_BYTES + len(one[1]) + len(one[2] or b"") for one in self.changes])
        self._last_index = self.changes[-1][0] if self.changes else first - 1

    def row(self) -> Row:
        """As it is saved."""
        if isinstance(self.held, bytes):
            return Row(self.held, 1, self._last_index)
        if self.held:
            self._last_index = self.held[-1][0]
        return Row(_encode(self.held), 1, self._last_index)

    @property
    def changes(self) -> list[_Kept]:
        """Its changes, in order."""
        return _unpacked(self.held) if isinstance(self.held, bytes) else self.held

    @cached_property
    def last(self) -> dict[str, _Kept]:
        """The last change of each key, once the part is full."""
        self.held = self.changes  # else each value would be held twice
        return _last_of(self.held)


def _last_of(changes: Iterable[_Kept]) -> dict[str, _Kept]:
    return {change[1]: change for change in changes}


class History:
    """What was changed, in order; nothing below `first` is known."""

    def __init__(self, first: LogIndex) -> None:
        self._parts = [_Part(first)]
        self._size = 0
        self._unsaved = first
        """The first part that the rows do not have as it is."""
        self._dropped: list[LogIndex] = []
        self._new: list[tuple[LogIndex, ChangedRows]] = []

    @classmethod
    def of(cls, rows: Iterable[tuple[str, Row]]) -> History | None:
        """That which `unsaved_rows` has written into *rows*; None where there is none."""
        parts = [_Part(int(key.removeprefix(HISTORY), 16), row.value) for key, row in rows]
        if not parts:
            return None
        parts[-1].held = list(parts[-1].changes)  # it may grow
        kept = cls(parts[-1].first + 1)
        kept._parts, kept._size = parts, sum(part.size for part in parts)
        return kept

    @property
    def first(self) -> LogIndex:
        """The log index from which on no change is missing."""
        self._take_new()
        return self._parts[0].first

    def add(self, index: LogIndex, changed: ChangedRows) -> None:
        """Remember what the entry at *index* changed."""
        self._new.append((index, changed))
        if len(self._new) >= _NEW_MAX:
            self._take_new()

    def _take_new(self) -> None:
        """Put into parts what was added: together that costs less than one by one."""
        new, self._new = self._new, []
        part, size = self._parts[-1], 0
        keep = part.changes.append
        for index, changed in new:
            if part.size + size >= _PART_BYTES:
                self._fill(part, size)
                part.held = part.row().value
                part, size = _Part(index), 0
                self._parts.append(part)
                keep = part.changes.append
            for key, row in changed:
                if key[:1] in _OWN_BEGINS:
                    continue
                if row is None:
                    keep((index, key, None, 0))
                    size += _CHANGE_BYTES + len(key)
                else:
                    keep((index, key, row[0], row[1]))
                    size += _CHANGE_BYTES + len(key) + len(row[0])
        self._fill(part, size)

    def _fill(self, part: _Part, size: int) -> None:
        """Take note that *part* has grown by *size*, and let go of the oldest beyond the bound."""
        if not size:
            return
        part.size += size
        self._size += size
        self._unsaved = min(self._unsaved, part.first)
        while self._size > HISTORY_BYTES and self._parts[0] is not part:
            dropped = self._parts.pop(0)
            self._size -= dropped.size
            self._dropped.append(dropped.first)

    def since(self, index: LogIndex) -> Iterator[tuple[LogIndex, ChangedRows]]:
        """What the entries from *index* on changed, as far as it is known."""
        self._take_new()
        begin = bisect_right(self._parts, index, key=_first)
        for part in self._parts[max(0, begin - 1) :]:
            changes = part.changes
            wanted = changes[bisect_left(changes, index, key=_index) :]
            for at, changed in groupby(wanted, _index):
                yield (
                    at,
                    tuple(
                        (key, None if value is None else Row(value, version, at))
                        for _, key, value, version in changed
                    ),
                )

    def before(self, index: LogIndex, keys: Iterable[str]) -> Iterator[tuple[str, Row]]:
        """What *keys* had before the entry at *index*, as far as it is known that they had any."""
        *earlier, part = self._parts[: bisect_right(self._parts, index, key=_first)]
        begun = _last_of(part.changes[: bisect_left(part.changes, index, key=_index)])
        for key in keys:
            known = (one.last.get(key) for one in reversed(earlier))
            change = begun.get(key) or next(filter(None, known), None)
            if change is not None and change[2] is not None:
                yield key, Row(change[2], change[3], change[0])

    def unsaved_rows(self) -> Mapping[str, Row | None]:
        """What the rows lack; from now on they are taken to have it."""
        self._take_new()
        rows: dict[str, Row | None] = {f"{HISTORY}{one:016x}": None for one in self._dropped}
        for part in self._parts:
            if part.first >= self._unsaved:
                rows[f"{HISTORY}{part.first:016x}"] = part.row()
        self._dropped, self._unsaved = [], self._parts[-1].first + 1
        return rows
