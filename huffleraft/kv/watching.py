"""Who waits for changes of which keys, on one node.

A watch is a place in the history, and not a queue: whoever reads slowly costs nobody anything, and
may find that the history begins behind it.  One that has been told everything costs nothing either:
a change finds the watches that it concerns by its key.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

import anyio
import anyio.lowlevel

from huffleraft.core.types import LogIndex
from huffleraft.errors import HistoryGone
from huffleraft.kv.changes import Change, KeyValue, Replaced
from huffleraft.kv.history import ChangedRows, History
from huffleraft.kv.key_rows import state_of
from huffleraft.machine.ranges import Range

_TOLD_BYTES: Final = 256 << 10
"""Of changes that are told at once; all of one entry always are."""

_SCANNED_KEYS: Final = 1_000
"""Changed keys that all watches of a node together look through before other tasks may run."""


class ScanBudget:
    """Spreads the work of a node's watches over iterations of the event loop.

    One large entry wakes all its watches at once. If they all read it in the same iteration, they
    would delay heartbeats until the leader is deposed.
    """

    def __init__(self) -> None:
        self.scanned = 0
        """Keys looked through since the last pause."""
        self._pause: anyio.Event | None = None

    async def wait(self) -> None:
        """Return once a watch may read.

        This is shielded, or a poll with a short timeout might never catch up.
        """
        while self.scanned >= _SCANNED_KEYS:
            with anyio.CancelScope(shield=True):
                await (self._take_pause() if self._pause is None else self._pause.wait())

    async def _take_pause(self) -> None:
        self._pause = pause = anyio.Event()
        try:
            await anyio.lowlevel.checkpoint()
        finally:
            self.scanned, self._pause = 0, None
            pause.set()


class Watch:
    """One reader of changes: of *keys*, all behind the index *after*."""

    def __init__(self, watches: Watches, keys: Range, after: LogIndex) -> None:
        self.keys = keys
        self.tells_previous = False
        """Whether changes also tell what was before them; for whoever reads to say."""
        self._watches = watches
        self._after = after
        self._has_more = True
        self._wakeup = anyio.Event()

    @property
    def told(self) -> LogIndex:
        """All changes up to this index have been told."""
        return self._after if self._has_more else max(self._after, self._watches.applied)

    def concern(self, index: LogIndex) -> None:
        """The entry at *index* changes one of the keys."""
        if not self._has_more and index > self._after:
            self._after, self._has_more = index - 1, True
            self._wakeup.set()

    def restart(self, applied: LogIndex) -> None:
        """The state is another from now on; so far it stood at *applied*."""
        if not self._has_more:
            self._after, self._has_more = max(self._after, applied), True
        self._wakeup.set()

    async def next(self) -> tuple[Change, ...]:
        """The next changes, once there are any.  Raises HistoryGone where some are lost."""
        while True:
            while self._has_more:
                await self._watches.budget.wait()
                if changes := self._read():
                    return changes
            self._wakeup = anyio.Event()
            await self._wakeup.wait()

    def _read(self) -> tuple[Change, ...]:
        history, applied = self._watches.history, self._watches.applied
        if self._after + 1 < history.first:
            raise HistoryGone(self._after + 1, history.first)
        found: list[Change] = []
        size = scanned = 0
        for index, changed in history.since(self._after + 1):
            if told := tuple(_told(self.keys, changed)):
                before = tuple(self._before(index, told)) if self.tells_previous else ()
                found.append(Replaced(index, told, before) if before else Change(index, told))
                size += sum(len(one.key) + len(one.value or b"") for one in told + before)
            scanned += len(changed)
            self._watches.budget.scanned += len(changed)
            if size >= _TOLD_BYTES or scanned >= _SCANNED_KEYS:
                self._after = index
                return tuple(found)
        self._after, self._has_more = max(self._after, applied), False
        return tuple(found)

    def _before(self, index: LogIndex, told: tuple[KeyValue, ...]) -> Iterator[KeyValue]:
        changed = [one.key for one in told if one.version != 1]
        for key, row in self._watches.history.before(index, changed):
            yield KeyValue.of(key, state_of(row))


def _told(keys: Range, changed: ChangedRows) -> Iterator[KeyValue]:
    for key, row in changed:
        if keys.holds(key):
            yield KeyValue(key, None) if row is None else KeyValue.of(key, state_of(row))


class Watches:
    """All watches of one node.

    *applied* tells how far its state stands, whose history is *history*.
    """

    def __init__(self, history: History, applied: Callable[[], LogIndex]) -> None:
        self.history = history
        self.budget = ScanBudget()
        self._applied = applied
        self._by_prefix: dict[str, dict[Watch, None]] = {}
        """By what all their keys begin with; a single key begins with itself."""
        self._lengths: tuple[int, ...] = ()
        self.are_any = False

    @property
    def applied(self) -> LogIndex:
        """Up to where changes have been made."""
        return self._applied()

    def __len__(self) -> int:
        return sum(map(len, self._by_prefix.values()))

    @contextmanager
    def watch(self, keys: Range, after: LogIndex) -> Iterator[Watch]:
        """Watch *keys* from the first change behind *after* on, while the block runs."""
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
        """The entry at *index* has changed *rows*."""
        for key, _ in rows:
            for length in self._lengths:
                for watch in self._by_prefix.get(key[:length], ()):
                    if watch.keys.holds(key):
                        watch.concern(index)

    def restart(self, history: History, applied: LogIndex) -> None:
        """The state is another, with this *history*; the one before stood at *applied*."""
        self.history = history
        for watches in self._by_prefix.values():
            for watch in watches:
                watch.restart(applied)
