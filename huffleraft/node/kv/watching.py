"""The watches on one node, and how they learn of changes to their keys.

A watch is a position in the shared history of changes, and has no queue of its own. A slow reader
therefore uses no extra memory. However, the history may drop changes that a slow reader has not
read yet.

A watch that has caught up costs nothing while it waits. Watches are indexed by key, so a change
wakes only the watches that it affects.
"""

from __future__ import annotations

import math
from bisect import bisect_left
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
        self._queue = anyio.Lock()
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

        Each iteration of the event loop then lets one in, however many are waiting.
        The wait is shielded from cancellation. Otherwise a client that polls with a short timeout
        could be cancelled here every time, and would never receive its changes.
        """
        if self.scanned >= _SCANNED_KEYS or self._queue.locked():
            with anyio.CancelScope(shield=True):
                async with self._queue:
                    self.scanned = 0


class Watch:
    """A watch that reports all changes to *keys* after the log index *after*."""

    def __init__(self, watches: Watches, keys: Range, after: LogIndex) -> None:
        self.keys = keys
        self.includes_previous = False
        """Whether to report each key's previous state too. The user of the watch may set this."""
        self._watches = watches
        self._after = after
        self._has_more = True
        self._wakeup = anyio.Event()

    @property
    def position(self) -> LogIndex:
        """The log index up to which this watch has returned every change."""
        return self._after if self._has_more else max(self._after, self._watches.applied)

    @property
    def is_caught_up(self) -> bool:
        """Whether the watch has read every change, and so must be notified of the next."""
        return not self._has_more

    def notify(self, index: LogIndex) -> None:
        """Wake the watch, because the entry at *index* changed one of its keys."""
        if not self._has_more and index > self._after:
            self._after, self._has_more = index - 1, True
            self._wakeup.set()

    def restart(self, applied: LogIndex) -> None:
        """Wake the watch after the node's state was replaced by a snapshot.

        *applied* is the index of the last entry that was applied to the old state.
        """
        if not self._has_more:
            self._after, self._has_more = max(self._after, applied), True
        self._wakeup.set()

    async def next(self) -> tuple[Change, ...]:
        """Wait for the next batch of changes and return it.

        Raise HistoryGone if the history no longer reaches back to the watch's position.
        """
        while True:
            while self._has_more:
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
        self._after, self._has_more = first - 1, True
        return self._read(last) or ()

    def _read(self, last: float = math.inf, *, has_turn: bool = True) -> tuple[Change, ...] | None:
        """Return the next batch. Return None if it is large, unless the watch *has_turn*."""
        history, applied = self._watches.history, self._watches.applied
        if self._after + 1 < history.first:
            raise HistoryGone(self._after + 1, history.first)
        found: list[Change] = []
        size = scanned = 0
        for index, changed in history.since(self._after + 1):
            if not has_turn and _is_large(self.keys, changed):
                return None
            if matching := tuple(_select_keys(self.keys, changed)):
                before = tuple(self._before(index, matching)) if self.includes_previous else ()
                found.append(
                    Replaced(index, matching, before) if before else Change(index, matching)
                )
                added = sum(len(one.key) + len(one.value or b"") for one in matching + before)
                size += added
                self._watches.budget.scanned += added // _KEY_BYTES
            scanned += len(changed)
            self._watches.budget.scanned += len(changed)
            if size >= _BATCH_BYTES or scanned >= _SCANNED_KEYS or index >= last:
                self._after = index
                return tuple(found)
        self._after, self._has_more = max(self._after, applied), False
        return tuple(found)

    def _before(self, index: LogIndex, matching: tuple[KeyValue, ...]) -> Iterator[KeyValue]:
        changed = [one.key for one in matching if one.version != 1]
        for key, row in self._watches.history.before(index, changed):
            yield KeyValue.of(key, decode_row(row))


def _is_large(keys: Range, changed: ChangedRows) -> bool:
    """Return whether the values of *keys* in *changed* may be large, without copying them."""
    prefix = keys.prefix
    sizes = (len(row.value) for key, row in changed if row and key.startswith(prefix))
    return sum(sizes) > SMALL_BYTES


def _select_keys(keys: Range, changed: ChangedRows) -> Iterator[KeyValue]:
    for key, row in changed:
        if keys.holds(key):
            yield KeyValue(key, None) if row is None else KeyValue.of(key, decode_row(row))


class Watches:
    """All watches on one node, which read from *history*.

    *applied* returns the index of the last entry that the node has applied.
    """

    def __init__(self, history: History, applied: Callable[[], LogIndex]) -> None:
        self.history = history
        self.budget = ScanBudget()
        self._applied = applied
        self._by_prefix: dict[str, dict[Watch, None]] = {}
        """The watches, grouped by prefix. A watch's prefix is the common prefix of its keys.

        For a watch on a single key, that prefix is the key itself.
        """
        self._lengths: tuple[int, ...] = ()
        self.are_any = False

    @property
    def applied(self) -> LogIndex:
        """The index of the last log entry that the node has applied."""
        return self._applied()

    def __len__(self) -> int:
        return sum(map(len, self._by_prefix.values()))

    @contextmanager
    def watch(self, keys: Range, after: LogIndex) -> Iterator[Watch]:
        """Watch *keys* for changes after log index *after*, until the `with` block exits."""
        watch = Watch(self, keys, after)
        self._by_prefix.setdefault(keys.prefix, {})[watch] = None
        self._count_lengths()
        try:
            yield watch
        finally:
            del self._by_prefix[keys.prefix][watch]
            if not self._by_prefix[keys.prefix]:
                del self._by_prefix[keys.prefix]
                self._count_lengths()

    def _count_lengths(self) -> None:
        self._lengths = tuple({len(prefix) for prefix in self._by_prefix})
        self.are_any = bool(self._lengths)

    def changed(self, index: LogIndex, rows: ChangedRows) -> None:
        """Wake every watch on a key in *rows*. The log entry at *index* changed these rows."""
        if len(rows) > 2 * STEPS_MAX:
            self._changed_many(index, sorted(key_bytes(key) for key, _ in rows))
            return
        for key, _ in rows:
            for length in self._lengths:
                for watch in self._by_prefix.get(key[:length], ()):
                    if watch.is_caught_up and watch.keys.holds(key):
                        watch.notify(index)

    def _changed_many(self, index: LogIndex, keys: list[bytes]) -> None:
        """Look up each watch in the sorted *keys*, because there are too many to try each pair."""
        for watches in self._by_prefix.values():
            for watch in watches:
                if bisect_left(keys, watch.keys.first) < bisect_left(keys, watch.keys.end):
                    watch.notify(index)

    def restart(self, history: History, applied: LogIndex) -> None:
        """Switch all watches to the *history* of a state that was restored from a snapshot.

        *applied* is the index of the last entry that was applied to the old state.
        """
        self.history = history
        for watches in self._by_prefix.values():
            for watch in watches:
                watch.restart(applied)
