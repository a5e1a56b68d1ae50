"""Decide which trial of a sweep comes next, and keep track of what has been covered."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from hashlib import sha256
from random import Random
from typing import Final

from jepsen_lite.nemeses.messages.lines import line_of
from jepsen_lite.nemeses.messages.parts import FOLLOWER, ends_of
from jepsen_lite.nemeses.messages.points import Sighting
from jepsen_lite.nemeses.messages.record import VICTIMS, Action, Aim, Coverage, Point
from jepsen_lite.nemeses.messages.requirements import short_trials_at, trials_at
from jepsen_lite.plan import SweepShare

MISSES_MAX: Final = 2
"""A point is given up once this many trials in a row have waited for it in vain."""


@dataclass
class Agenda:
    """The trials at the points in *sightings*. A hold or a kill lasts for *seconds*."""

    sightings: Mapping[Point, Sighting]
    seconds: float
    share: SweepShare | None = None
    is_short: bool = False
    done: set[Aim] = field(default_factory=set)
    misses: Counter[Point] = field(default_factory=Counter)
    _claims: dict[str, bool] = field(default_factory=dict)
    """Whether this run got each trial that it has tried to claim."""
    _aims: dict[Aim, str] = field(default_factory=dict)
    _points: int = 0

    def aims(self) -> Mapping[Aim, str]:
        """Return every trial with its requirement. Those at the most promising points are first."""
        if self._points != len(self.sightings):
            self._points = len(self.sightings)
            trials = short_trials_at if self.is_short else trials_at
            self._aims = {
                aim: name
                for point in sorted(self.sightings, key=self._rank)
                for aim, name in trials(point, self.sightings[point], self.seconds)
                if not (self.share and self.share.only_brief and _is_slow(aim))
            }
        return self._aims

    def pending(self) -> list[Aim]:
        """Return a trial for each requirement that this run can still meet, in order.

        Brief trials come first and take the messages in turn. Slow ones take the links in turn. A
        message that did not come is tried again at the end, when the system may have changed.
        """
        turns, ranks = Counter[object](), {}
        for name, aims in self._requirements().items():
            aim = min(aims, key=lambda one: self.misses[one.point])
            misses, is_slow = self.misses[aim.point], _is_slow(aim)
            group = (aim.action, aim.point.key.link) if is_slow else aim.point
            turns[group] += 1
            if self.done.isdisjoint(aims) and misses < MISSES_MAX and self._claims.get(name, True):
                ranks[aim] = misses, is_slow, self.sightings[aim.point].is_edge, turns[group]
        return sorted(ranks, key=ranks.__getitem__)

    def next_required(self) -> Aim | None:
        """Claim and return the first `pending` trial that no other run has claimed."""
        return next((aim for aim in self.pending() if self._claim(self.aims()[aim])), None)

    def next_of_all(self) -> Aim | None:
        """Return a `pending` trial, or else any other that has not been attempted."""
        others = (aim for aim in self.aims() if aim not in self.done and not self.misses[aim.point])
        return self.next_required() or next(others, None)

    def sample(self, rng: Random) -> Iterator[Aim]:
        """Yield the trials in a random order, beginning with those unlike any required one."""
        aims, required = self.aims(), self._requirements()
        shuffled = rng.sample(list(aims), len(aims))
        for aim in sorted(shuffled, key=lambda one: (one in self.done, aims[one] in required)):
            # A run without any fault would be void.
            if not self.misses[aim.point] and (self._claim(line_of(aim)) or not self.done):
                yield aim

    def note(self, aim: Aim, *, has_hit: bool) -> None:
        """Record whether the message of *aim* came."""
        if has_hit:
            self.done.add(aim)
        self.misses[aim.point] = 0 if has_hit else self.misses[aim.point] + 1

    def coverage(self) -> Coverage:
        """Return what was required, and what has been done so far."""
        aims, required = self.aims(), self._requirements()
        chosen = {max(some, key=self.done.__contains__) for some in required.values()}
        met = {name for name, some in required.items() if not self.done.isdisjoint(some)}
        missed = {
            name
            for name, some in required.items()
            if name not in met and all(self.misses[one.point] for one in some)
        }
        return Coverage(
            required=frozenset(required),
            optional=frozenset(line_of(aim) for aim in aims if aim not in chosen),
            done=frozenset({*met, *map(line_of, self.done)}),
            missed=frozenset(missed),
        )

    def _requirements(self) -> dict[str, list[Aim]]:
        """Return the trials that can meet each requirement."""
        found: dict[str, list[Aim]] = {}
        for aim, name in self.aims().items():
            if name and not self.sightings[aim.point].is_doubtful:
                found.setdefault(name, []).append(aim)
        return found

    def _claim(self, name: str) -> bool:
        if self.share and name not in self._claims:
            self.share.claims.mkdir(parents=True, exist_ok=True)
            try:
                (self.share.claims / sha256(name.encode()).hexdigest()).touch(exist_ok=False)
            except FileExistsError:
                self._claims[name] = False
        return self._claims.setdefault(name, True)

    def _rank(self, point: Point) -> tuple[bool, bool, bool, bool, int]:
        """Prefer clear messages of writes near the response, where they commit."""
        sighting = self.sightings[point]
        distance = abs(len(sighting.trace.keys) - sighting.trace.late - 1 - sighting.at)
        looks_idle = point.key.after is not None
        is_unsteady = looks_idle and sighting.count < sighting.total
        is_spare = point.is_later and FOLLOWER in ends_of(point.key)
        return not sighting.trace.is_write, looks_idle, is_unsteady, is_spare, distance


def _is_slow(aim: Aim) -> bool:
    return aim.action is Action.HOLD or aim.action in VICTIMS
