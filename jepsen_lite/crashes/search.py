"""Check the states of the main recording, of runs with an error, and of interrupted recoveries."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from contextlib import closing
from random import Random
from typing import Final, TypeVar

from jepsen_lite.crashes.causes import Failed, Symptoms
from jepsen_lite.crashes.checker import Checked, Checker
from jepsen_lite.crashes.exploration import Exploration
from jepsen_lite.crashes.options import Action, Options
from jepsen_lite.crashes.recorder import FALLIBLE, Filling, Injection, Take
from jepsen_lite.crashes.recorders import record_with
from jepsen_lite.crashes.recording import CHANGES, PRINT, SHORT, SYNCS, Recording
from jepsen_lite.crashes.result import PointTally
from jepsen_lite.crashes.space import fill_points
from jepsen_lite.crashes.states import Point, rebuild
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.report.wording import count

TIMEOUTS_MAX: Final = 5
"""The search stops after this many timeouts, because each takes long."""

_SHARE_MIN: Final = 10
"""The smallest budget of a further recording."""

_REPRESENTED: Final = Gap(
    GapCode.SAMPLED,
    "each of many similar files",
    "a few of them were lost and torn one by one, and the others only together",
    "test an unusual file in a smaller run",
)
_NO_SHORT_WRITE: Final = Gap(
    GapCode.NOT_APPLICABLE,
    "short writes",
    "none was seen, and a full disk cuts a write only at the end of a page",
    "save more than 8 KiB at once",
)

_T = TypeVar("_T")


class Search:
    """Collects the results of one crash test. Each kind of search has its own budget of states."""

    def __init__(self, checker: Checker, options: Options) -> None:
        self.points: list[PointTally] = []
        self.failures: list[Failed] = []
        self.statistics: list[str] = []
        self.gaps: list[Gap] = []
        self.states = self.failed_states = 0
        self.seen: set[Hashable] = set()
        self.is_interrupted = False
        self._checker = checker
        self._budget = options.states
        self._errors = options.errors
        self._recorder = options.recorder
        self._every_call = options.every_call
        self._progress = options.progress
        self._shapes: set[Hashable] = set()
        self._finished: dict[bool, set[Hashable]] = {False: set(), True: set()}
        """The finished shapes, by whether an error or a crash came first."""
        self._timeouts = 0

    def crash(
        self, recording: Recording, budget: int, repeats: int | None = None, stage: str = ""
    ) -> list[Checked]:
        """Check up to *budget* new states of *recording*, and return those that passed.

        At most *repeats* of them go to shapes that are finished.
        """
        self._progress(stage or "listing the crash states")
        exploration = Exploration(recording, budget, every_call=self._every_call)
        self.gaps += [_REPRESENTED] * bool(exploration.crowded)
        tallies = {
            point: PointTally(_kind(recording, point), call, recording.context, left_out=1)
            for point, call in exploration.last_calls().items()
        }
        self.points += tallies.values()
        # A recovery is another program, so the shapes of the run do not stand in for its own.
        finished = self._finished[bool(recording.context)]
        states = exploration.states(self.seen, finished, repeats)
        passed: list[Checked] = []
        try:
            with closing(self._checker.check_all(states)) as results:
                for state in results:
                    self._count(recording, state, tallies[state.point])
                    passed += [state] * (state.is_new and not state.rejection)
                    self._progress(
                        f"{stage or 'searching'}: "
                        f"checked {count(self.states, 'state')}, and {self.failed_states:,} failed"
                    )
                    if self._timeouts >= TIMEOUTS_MAX:
                        break
        finally:
            for point, tally in tallies.items():
                tally.left_out = exploration.sizes[point] - tally.tried
            for shape, points in exploration.groups.items():
                self._shapes.add((bool(recording.context), shape))
                if any(not tallies[point].left_out for point in points):
                    finished.add(shape)
        return passed

    def fail_calls(self, main: Recording, run: Action, seconds: float) -> None:
        """Run the program again for each call that can fail or fill the disk, and crash it."""
        calls = sum(event.name in FALLIBLE for event in main.events)
        injections = [Injection(number, error) for number in range(calls) for error in self._errors]
        injected = len(self._run_with(injections, "error", main, run, seconds))
        self.statistics.append(
            f"Injected {injected:,} of {count(len(injections), 'possible error')}."
        )
        if "ENOSPC" in self._errors:
            fillings = [Filling(pages, seconds / 2) for pages in fill_points(main)]
            errors = self._run_with(fillings, "full disk", main, run, seconds)
            self.statistics.append(
                f"Filled the disk at {len(errors):,} of {count(len(fillings), 'possible place')}."
            )
            self.gaps += [_NO_SHORT_WRITE] * (SHORT not in errors)
            injected += len(errors)
        if not injected:
            reason, remedy = "no error could be injected", "leave out --errors"
            self.gaps.append(Gap(GapCode.NO_EFFECT, "--errors", reason, remedy))

    def crash_recoveries(self, main: Recording, states: Sequence[Checked]) -> None:
        """Record the check on each of *states*, and crash it in the same way."""
        checker, recorded, changing = self._checker, 0, 0
        record = record_with(self._recorder, after_crash=True)
        for state, share in self._share(states, "recovery"):
            disk, output, when = rebuild(main, state.point, state.rank)
            disk.reset_counts()
            action, place = checker.action(output), checker.directory
            take = record(action, disk, place, checker.seconds, stdin=output, acknowledges=False)
            if take.unmodelled:
                reason, remedy = f"the check {take.unmodelled[0]}", "leave out --during-recovery"
                self.gaps.append(Gap(GapCode.UNMODELLED, "--check", reason, remedy))
                break
            self._note_unseen(take)
            if take.exit.status != 0:
                reason = "the check passed a state, but not while it was being recorded"
                remedy = "raise --timeout, or leave out --during-recovery"
                self.gaps.append(Gap(GapCode.NOT_REPEATABLE, "--check", reason, remedy))
                break
            recorded += 1
            if any(event.name in CHANGES for event in take.events):
                changing += 1
                context = f"After a first power loss ({when}), the check begins to recover."
                self.crash(Recording(disk, take.events, context, output), *share)
        if recorded < len(states):
            reason = f"{len(states) - recorded:,} were left out"
            self.gaps.append(Gap(GapCode.SAMPLED, "some recoveries", reason))
        self.statistics.append(
            f"Recorded the recovery from {recorded:,} of {count(len(states), 'state')}. "
            f"It changed the files in {changing:,} of them, and those were crashed again."
        )

    def left_out(self) -> Iterator[Gap]:
        """Yield what the search had no time for.

        A point may be left out if another of its shape was finished. An unfinished shape is a step
        of the program that was not fully tested anywhere.
        """
        if self.is_interrupted:
            return
        if self._timeouts >= TIMEOUTS_MAX:
            reason = f"the search stopped after {TIMEOUTS_MAX} timeouts"
            yield Gap(GapCode.PARTLY_CHECKED, "the remaining states", reason, "raise --timeout")
        elif unfinished := len(self._shapes) - sum(map(len, self._finished.values())):
            reason = f"the budget left {unfinished:,} of {len(self._shapes):,} unfinished"
            yield Gap(GapCode.OVER_BUDGET, "some shapes of crash point", reason)
        elif states := sum(point.left_out for point in self.points):
            reason = f"each shape was finished once, and at least {states:,} states were left out"
            yield Gap(GapCode.SAMPLED, "some repeated crash points", reason)

    def _run_with(
        self,
        injections: Sequence[Injection | Filling],
        noun: str,
        main: Recording,
        run: Action,
        seconds: float,
    ) -> list[str]:
        """Crash a run with each of *injections*. Return the first error of each that had one."""
        tried, hung, errors = 0, 0, []
        record = record_with(self._recorder)
        for injection, share in self._share(injections, noun):
            take = record(run, main.start, self._checker.directory, seconds, injection=injection)
            self._note_unseen(take)
            if failed := next((event for event in take.events if event.error), None):
                errors.append(failed.error)
                context = f"A {failed.name} fails with {failed.error}."
                if isinstance(injection, Filling):
                    context = f"The disk fills up during a {failed.name}."
                if not take.unmodelled:
                    self.crash(Recording(main.start, take.events, context), *share)
            tried += 1
            hung += take.exit.status is None
            self._timeouts += take.exit.status is None
        if hung:
            reason = f"after {count(hung, noun)}, the run did not exit in time"
            remedy = "make it exit after an error, or raise --timeout"
            self.gaps.append(Gap(GapCode.UNDECIDED, "--errors", reason, remedy))
        elif tried < len(injections) and self._timeouts < TIMEOUTS_MAX:
            reason = f"only {tried:,} of {count(len(injections), f'possible {noun}')} had a turn"
            self.gaps.append(Gap(GapCode.OVER_BUDGET, "some failing calls", reason))
        return errors

    def _note_unseen(self, take: Take) -> None:
        self.gaps += take.gaps
        for what in take.unmodelled:
            reason, remedy = f"after an error, the run {what}", "make the program avoid that"
            self.gaps.append(Gap(GapCode.PARTLY_CHECKED, "some failing calls", reason, remedy))

    def _share(self, cases: Sequence[_T], noun: str) -> Iterator[tuple[_T, tuple[int, int, str]]]:
        """Yield as many *cases* as the budget allows, each with the last arguments of `crash`."""
        limit = self.states + self._budget
        for done, case in enumerate(Random(0).sample(cases, min(len(cases), self._budget))):
            if (left := limit - self.states) <= 0 or self._timeouts >= TIMEOUTS_MAX:
                return
            self._progress(stage := f"{noun} {done + 1:,} of {len(cases):,}")
            share = min(left, max(left // (len(cases) - done), _SHARE_MIN))
            yield case, (max(share, left // 4), share, stage)  # New shapes may take more.

    def _count(self, recording: Recording, state: Checked, tally: PointTally) -> None:
        tally.duplicates += not state.is_new
        self.states += state.is_new
        if (rejection := state.rejection) is None:
            tally.passed += state.is_new
            return
        tally.failed += state.is_new
        self.failed_states += state.is_new
        self._timeouts += state.is_new and rejection.exit.status is None
        self.failures.append(Failed(recording, state, rejection, Symptoms.of(rejection)))


def _kind(recording: Recording, point: Point) -> str:
    if point.event == len(recording.events):
        return "end"
    if point.event and recording.events[point.event - 1].name == PRINT:
        return "acknowledgement"
    return "sync" if recording.events[point.event].name in SYNCS else "call"
