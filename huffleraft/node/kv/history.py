"""The history of recent changes to all keys, from which watches are served.

The history is part of the replicated state. Every node has the same history, so a watch can resume
on another node, after a restart, or after a snapshot was installed.

The history is divided into parts, each stored in one row. The boundaries between parts, and the
point at which the oldest part is dropped, depend only on the sequence of changes. All nodes
therefore end up with the same rows, no matter when each node flushes to disk.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cached_property
from itertools import groupby
from operator import attrgetter, itemgetter
from typing import Final, TypeAlias

import msgspec

from huffleraft.core.types import LogIndex
from huffleraft.node.codec.keys import OWN, key_bytes
from huffleraft.node.kv.key_rows import HISTORY
from huffleraft.node.machine.ranges import FIRST, Range
from huffleraft.node.ports import Row

HISTORY_BYTES: Final = 32 << 20
"""The maximum size of the history. When it grows larger, the oldest part is dropped."""

_PART_BYTES: Final = 128 << 10
"""The size at which a part of the history is full and a new part is started."""

_CHANGE_BYTES: Final = 200
"""The estimated memory overhead of one change in bytes, in addition to its key and value."""

_NEW_MAX: Final = 64
"""How many log entries are buffered before their changes are moved into the history's parts."""

_INTERNAL_PREFIXES: Final = ("", OWN)
"""A row is internal, and not a client's key, if its `key[:1]` is one of these values.

Changes to internal rows are left out of the history.
"""

ChangedRows: TypeAlias = tuple[tuple[str, Row | None], ...]
"""The keys that one log entry changed, each with its new row, or with None if it was deleted."""

_Recorded: TypeAlias = tuple[LogIndex, str, bytes | None, int]
"""One recorded change: the log index, the key, and the value and version of the key's new row.

This is a flat tuple of plain values so that Python's garbage collector can stop tracking it.
"""

_encode = msgspec.msgpack.Encoder().encode
_decoder: msgspec.msgpack.Decoder[list[_Recorded]] = msgspec.msgpack.Decoder(list[_Recorded])
_index, _first = itemgetter(0), attrgetter("first")


class _Part:
    """A contiguous section of the history, starting at log index *first*."""

    def __init__(self, first: LogIndex, saved: bytes | None = None) -> None:
        self.first = first
        self.held: list[_Recorded] | bytes = saved or []
        """The changes in this part.

        When the part is full, the list is encoded as bytes, which take a third as much memory,
        until a watch needs it.
        """
        changes = _decoder.decode(saved) if saved else []
        self.size = sum([_CHANGE_BYTES + len(one[1]) + len(one[2] or b"") for one in changes])
        self._last_index = changes[-1][0] if changes else first - 1
        self._by_key = array("I")
        """Positions in `changes`, sorted by key. Only `sort` adds to them."""

    def row(self) -> Row:
        """Return the row in which this part is stored."""
        if isinstance(self.held, bytes):
            return Row(self.held, 1, self._last_index)
        if self.held:
            self._last_index = self.held[-1][0]
        return Row(_encode(self.held), 1, self._last_index)

    @property
    def changes(self) -> list[_Recorded]:
        """The decoded changes of this part, in log order."""
        if isinstance(self.held, bytes):
            self.held = _decoder.decode(self.held)
        return self.held

    def sort(self) -> int:
        """Prepare for `select`, and return how many changes were new."""
        changes, known = self.changes, len(self._by_key)
        if known < len(changes):
            places = [*self._by_key, *range(known, len(changes))]
            self._by_key = array("I", sorted(places, key=[one[1] for one in changes].__getitem__))
        return len(changes) - known

    def select(self, index: LogIndex, ranges: Iterable[Range]) -> list[_Recorded]:
        """Return the changes to keys in *ranges* from *index* on, without visiting other keys."""
        changes, by_key, places = self.changes, self._by_key, set[int]()

        def find(key: bytes) -> int:
            return bisect_left(by_key, key, key=lambda place: key_bytes(changes[place][1]))

        for keys in ranges:
            places.update(by_key[find(keys.first) : find(keys.end)])
        start = bisect_left(changes, index, key=_index)
        return [changes[place] for place in sorted(filter(start.__le__, places))]

    @cached_property
    def last(self) -> dict[str, _Recorded]:
        """The last change to each key in this part. Do not use this until the part is full."""
        return _last_by_key(self.changes)


def _last_by_key(changes: Iterable[_Recorded]) -> dict[str, _Recorded]:
    return {change[1]: change for change in changes}


class History:
    """The changes to clients' keys, in log order, starting at the log index `first`."""

    def __init__(self, first: LogIndex) -> None:
        self._parts = [_Part(first)]
        self._size = 0
        self._unsaved = first
        """A part has unsaved changes if it starts at or after this log index."""
        self._dropped: list[LogIndex] = []
        self._new: list[tuple[LogIndex, ChangedRows]] = []
        self.work = 0
        """How many changes `since` has sorted or yielded, plus how many lookups it has made."""

    @classmethod
    def of(cls, rows: Iterable[tuple[str, Row]]) -> History | None:
        """Rebuild a history from its saved *rows*, or return None if there are none."""
        parts = [_Part(int(key.removeprefix(HISTORY), 16), row.value) for key, row in rows]
        if not parts:
            return None
        kept = cls(parts[-1].first + 1)
        kept._parts, kept._size = parts, sum(part.size for part in parts)
        return kept

    @property
    def first(self) -> LogIndex:
        """The log index where the history starts. No change from this index on is missing."""
        self._drain_buffer()
        return self._parts[0].first

    def add(self, index: LogIndex, changed: ChangedRows) -> None:
        """Record the rows that the log entry at *index* changed."""
        self._new.append((index, changed))
        if len(self._new) >= _NEW_MAX:
            self._drain_buffer()

    def _drain_buffer(self) -> None:
        """Move the buffered changes into the history's parts.

        They are buffered because moving a batch is cheaper than moving one log entry at a time.
        """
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
                if key[:1] in _INTERNAL_PREFIXES:
                    continue
                if row is None:
                    keep((index, key, None, 0))
                    size += _CHANGE_BYTES + len(key)
                else:
                    keep((index, key, row[0], row[1]))
                    size += _CHANGE_BYTES + len(key) + len(row[0])
        self._fill(part, size)

    def _fill(self, part: _Part, size: int) -> None:
        """Add *size* bytes to `part.size`, and drop the oldest parts if the history is too big."""
        if not size:
            return
        part.size += size
        self._size += size
        self._unsaved = min(self._unsaved, part.first)
        while self._size > HISTORY_BYTES and self._parts[0] is not part:
            dropped = self._parts.pop(0)
            self._size -= dropped.size
            self._dropped.append(dropped.first)

    def since(
        self, index: LogIndex, ranges: Collection[Range] = (Range(FIRST),)
    ) -> Iterator[tuple[LogIndex, ChangedRows]]:
        """Yield (log index, changed rows in *ranges*) for the entries at or after *index*.

        Entries without such rows are skipped. So that the caller can pause in a long search, a part
        that has none yields its last index and no rows.
        """
        self._drain_buffer()
        begin = bisect_right(self._parts, index, key=_first)
        for part in self._parts[max(0, begin - 1) :]:
            if not part.changes or part.changes[-1][0] < index:
                continue
            self.work += part.sort() + len(ranges)
            if not (wanted := part.select(index, ranges)):
                yield part.changes[-1][0], ()
            for at, changed in groupby(wanted, _index):
                rows = tuple(
                    (key, None if value is None else Row(value, version, at))
                    for _, key, value, version in changed
                )
                self.work += len(rows)
                yield at, rows

    def before(self, index: LogIndex, keys: Iterable[str]) -> Iterator[tuple[str, Row]]:
        """Yield (key, row) for each of *keys*, using the row from just before the entry *index*.

        Skip a key if it did not exist before that entry, or if the history no longer has the key's
        previous change.
        """
        *earlier, part = self._parts[: bisect_right(self._parts, index, key=_first)]
        in_this_part = _last_by_key(part.changes[: bisect_left(part.changes, index, key=_index)])
        for key in keys:
            known = (one.last.get(key) for one in reversed(earlier))
            change = in_this_part.get(key) or next(filter(None, known), None)
            if change is not None and change[2] is not None:
                yield key, Row(change[2], change[3], change[0])

    def unsaved_rows(self) -> Mapping[str, Row | None]:
        """Return the history's rows that changed since the last call, and mark them as saved."""
        self._drain_buffer()
        rows: dict[str, Row | None] = {f"{HISTORY}{one:016x}": None for one in self._dropped}
        for part in self._parts:
            if part.first >= self._unsaved:
                rows[f"{HISTORY}{part.first:016x}"] = part.row()
        self._dropped, self._unsaved = [], self._parts[-1].first + 1
        return rows
