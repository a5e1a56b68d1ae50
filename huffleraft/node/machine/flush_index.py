"""Make a flush end at an exact log index, even in the middle of a batch of entries.

The state hash is computed from the rows on disk. To compare hashes, all nodes must compute them at
the same index. Each node therefore flushes exactly up to that index, even if it has applied later
entries by the time the flush runs.
"""

from __future__ import annotations

from typing import Final

import anyio

from huffleraft.core.types import LogIndex
from huffleraft.node.ports import Flush

_SECONDS: Final = 2.0
"""How many seconds to wait for the requested index to be applied.

No other flush can run during the wait.
"""

_AHEAD_MAX: Final = 100_000
"""How far ahead of the last applied entry a requested index may be.

An index beyond that is refused, because no node would reach it in time.
"""


class FlushIndex:
    """Lets a task wait until a log index is applied, and collect the changes up to that index.

    Only one task may wait at a time.
    """

    __slots__ = ("_changes", "_index", "_settled")

    def __init__(self) -> None:
        self._index: LogIndex | None = None
        self._changes: Flush | None = None
        self._settled = anyio.Event()

    async def changes_up_to(self, index: LogIndex, last_applied: LogIndex) -> Flush | None:
        """Wait until *index* is applied, and return the changes to flush up to that index.

        Return None if the index has been applied already, is too far ahead, or is not applied
        within `_SECONDS`.
        """
        if not last_applied < index <= last_applied + _AHEAD_MAX:
            return None
        self._index, self._changes, self._settled = index, None, anyio.Event()
        try:
            with anyio.move_on_after(_SECONDS):
                await self._settled.wait()
        finally:
            self._index = None
        return self._changes

    def within(self, last_applied: LogIndex, count: int) -> int | None:
        """Return how many more entries must be applied to reach the waiting task's index.

        Return None if no task is waiting, or if its index is not among the next *count* entries.
        """
        if self._index is None or not last_applied < self._index <= last_applied + count:
            return None
        return self._index - last_applied

    def applied(self, changes: Flush) -> None:
        """Wake the waiting task: its index has been applied, and it must flush *changes*."""
        self._changes = changes
        self._settled.set()

    def give_up(self) -> None:
        """Wake the waiting task, whose call to `changes_up_to` then returns None.

        This is called after a snapshot is restored, and after a save fails.
        """
        self._settled.set()
