"""Find the sync that a failure lacks, by adding it to the recording and crashing that again."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from functools import cache, partial
from typing import Final, NamedTuple

from jepsen_lite.crashes.causes import Cause, Symptoms, words_of
from jepsen_lite.crashes.checker import Checker
from jepsen_lite.crashes.exploration import Exploration
from jepsen_lite.crashes.options import Options
from jepsen_lite.crashes.recording import CHANGES, FULL, SHORT, Recording
from jepsen_lite.crashes.repairs import Place, Repair, candidates, describe, places_in, syncs_of
from jepsen_lite.crashes.states import Point, State, visit

BUDGET_MIN: Final = 50
"""All advice together gets as many checks as the search, but at least this many."""

_STATES_MAX: Final = 300
_KILLS_MAX: Final = 3

_CONFIRMED: Final = "On this recording, that removes the failure."
_CONFIRMED_HERE: Final = "That removes this failure, but some other states of its group still fail."
_NOTHING_LOST: Final = (
    "The disk lost nothing that it had received. Look for a buffer that is not flushed, "
    "for mmap without msync, or for a change in several steps."
)
_AFTER_AN_ERROR: Final = (
    "After a write or a sync has failed, do not acknowledge that data or rely on it, and remove a "
    "partial record before the next append. A second sync succeeds without writing the data."
)
_FULL_DISK: Final = (
    "A full disk can cause a short write, which leaves a part of the data in the file. Check the "
    "result and the count of each write. After a failure, remove the partial record before the "
    "next append, or stop writing. Keep the old data until the new data is complete."
)
_NO_SYNC: Final = (
    "None of the syncs that were tried removes this failure. If a write was torn or left zeros, "
    "replace the file by a rename, or make the recovery accept an incomplete write."
)
_ALSO_KILLED: Final = "The check also fails after `kill -9`"
_OUT_OF_BUDGET: Final = "The budget for advice ran out. Fix the other failures, or raise --states."


class _OutOfBudgetError(Exception):
    pass


class _Budget:
    """Counts the checks of all advice. The states in *known* have been checked, and are free."""

    def __init__(self, total: int, known: Iterable[Hashable]) -> None:
        self.total = self._left = total
        self._known = set(known)

    def spend(self) -> None:
        if self._left <= 0:
            raise _OutOfBudgetError
        self._left -= 1

    def pay_for(self, states: Iterable[State]) -> Iterator[State]:
        for state in states:
            if state.key not in self._known:
                self.spend()
                self._known.add(state.key)
            yield state


def advise(
    causes: Sequence[Cause], checker: Checker, options: Options, known: Iterable[Hashable]
) -> list[Cause]:
    """Set the advice of *causes*, and return them. Merge those that have the same remedy.

    *known* has the keys of the states that the search has checked.
    """
    repairs: dict[Cause, Repair] = {}
    places, budget = cache(places_in), _Budget(max(options.states, BUDGET_MIN), known)
    for number, cause in enumerate(causes, 1):
        options.progress(f"looking for a missing sync: failure {number} of {len(causes)}")
        recording = cause.example.recording
        repair: Repair = ()
        if any(event.error for event in recording.events):
            cause.advice = _after_errors(recording)
        elif not cause.symptoms.losses:
            cause.advice = _NOTHING_LOST
        else:
            earlier = [repairs[one] for one in repairs if one.example.recording is recording]
            trial = _Trial(cause, causes, places(recording), checker, budget)
            try:
                cause.advice, repair = trial.advise(earlier)
            except _OutOfBudgetError:
                cause.advice = _OUT_OF_BUDGET
        if repair:
            repairs[cause] = repair
    return _merge(causes, repairs)


def _merge(causes: Sequence[Cause], repairs: Mapping[Cause, Repair]) -> list[Cause]:
    """Join the causes with the same remedy. Put first those that need no power loss."""

    def covers(home: Cause, cause: Cause) -> bool:
        if cause in repairs:
            is_same_run = home.example.recording is cause.example.recording
            return is_same_run and repairs.get(home) == repairs[cause]
        if cause.advice == _OUT_OF_BUDGET or not home.symptoms.losses <= cause.symptoms.losses:
            return False
        if home.advice.startswith(_ALSO_KILLED):  # A change in one step cannot be torn either.
            return cause.advice.startswith((_ALSO_KILLED, _NO_SYNC))
        return home.advice == cause.advice

    homes: list[Cause] = []
    for cause in sorted(causes, key=lambda cause: not cause.advice.startswith(_ALSO_KILLED)):
        if home := next((one for one in homes if covers(one, cause)), None):
            home.members += cause.members
        else:
            homes.append(cause)
    return homes


def _after_errors(recording: Recording) -> str:
    """Return the advice for a run in which calls have failed."""
    is_full = any(event.error in {FULL, SHORT} for event in recording.events)
    return _FULL_DISK if is_full else _AFTER_AN_ERROR


class _Trial(NamedTuple):
    """Tries repairs for one of the *causes*."""

    cause: Cause
    causes: Sequence[Cause]
    places: dict[int, Place]
    checker: Checker
    budget: _Budget

    def advise(self, earlier: list[Repair]) -> tuple[str, Repair]:
        """Return the advice, and the repair if one removes the whole cause."""
        self.budget.spend()  # Replays take time too, even if they find no new state.
        if advice := _try_kills(self.cause, self.checker, self.budget):
            return advice, ()
        recording, state = self.cause.example[:2]
        failed = {one.state.point for one in self.cause.members if one.recording is recording}
        share = min(self.budget.total // 4, _STATES_MAX)
        # The example's own point gets at least as many states as it took to find.
        ample = _STATES_MAX + 2 * state.rank
        for repair in dict.fromkeys((*earlier, *candidates(self.cause, self.places))):
            if advice and len(repair) > 2 and repair[0].directory is None:
                continue  # One sync that helps says more than a long list of files.
            self.budget.spend()
            syncs = syncs_of(repair, self.places)
            recurs = partial(self._recurs, replace(recording, added_syncs=syncs))
            added = [Point(index, is_added=True) for index in syncs]
            nearest = set([point for point in added if point.event <= state.point.event][-2:])
            rest = {*failed, *added} - nearest - {state.point}
            rounds = ({state.point}, ample), (nearest, ample), (rest, share)
            if not any(recurs(self._is_related, *one) for one in rounds):
                return f"{describe(repair, len(syncs))} {_CONFIRMED}", repair
            if len(repair) == 1 and not any(recurs(self._is_same, *one) for one in rounds[:2]):
                advice = advice or f"{describe(repair, len(syncs))} {_CONFIRMED_HERE}"
        return advice or _NO_SYNC, ()

    def _is_related(self, found: Symptoms) -> bool:
        """Return whether a failure is of this cause, or of none that is reported separately."""
        ours = self.cause.symptoms
        others = [one.symptoms for one in self.causes if one is not self.cause]
        if found.words == ours.words and found.losses & ours.losses:
            others = [one for one in others if one.explain(found) and not ours.explain(found)]
        return all(one.words != found.words for one in others)

    def _is_same(self, found: Symptoms) -> bool:
        """Return whether a failure has the example's message, and has lost no further name."""
        ours = self.cause.symptoms
        return found.words == ours.words and "name" not in dict(found.losses - ours.losses)

    def _recurs(
        self,
        repaired: Recording,
        counts: Callable[[Symptoms], bool],
        points: set[Point],
        budget: int,
    ) -> bool:
        """Return whether a failure that *counts* remains at one of *points*."""
        states = Exploration(repaired, budget, only=points).states(set())
        with closing(self.checker.check_all(self.budget.pay_for(states))) as results:
            failures = (Symptoms.of(one.rejection) for one in results if one.rejection)
            return any(map(counts, failures))


def _try_kills(cause: Cause, checker: Checker, budget: _Budget) -> str | None:
    """Return a sentence if the check also fails when the program just stops before a lost call."""
    recording, state, rejection = cause.example[:3]
    lost = [call.number - call.count + 1 for call in rejection.losses.calls if call.is_harmed]
    del lost[_KILLS_MAX:]
    events = recording.events[: state.point.event]
    points = {Point(index) for index, event in enumerate(events) if event.name in CHANGES}
    for _, disk, output in visit(recording, points):
        number = disk.last_call.number + 1 if disk.last_call else 1
        if number not in lost:
            continue
        budget.spend()
        ended = checker.check_alone(disk.walk(), bytes(output))
        if ended.status != 0 and words_of(ended) == cause.symptoms.words:
            return (
                f"{_ALSO_KILLED} before call {number}, so a sync is not "
                "enough. Make the change in one step, such as a rename, or let recovery finish it."
            )
    return None
