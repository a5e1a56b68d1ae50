"""The watches on one node, and how they learn of changes to their keys.

A watch is a position in the shared history of changes, and has no queue of its own. A slow reader
therefore uses no extra memory. However, the history may drop changes that a slow reader has not
read yet.

A watch costs nothing for the changes of other keys. Watches are indexed by key, so a change wakes
only those that it affects. The history is indexed by key too, so a watch that is behind skips them.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

import anyio

from huffleraft.core.types import LogIndex
from huffleraft.errors import HistoryGone
from huffleraft.node.codec.keys import key_bytes
from huffleraft.node.kv.changes import Change, KeyValue, Replaced
from huffleraft.node.kv.history import ChangedRows, History
from huffleraft.node.kv.key_rows import decode_row
from huffleraft.node.kv.limits import SMALL_BYTES, STEPS_MAX
from huffleraft.node.machine.ranges import Range

_BATCH_BYTES: Final = 256 << 10
"""The target size in bytes of a batch of changes that a watch returns.

The changes of one log entry are never split across batches.
"""

_SCANNED_KEYS: Final = 1_000
"""How many changed keys a node's watches may scan in total before they let other tasks run."""

_WATCHES_AT_ONCE: Final = 64
"""How many waiting watches go on in one iteration of the event loop, if they scan little."""

_KEY_BYTES: Final = 4 << 10
"""A watch that returns this many bytes has done about as much work as for one more key."""


class ScanBudget:
    """Spreads the work of a node's watches over several iterations of the event loop.

    One large entry can wake many watches at once. If they all read it in the same iteration, they
    could delay heartbeats long enough for the leader to be deposed.
    """

    def __init__(self) -> None:
        self.scanned = 0
        """The number of keys scanned since the watches last yielded to the event loop."""
        self._queue = anyio.Semaphore(_WATCHES_AT_ONCE)
        self._renewal = anyio.Lock()
        self._large = anyio.Lock()

    async def wait_for_turn(self) -> None:
        """Wait until a watch may read a large change. Each iteration of the event loop lets one in.

        Watches with small changes do not wait for these. This is shielded like `wait`.
        """
        with anyio.CancelScope(shield=True):
            await self._large.acquire()
            self._large.release()

    async def wait(self) -> None:
        """Wait until a watch may scan more keys. Once the budget is spent, the watches queue.

        Each iteration of the event loop then renews it once, however many are waiting.
        The wait is shielded from cancellation. Otherwise a client that polls with a short timeout
        could be cancelled here every time, and would never receive its changes.
        """
        if self.scanned >= _SCANNED_KEYS or self._queue.value < _WATCHES_AT_ONCE:
            with anyio.CancelScope(shield=True):
                async with self._queue:
                    if self.scanned >= _SCANNED_KEYS:
                        async with self._renewal:
                            self.scanned = 0


class Watch:
    """A watch that reports all changes to the keys in *ranges* after the log index *after*."""

    def __init__(self, watches: Watches, ranges: frozenset[Range], after: LogIndex) -> None:
        self.includes_previous = False
        """Whether to report each key's previous state too. The user of the watch may set this."""
        self._watches = watches
        self._ranges = ranges
        self._after = after
        self._newest: float = watches.applied
        """No entry after this index has changed one of the keys."""
        self._wakeup = anyio.Event()

    @property
    def position(self) -> LogIndex:
        """The log index up to which this watch has returned every change."""
        return max(self._after, self._watches.applied) if self.is_caught_up else self._after

    @property
    def is_caught_up(self) -> bool:
        """Whether the watch has read every change."""
        return self._newest <= self._after

    def notify(self, index: LogIndex) -> None:
        """Wake the watch, because the entry at *index* changed one of its keys."""
        if self._newest <= self._after < index:
            self._after = index - 1
            self._wakeup.set()
        self._newest = index

    def restart(self, applied: LogIndex) -> None:
        """Wake the watch after the node's state was replaced by a snapshot.

        *applied* is the index of the last entry that was applied to the old state.
        """
        if self.is_caught_up:
            self._after = max(self._after, applied)
        self._newest = math.inf
        self._wakeup.set()

    async def next(self) -> tuple[Change, ...]:
        """Wait for the next batch of changes and return it.

        Raise HistoryGone if the history no longer reaches back to the watch's position.
        """
        while True:
            while not self.is_caught_up:
                await self._watches.budget.wait()
                if (changes := self._read(has_turn=False)) is None:
                    await self._watches.budget.wait_for_turn()
                    changes = self._read()
                if changes:
                    return changes
            self._wakeup = anyio.Event()
            await self._wakeup.wait()

    async def wait_to_scan(self, changes: tuple[Change, ...]) -> None:
        """Wait until the caller may go through the batch *changes* once more."""
        await self._watches.budget.wait()
        self._watches.budget.scanned += sum(len(change.keys) for change in changes)

    def read_again(self, first: LogIndex, last: LogIndex) -> tuple[Change, ...]:
        """Return the latest batch again. Its changes had the indexes from *first* to *last*.

        A caller can thus drop a batch while it waits to send it. Raise HistoryGone as `next` does.
        """
        self._after = first - 1
        return self._read(last) or ()

    def _read(self, last: float = math.inf, *, has_turn: bool = True) -> tuple[Change, ...] | None:
        """Return the next batch. Return None if it is large, unless the watch *has_turn*."""
        history, applied = self._watches.history, self._watches.applied
        if self._after + 1 < history.first:
            raise HistoryGone(self._after + 1, history.first)
        found: list[Change] = []
        budget, size, began = self._watches.budget, 0, history.work
        try:
            for index, changed in history.since(self._after + 1, self._ranges):
                if not has_turn and sum(len(row.value) for _, row in changed if row) > SMALL_BYTES:
                    return None
                if matching := tuple(_decode(changed)):
                    before = tuple(self._before(index, matching)) if self.includes_previous else ()
                    found.append(
                        Replaced(index, matching, before) if before else Change(index, matching)
                    )
                    size += sum(len(one.key) + len(one.value or b"") for one in matching + before)
                is_full = size >= _BATCH_BYTES or history.work - began >= _SCANNED_KEYS
                if is_full or index >= min(last, self._newest):
                    self._after = index
                    return tuple(found)
        finally:
            budget.scanned += history.work - began + size // _KEY_BYTES
        self._after = self._newest = max(self._after, applied)
        return tuple(found)

    def _before(self, index: LogIndex, matching: tuple[KeyValue, ...]) -> Iterator[KeyValue]:
        changed = [one.key for one in matching if one.version != 1]
        for key, row in self._watches.history.before(index, changed):
            yield KeyValue.of(key, decode_row(row))


def _decode(changed: ChangedRows) -> Iterator[KeyValue]:
    for key, row in changed:
        yield KeyValue(key, None) if row is None else KeyValue.of(key, decode_row(row))


class Watches:
    """All watches on one node, which read from *history*.

    *applied* returns the index of the last entry that the node has applied.
    """

    def __init__(self, history: History, applied: Callable[[], LogIndex]) -> None:
        self.history = history
        self.budget = ScanBudget()
        self._applied = applied
        self._by_prefix: dict[str, dict[Range, dict[Watch, None]]] = {}
        """The watches of each range, under the common prefix of its keys, or under its only key."""
        self._lengths = Counter[int]()
        """How many of those prefixes have each length."""
        self._all: dict[Watch, None] = {}
        self.are_any = False

    @property
    def applied(self) -> LogIndex:
        """The index of the last log entry that the node has applied."""
        return self._applied()

    def __len__(self) -> int:
        return len(self._all)

    @contextmanager
    def watch(self, keys: Range | frozenset[Range], after: LogIndex) -> Iterator[Watch]:
        """Watch *keys* for changes after log index *after*, until the `with` block exits."""
        ranges = keys if isinstance(keys, frozenset) else frozenset([keys])
        watch = Watch(self, ranges, after)
        self._all[watch], self.are_any = None, True
        for one in ranges:
            self._lengths[len(one.prefix)] += one.prefix not in self._by_prefix
            self._by_prefix.setdefault(one.prefix, {}).setdefault(one, {})[watch] = None
        try:
            yield watch
        finally:
            del self._all[watch]
            self.are_any = bool(self._all)
            for one in ranges:
                self._remove(one, watch)

    def _remove(self, keys: Range, watch: Watch) -> None:
        by_range, length = self._by_prefix[keys.prefix], len(keys.prefix)
        del by_range[keys][watch]
        if not by_range[keys]:
            del by_range[keys]
        if not by_range:
            del self._by_prefix[keys.prefix]
            self._lengths[length] -= 1
        if not self._lengths[length]:
            del self._lengths[length]

    def changed(self, index: LogIndex, rows: ChangedRows) -> None:
        """Wake every watch on a key in *rows*. The log entry at *index* changed these rows."""
        find = self._find_by_range if len(rows) > 2 * STEPS_MAX else self._find_by_key
        for watches in find(rows):
            for watch in watches:
                watch.notify(index)

    def _find_by_key(self, rows: ChangedRows) -> Iterator[dict[Watch, None]]:
        for key, _ in rows:
            for length in self._lengths:
                if by_range := self._by_prefix.get(key[:length]):
                    yield from (watches for keys, watches in by_range.items() if keys.holds(key))

    def _find_by_range(self, rows: ChangedRows) -> Iterator[dict[Watch, None]]:
        """Look up each range in the sorted keys, because there are too many to try each pair."""
        changed = sorted(key_bytes(key) for key, _ in rows)
        for by_range in self._by_prefix.values():
            for keys, watches in by_range.items():
                if bisect_left(changed, keys.first) < bisect_left(changed, keys.end):
                    yield watches

    def restart(self, history: History, applied: LogIndex) -> None:
        """Switch all watches to the *history* of a state that was restored from a snapshot.

        *applied* is the index of the last entry that was applied to the old state.
        """
        self.history = history
        for watch in self._all:
            watch.restart(applied)
