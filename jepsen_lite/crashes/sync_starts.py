"""Find out when a sync really began, because it reaches FUSE later than other threads' writes."""

from __future__ import annotations

from typing import Final

from jepsen_lite.machine.threads import Thread, state_of

_THREADS_MAX: Final = 16


class SyncStarts:
    """Watches the threads that have recently written or synced. A *position* counts events.

    If a thread is in a sync now, and has not run since before a write, then that sync began first.
    """

    def __init__(self) -> None:
        self._threads: list[int] = []
        self._asleep_since: dict[Thread, int] = {}

    def note_write(self, writer: int | None, position: int) -> None:
        """Note a write that has not finished. *writer* is None if the kernel flushes a mapping."""
        if writer is None:  # A sync may have caused this write, and must then cover it.
            self._asleep_since.clear()
            return
        self._watch(writer)
        self._asleep_since = {
            state: self._asleep_since.get(state, position)
            for state in map(state_of, self._threads[1:])
            if state and state.switches and not state.is_runnable
        }

    def insert(self, thread: int, end: int) -> int:
        """Return the position for a new event that begins the sync of *thread*, at most *end*."""
        self._watch(thread)
        state = state_of(thread) if self._asleep_since else None
        position = self._asleep_since.pop(state, end) if state else end
        for other, since in self._asleep_since.items():
            if since >= position:
                self._asleep_since[other] += 1
        return position

    def _watch(self, thread: int) -> None:
        others = (other for other in self._threads if other != thread)
        self._threads = [thread, *others][:_THREADS_MAX]
