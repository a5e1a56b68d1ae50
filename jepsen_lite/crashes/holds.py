"""Make syncs slow, so that whatever does not wait for a sync is recorded before it finishes."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass
from functools import cached_property
from struct import pack
from typing import Final

from jepsen_lite.crashes.idleness import Care, Observer, Watch
from jepsen_lite.machine.namespaces.privileges import call_libc
from jepsen_lite.machine.threads import Reason
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.support.values import counted

HOLD_SECONDS_MAX: Final = 2.0
"""How long to wait for idleness. Many servers give up on a request after 5 s."""
TOTAL_SECONDS_MAX: Final = 60.0
TICKER_SECONDS_MAX: Final = 10.0
"""After holds of this length in all, only some syncs of each kind still wait for tickers."""

EARLY_REPLIES: Final = "replies that do not wait for a sync"

_OVERTAKES_MAX: Final = 2
_OVERTAKEN_SECONDS_MAX: Final = 1.5
_PAUSE_SECONDS: Final = (0.0002, 0.02)
"""The shortest and the longest time between two looks at the program."""
_PAUSE_AFTER_SYNC: Final = 0.005


@dataclass(eq=False)
class _Hold:
    thread: int
    finish: Callable[[], object]
    care: Care
    began: float
    overtakes: int = 0


class Holds:
    """The syncs that wait until the program is idle. Call `tick` whenever `timer` is readable.

    They finish one at a time. Of two that overlap, the older and the newer take turns at finishing
    last, because a reply may wait for either one and ignore the other.

    A program can look idle while a reply waits for an alarm, a long timeout or another machine. So
    we watch on after the sync. If the program is idle again before it prints, then the sync did not
    cause that line, which might also have come without it.
    """

    def __init__(self, enabled: bool) -> None:
        self.enabled = enabled
        self.observer = Observer()
        self.read_output: Callable[[], object] = lambda: None
        self._held: list[_Hold] = []
        """The last one finishes next, unless another has been overtaken too often."""
        self._overlaps = 0
        self._kinds: Counter[Hashable] = Counter()
        self._tickers: set[Hashable] = set()
        self._watch: Watch | None = None
        self._after_sync: Watch | None = None
        self._is_idle_after_sync = self._has_delayed_output = False
        self._since = self._spent = 0.0
        self._syncs = self._cut_short = self._blocking = self._hurried = 0
        self._has_hidden_threads = False

    @cached_property
    def timer(self) -> int:
        """A descriptor, which stays open until this process exits."""
        return call_libc("timerfd_create", time.CLOCK_MONOTONIC, os.O_CLOEXEC)

    @property
    def seconds(self) -> float:
        """For how long at least one sync has been held."""
        return self._spent + (time.monotonic() - self._since if self._held else 0)

    def hold(self, thread: int, kind: Hashable, finish: Callable[[], object]) -> None:
        """Call *finish* once all but *thread* are idle. Similar syncs have an equal *kind*."""
        self._syncs += 1
        self._after_sync, self._is_idle_after_sync = None, False
        if not self._held:
            if self.observer.is_alone(thread):
                finish()
                return
            self._since = time.monotonic()
        self._kinds[kind] += 1
        care = Care.BRIEF if self.seconds < TICKER_SECONDS_MAX else Care.NONE
        if self._kinds[kind].bit_count() == 1:  # the first, second, fourth and so on
            care = Care.THOROUGH
        self._held.append(_Hold(thread, finish, care, time.monotonic()))
        if len(self._held) == 2 and not self._held[0].overtakes:
            self._overlaps += 1
            if self._overlaps % 2 == 0:
                self._held.reverse()
        self._watch = None
        self.tick()

    def tick(self) -> None:
        """Let one sync finish, if its time has come."""
        if not self._held:
            self._look_after_sync()
            return
        overdue = (hold for hold in self._held if hold.overtakes >= _OVERTAKES_MAX)
        hold, waited = next(overdue, self._held[-1]), time.monotonic() - self._since
        if self._is_idle(hold):
            self._release(hold)
            while self._held and self._since - self._held[0].began >= _OVERTAKEN_SECONDS_MAX:
                self._release(self._held[0])
        elif waited >= self._cap():
            self._cut_short += len(self._held)
            self.release_all()
        else:
            self._set_timer(waited / 8)

    def note_output(self) -> None:
        """Note that the program has just printed something."""
        self._has_delayed_output |= self._is_idle_after_sync
        self._after_sync = None

    def release_all(self) -> None:
        """Let every sync finish now."""
        while self._held:
            self._release(self._held[0])

    def allowance(self, seconds: float) -> Iterator[float]:
        """Yield how much is left of *seconds*, until nothing is. Holds do not count."""
        deadline, left = time.monotonic() - self.seconds + seconds, seconds
        while left > 0:
            yield max(left, _PAUSE_SECONDS[1])
            left = deadline + self.seconds - time.monotonic()

    def gaps(self) -> tuple[Gap, ...]:
        """Return the reasons why an early reply could have been recorded after its sync."""
        gaps, syncs = [], counted(self._syncs, "sync")
        if self._cut_short:
            reason = f"{self._cut_short:,} of {syncs} could not be held until the run was idle"
            remedy = "test a smaller piece of work, without busy loops, on an idle machine"
            gaps.append(Gap(GapCode.PARTLY_CHECKED, EARLY_REPLIES, reason, remedy))
        if self._blocking:
            reason = f"during {self._blocking:,} of {syncs}, the kernel kept another thread waiting"
            remedy = "use --recorder ptrace, because FUSE locks a file during some syncs"
            gaps.append(Gap(GapCode.PARTLY_CHECKED, EARLY_REPLIES, reason, remedy))
        if self._has_delayed_output:
            reason = "the run was idle between a sync and its next line, which can hide their order"
            remedy = "print each line as soon as the reply arrives, and other messages to stderr"
            gaps.append(Gap(GapCode.PARTLY_CHECKED, EARLY_REPLIES, reason, remedy))
        if self._has_hidden_threads:
            reason = "this machine hides what the run's threads are waiting for"
            remedy = "run the program as your own user, or give jepsen-lite CAP_SYS_PTRACE"
            gaps.append(Gap(GapCode.MAY_NOT_LOOK, EARLY_REPLIES, reason, remedy))
        if self._hurried:
            reason = f"{self._hurried:,} of {syncs} were repetitions, and were held only briefly"
            remedy = "test an unusual operation on its own"
            gaps.append(Gap(GapCode.SAMPLED, "some replies from periodic threads", reason, remedy))
        return tuple(gaps)

    def _cap(self) -> float:
        """Return the limit of the current wait. A program that is rarely idle gets less."""
        halvings = self._cut_short
        if self._spent < TOTAL_SECONDS_MAX / 3:  # Even a short hold reveals most early replies.
            halvings = min(halvings, 3)
        return min(HOLD_SECONDS_MAX * 0.5**halvings, TOTAL_SECONDS_MAX - self._spent)

    def _is_idle(self, hold: _Hold) -> bool:
        if self._watch and len(self._held) == 1 and self.observer.is_alone(hold.thread):
            return True
        sleepers = None
        self._watch = self._watch or Watch(time.monotonic(), self._tickers, hold.care)
        for is_last in (False, True):  # Under load, a ticker would spoil two looks far apart.
            sleepers = self.observer.sleepers({held.thread for held in self._held})
            if self._watch.is_idle(time.monotonic(), sleepers):
                break
            if sleepers is None or is_last:
                return False
        assert sleepers is not None
        self._hurried += self._watch.has_skipped_tickers
        self._blocking += any(thread.is_stuck for thread in sleepers)
        self._has_hidden_threads |= any(wait.reason is Reason.HIDDEN for wait in sleepers.values())
        return True

    def _release(self, hold: _Hold) -> None:
        self._spent, self._since, self._watch = self.seconds, time.monotonic(), None
        for older in self._held[: self._held.index(hold)]:
            older.overtakes += 1
        self._held.remove(hold)
        hold.finish()
        if not self._held:
            self._after_sync = Watch(self._since, set(self._tickers), Care.THOROUGH, continues=True)
        self._set_timer(0 if self._held else _PAUSE_AFTER_SYNC)

    def _look_after_sync(self) -> None:
        if watch := self._after_sync:
            sleepers = self.observer.sleepers(set())
            self.read_output()  # The program may be idle because it has already printed.
            if self._after_sync is watch and watch.is_idle(time.monotonic(), sleepers):
                self._after_sync, self._is_idle_after_sync = None, True
        self._set_timer(max((time.monotonic() - self._since) / 8, _PAUSE_AFTER_SYNC))

    def _set_timer(self, seconds: float) -> None:
        """Make the timer unreadable, and start it again if there is something to watch."""
        shortest, longest = _PAUSE_SECONDS
        is_needed = self._held or self._after_sync
        nanoseconds = int(1e9 * min(max(seconds, shortest), longest)) if is_needed else 0
        call_libc("timerfd_settime", self.timer, 0, pack("4l", 0, 0, 0, nanoseconds), None)
