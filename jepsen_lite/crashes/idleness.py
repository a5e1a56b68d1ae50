"""Decide when a program has done all that it can do without the result of a sync.

A runnable thread is never idle, however long it has to wait for a core. Neither is a thread in a
short timed wait, unless it is a *ticker*: one that keeps returning to such a wait.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Hashable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from enum import Enum, auto
from typing import Final, TypeAlias

from jepsen_lite.machine.threads import (
    Reason,
    Thread,
    Wait,
    is_alone,
    state_of,
    threads_below,
    wait_of,
)

SHORT_SLEEP: Final = 1.0
SHORT_TIMEOUT: Final = 0.4
"""A longer timeout is probably one that the program does not expect to reach."""

_TICKS: Final = 4
_TICKING_SECONDS: Final = 0.25
"""A thread is a ticker after `_TICKS` waits that span this time."""
_PATIENCE_SECONDS: Final = 1.2 * SHORT_SLEEP
"""Once no thread was runnable for this long in all, each short wait has had time to end."""
_GRACE_SECONDS: Final = 0.05
"""The time for what /proc does not show, such as an alarm or a delayed packet."""
_LOOK_SECONDS_MAX: Final = 0.25

Sleepers: TypeAlias = Mapping[Thread, Wait]


class Observer:
    """Looks at the descendants of this process."""

    def __init__(self) -> None:
        self.ignored: Collection[int] = ()
        """The processes that are not part of the program."""
        self.paused: Collection[int] = ()
        """The threads that a signal has stopped under a tracer."""
        self._waits: dict[Thread, Wait] = {}
        self._worker = ThreadPoolExecutor(1)
        self._last_look: Future[Sleepers | None] | None = None

    def is_alone(self, thread: int) -> bool:
        """Return True if a quick look shows that only *thread* can make progress."""
        return is_alone(thread, os.getpid(), self.ignored)

    def sleepers(self, held: set[int]) -> Sleepers | None:
        """Return the waits of all but the *held* threads, or None if one of them may be running."""
        if self._last_look and not self._last_look.done():
            return None
        self._last_look = self._worker.submit(self._look, held.union(self.paused))
        try:
            return self._last_look.result(_LOOK_SECONDS_MAX)
        except TimeoutError:  # It may be waiting for a call that our caller has yet to serve.
            return None

    def _look(self, held: set[int]) -> Sleepers | None:
        threads = []
        for thread in filter(None, map(state_of, threads_below(os.getpid(), self.ignored) - held)):
            if thread.is_runnable:
                return None
            threads.append(thread)
        self._waits = {thread: self._waits.get(thread) or wait_of(thread.id) for thread in threads}
        return self._waits


class Care(Enum):
    """How a watch treats the tickers that it already knows. One of them may be about to reply."""

    THOROUGH = auto()
    """Like any other thread."""
    BRIEF = auto()
    """It waits for two ticks."""
    NONE = auto()


class Watch:
    """Judges a series of looks at a program, from the time *now*.

    *tickers* are those that earlier watches found, and this one adds to them. If it *continues*
    such a watch, their ticks are not counted afresh: one more is enough.
    """

    def __init__(
        self, now: float, tickers: set[Hashable], care: Care, *, continues: bool = False
    ) -> None:
        self.has_skipped_tickers = False
        self._tickers = tickers
        self._care = care
        self._counted = frozenset(tickers if continues else ())
        self._last_look = now
        self._previous: Sleepers | None = None
        self._quiet_seconds = 0.0
        self._ticks: dict[int, dict[Thread, float]] = {}
        """For each thread, when each of its short waits was first seen."""
        self._other_waits: dict[Thread, float] = {}

    def is_idle(self, now: float, sleepers: Sleepers | None) -> bool:
        """Take one look into account, and return whether the program is idle."""
        previous, self._previous = self._previous, sleepers
        elapsed, self._last_look = now - self._last_look, now
        if sleepers is None:
            return False
        waking = {thread: wait for thread, wait in sleepers.items() if _may_end_soon(wait)}
        for thread in waking:
            self._ticks.setdefault(thread.id, {}).setdefault(thread, now)
        if self._is_working(sleepers) or previous is None:
            return False
        self._quiet_seconds += elapsed if previous == sleepers else min(elapsed, _GRACE_SECONDS)
        # A look takes time, in which one thread can wake another. A second look reveals that.
        if _without_ticks(previous) != _without_ticks(sleepers):
            return False
        awaited = {thread for thread, wait in waking.items() if not self._is_ticking(thread, wait)}
        if self._quiet_seconds >= _PATIENCE_SECONDS:
            # A loop in a shell ticks by starting one `sleep` after another.
            self._tickers |= {thread.parent for thread in awaited if self._is_successor(thread)}
        elif self._care is Care.THOROUGH:
            has_events = any(wait.reason is Reason.EVENT for wait in sleepers.values())
            if awaited or (has_events and self._quiet_seconds < _GRACE_SECONDS):
                return False
        elif all(self._may_skip(thread, waking[thread]) for thread in awaited):
            self.has_skipped_tickers = bool(awaited)
        else:
            return False
        self._tickers |= {(thread.id, wait.call) for thread, wait in waking.items()}
        self._tickers |= self._other_waits.keys() & sleepers.keys()
        return True

    def _is_working(self, sleepers: Sleepers) -> bool:
        """Return whether a thread has only just begun to wait for something, such as its disk."""
        ages = [
            self._last_look - self._other_waits.setdefault(thread, self._last_look)
            for thread, wait in sleepers.items()
            if wait.reason is Reason.OTHER and thread not in self._tickers
        ]
        return any(age < _TICKING_SECONDS for age in ages)

    def _may_skip(self, thread: Thread, wait: Wait) -> bool:
        is_known = not self._tickers.isdisjoint({(thread.id, wait.call), thread.parent})
        has_ticked = len(self._ticks[thread.id]) > 2
        return is_known and (self._care is Care.NONE or has_ticked)

    def _is_ticking(self, thread: Thread, wait: Wait) -> bool:
        """Return whether *thread* has been in short or hidden waits for long enough."""
        times = self._ticks[thread.id].values()
        if len(times) > 1 and (thread.id, wait.call) in self._counted:
            return True
        seconds = self._last_look - min(times)
        if len(times) >= _TICKS or wait.reason is Reason.HIDDEN:
            return seconds >= _TICKING_SECONDS
        return seconds >= _PATIENCE_SECONDS  # Under load, we miss many ticks.

    def _is_successor(self, thread: Thread) -> bool:
        """Return whether a sibling of *thread* was in a short wait too, and has exited."""
        gone = self._ticks.keys() - {sleeper.id for sleeper in self._previous or ()}
        return any(other.parent == thread.parent for at in gone for other in self._ticks[at])


def _is_short(wait: Wait) -> bool:
    return wait.seconds <= (SHORT_SLEEP if wait.reason is Reason.TIME else SHORT_TIMEOUT)


def _may_end_soon(wait: Wait) -> bool:
    return _is_short(wait) or wait.reason is Reason.HIDDEN


def _without_ticks(sleepers: Sleepers) -> set[Hashable]:
    """Return a value that changes whenever a thread runs, except from one short wait to another."""
    return {thread.id if _is_short(wait) else thread for thread, wait in sleepers.items()}
