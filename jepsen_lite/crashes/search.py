"""Check the states of the main recording, of runs with an error, and of interrupted recoveries."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from contextlib import closing
from functools import partial
from random import Random
from typing import Final, TypeVar

from jepsen_lite.crashes.causes import Failed, Symptoms
from jepsen_lite.crashes.checker import Checked, Checker
from jepsen_lite.crashes.exploration import Exploration
from jepsen_lite.crashes.freed_space import FreedSpace, next_promise
from jepsen_lite.crashes.options import STATES, Action, Options
from jepsen_lite.crashes.recorder import FALLIBLE, Filling, Injection, Take
from jepsen_lite.crashes.recorders import record_with
from jepsen_lite.crashes.recording import CHANGES, PRINT, SHORT, SYNCS, Event, Recording
from jepsen_lite.crashes.result import PointTally
from jepsen_lite.crashes.shapes import kinds_of
from jepsen_lite.crashes.space import fill_points
from jepsen_lite.crashes.states import Point, rebuild
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.support.values import counted

TIMEOUTS_MAX: Final = 5
"""The search stops after this many timeouts, because each takes long."""

_SHARE_MIN: Final = 10
"""The smallest budget of a further recording."""

_FREED_EFFORT: Final = 0.6
"""With the default budget, the runs with freed space add this part to the runs and the states."""
_FREED_SHARE_MIN: Final = 2
"""Each of them is crashed at least at its end and at its `next_promise`."""

_REPRESENTED: Final = Gap(
    GapCode.SAMPLED,
    "each of many similar files",
    "a few of them were torn in every way, and the others mostly together",
    "test an unusual file in a smaller run",
)
_NO_SHORT_WRITE: Final = Gap(
    GapCode.NOT_APPLICABLE,
    "short writes",
    "none was seen, and a full disk cuts a write only at the end of a page",
    "save more than 8 KiB at once",
)
_NO_LATER_WORK: Final = Gap(
    GapCode.NOT_APPLICABLE,
    "work after a full disk",
    "the run acknowledged none once there was room again",
    "let it catch the error and carry on, if your service does",
)

_T = TypeVar("_T")
_Fault = TypeVar("_Fault", Injection, Filling)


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
        self._shapes: set[tuple[bool, Hashable]] = set()
        """The shapes that a plain pass needs, each after whether an error or a crash came first."""
        self._finished: dict[tuple[bool, bool], set[Hashable]] = defaultdict(set)
        """The finished shapes, by that and by whether space was freed."""
        self._hung = self._left_out_when_freed = 0
        self._timeouts = 0

    def crash(
        self,
        recording: Recording,
        budget: int,
        repeats: int | None = None,
        stage: str = "",
        *,
        is_freed: bool = False,
    ) -> list[Checked]:
        """Check up to *budget* new states of *recording*, and return those that passed.

        At most *repeats* of them go to shapes that are finished. If space *is_freed* in the
        recording, its shapes are only sampled.
        """
        self._progress(stage or "listing the crash states")
        urgent = [Point(len(recording.events)), next_promise(recording.events)] if is_freed else []
        exploration = Exploration(
            recording, budget, every_call=self._every_call, urgent=set(filter(None, urgent))
        )
        self.gaps += [_REPRESENTED] * bool(exploration.crowded)
        tallies = {
            point: PointTally(_kind(recording, point), call, recording.context, left_out=1)
            for point, call in exploration.last_calls().items()
        }
        self.points += tallies.values()
        # A recovery is another program, so the shapes of the run do not stand in for its own.
        finished = self._finished[bool(recording.context), is_freed]
        states = exploration.states(self.seen, finished, repeats)
        passed: list[Checked] = []
        try:
            with closing(self._checker.check_all(states)) as results:
                for state in results:
                    self._count(recording, state, tallies[state.point])
                    passed += [state] * (state.is_new and not state.rejection)
                    self._progress(
                        f"{stage or 'searching'}: checked {counted(self.states, 'state')}, "
                        f"and {self.failed_states:,} failed"
                    )
                    if self._timeouts >= TIMEOUTS_MAX:
                        break
        finally:
            for point, tally in tallies.items():
                tally.left_out = exploration.sizes[point] - tally.tried
            for shape, points in exploration.groups.items():
                if not is_freed:
                    self._shapes.add((bool(recording.context), shape))
                if any(tallies[point].tried >= exploration.needed(point) for point in points):
                    finished.add(shape)
        return passed

    def fail_calls(self, main: Recording, run: Action, seconds: float) -> None:
        """Run the program again for each call that can fail or fill the disk, and crash it."""
        calls = sum(event.name in FALLIBLE for event in main.events)
        injections = [Injection(number, error) for number in range(calls) for error in self._errors]
        injected = sum(1 for _ in self._run_with(injections, "error", main, run, seconds))
        self.statistics.append(
            f"Injected {injected:,} of {counted(len(injections), 'possible error')}."
        )
        if "ENOSPC" in self._errors:
            injected += self._fill_disk(main, run, seconds, injected)
        if self._hung:
            reason = f"after {counted(self._hung, 'error')}, the run did not exit in time"
            remedy = "make it exit after an error, or raise --timeout"
            self.gaps.append(Gap(GapCode.UNDECIDED, "--errors", reason, remedy))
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
            take = record(
                action,
                disk,
                place,
                checker.seconds,
                stdin=output,
                acknowledges=False,
                confine=partial(checker.confine, disk.walk()),
            )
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
            f"Recorded the recovery from {recorded:,} of {counted(len(states), 'state')}. "
            f"It changed the files in {changing:,} of them, and those were crashed again."
        )

    def left_out(self) -> Iterator[Gap]:
        """Yield what the search had no time for.

        A point may be left out if another of its shape was finished. An unfinished shape is a step
        of the program that was not fully tested anywhere.
        """
        if self.is_interrupted:
            return
        unfinished = sum(shape not in self._finished[key, False] for key, shape in self._shapes)
        if self._timeouts >= TIMEOUTS_MAX:
            reason = f"the search stopped after {TIMEOUTS_MAX} timeouts"
            yield Gap(GapCode.PARTLY_CHECKED, "the remaining states", reason, "raise --timeout")
        elif unfinished:
            reason = f"the budget left {unfinished:,} of {len(self._shapes):,} unfinished"
            yield Gap(GapCode.OVER_BUDGET, "some shapes of crash point", reason)
        elif states := sum(point.left_out for point in self.points) - self._left_out_when_freed:
            reason = f"each shape was finished once, and at least {states:,} states were left out"
            yield Gap(GapCode.SAMPLED, "some repeated crash points", reason)

    def _fill_disk(self, main: Recording, run: Action, seconds: float, earlier_runs: int) -> int:
        """Fill the disk at each place, and then also free it again. Return how often it filled."""
        kinds, freed, errors = kinds_of(main), FreedSpace(), []
        places = {Filling(pages, seconds / 2): kinds[call] for pages, call in fill_points(main)}
        for filling, take, failed in self._run_with(list(places), "full disk", main, run, seconds):
            errors.append(failed.error)
            freed.add(filling, places[filling], take, failed)
        self.statistics.append(
            f"Filled the disk at {len(errors):,} of {counted(len(places), 'possible place')}."
        )
        self.gaps += [_NO_SHORT_WRITE] * (SHORT not in errors)
        if errors:
            self._free_space(freed, main, run, seconds, earlier_runs + len(errors))
        return len(errors)

    def _free_space(
        self, freed: FreedSpace, main: Recording, run: Action, seconds: float, earlier_runs: int
    ) -> None:
        """Crash one run of each group in *freed*, and more in proportion to the effort so far."""
        effort, possible = _FREED_EFFORT * max(self._budget / STATES, 1), freed.runs()
        budget = max(int(effort * self.states), _FREED_SHARE_MIN * len(freed.groups))
        budget = min(budget, self._budget)
        wanted = max(int(effort * earlier_runs), len(freed.groups))
        chosen = possible[: min(wanted, budget // _FREED_SHARE_MIN)]
        limit, first_point, has_promised, done = self.states + budget, len(self.points), False, 0
        while done < len(chosen) and self._timeouts < TIMEOUTS_MAX:
            self._progress(stage := f"freed space {done + 1:,} of {len(chosen):,}")
            left, waiting = limit - self.states, len(chosen) - done
            share = left // waiting
            most = max(share, (left - _FREED_SHARE_MIN * waiting) // 4)
            take, _ = self._crash_with(chosen[done], main, run, seconds, (most, share, stage))
            has_promised |= next_promise(take.events) is not None
            done += 1
        tried = f"{done:,} of {counted(len(possible), 'possible run')}"
        self.statistics += [f"Freed space again in {tried}."] * bool(possible)
        self._left_out_when_freed = states = sum(one.left_out for one in self.points[first_point:])
        if done < len(possible) or states:
            code = GapCode.OVER_BUDGET if len(chosen) < len(freed.groups) else GapCode.SAMPLED
            reason = f"{tried} had a turn, and left out at least {counted(states, 'state')}"
            self.gaps.append(Gap(code, "some crashes after space was freed", reason))
        self.gaps += [_NO_LATER_WORK] * (not has_promised)

    def _run_with(
        self, faults: Sequence[_Fault], noun: str, main: Recording, run: Action, seconds: float
    ) -> Iterator[tuple[_Fault, Take, Event]]:
        """Crash a run with each of *faults*. Yield those that failed a call, with the first one."""
        tried = 0
        for fault, share in self._share(faults, noun):
            take, failed = self._crash_with(fault, main, run, seconds, share)
            if failed:
                yield fault, take, failed
            tried += 1
        if tried < len(faults) and self._timeouts < TIMEOUTS_MAX:
            reason = f"only {tried:,} of {counted(len(faults), f'possible {noun}')} had a turn"
            self.gaps.append(Gap(GapCode.OVER_BUDGET, "some failing calls", reason))

    def _crash_with(
        self,
        fault: Injection | Filling,
        main: Recording,
        run: Action,
        seconds: float,
        share: tuple[int, int, str],
    ) -> tuple[Take, Event | None]:
        """Record and crash a run with *fault*. Return it, and its first call that failed."""
        record = record_with(self._recorder)
        take = record(run, main.start, self._checker.directory, seconds, injection=fault)
        self._note_unseen(take)
        failed = next((event for event in take.events if event.error), None)
        if failed and not take.unmodelled:
            context, is_freed = f"A {failed.name} fails with {failed.error}.", False
            if isinstance(fault, Filling):
                context = f"The disk fills up during a {failed.name}."
                if is_freed := fault.refusals > 0:
                    context += f" It has room again after {counted(fault.refusals, 'refusal')}."
            self.crash(Recording(main.start, take.events, context), *share, is_freed=is_freed)
        self._hung += take.exit.status is None
        self._timeouts += take.exit.status is None
        return take, failed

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
