"""Decide which trials a sweep has, in which order, and what it means if some are missing."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.messages.keys import Party
from jepsen_lite.nemeses.messages.parts import ENTRY, FOLLOWER, LEADER, ends_of
from jepsen_lite.nemeses.messages.points import Sighting
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, VICTIMS, Action, Aim, Point
from jepsen_lite.outcome.gaps import Gap, GapCode

BRIEF_SECONDS: Final = 0.15
"""Other requests can overtake a message in this time, and few timeouts expire."""

HEAD_START: Final = 12
BRIEF_PER_SLOW: Final = 3
"""How many brief trials come before the first slow one, and between two slow ones."""


@dataclass
class Agenda:
    """The trials at the points in *sightings*. A hold or a kill lasts for *seconds*."""

    sightings: Mapping[Point, Sighting]
    seconds: float
    done: set[Aim] = field(default_factory=set)
    missed: set[Point] = field(default_factory=set)
    """The points that a trial has waited for in vain."""

    def aims(self) -> list[Aim]:
        """Return all trials, starting with those that find the most in the least time.

        Brief ones have a head start, and slow ones take the links between nodes in turn. The slow
        ones at the clients' messages follow, because ordinary faults hit those most easily. Last
        are the trials at doubtful points, and those that resemble an earlier one.
        """
        brief: dict[Aim, int] = {}
        slow: dict[Aim, int] = {}
        spare: dict[Aim, int] = {}
        seen, turns = set(), Counter[object]()
        for point in sorted(self.sightings, key=self._dullness):
            for number, aim in enumerate(self._aims_at(point)):
                if self.sightings[point].is_doubtful or self._essence(aim) in seen:
                    spare[aim] = number
                    continue
                if aim.seconds > BRIEF_SECONDS:
                    slow[aim] = turns[aim.action, point.key.link]
                    turns[aim.action, point.key.link] += 1
                else:
                    brief[aim] = number
                seen.add(self._essence(aim))
        places = {aim: at for at, aim in enumerate(_ranked(brief))}
        inner_first = sorted(_ranked(slow), key=lambda aim: _is_outside(aim.point))
        places |= {aim: HEAD_START + BRIEF_PER_SLOW * at for at, aim in enumerate(inner_first)}
        return _ranked(places) + _ranked(spare)

    def gaps(self) -> Iterator[Gap]:
        """Yield what the trials so far have left out."""
        aims = self.aims()
        covered = set(map(self._essence, self.done))
        left = [aim for aim in aims if aim not in self.done]
        new = [aim for aim in left if self._essence(aim) not in covered]
        due = [aim for aim in new if not self.sightings[aim.point].is_doubtful]
        if lost := [aim.point for aim in due if aim.point in self.missed]:
            reason = (
                f"in {len(lost)} of {len(aims)} trials the message did not come again, such as "
                f"{lost[0].key.label} on {lost[0].key.link} during {lost[0].operation}"
            )
            remedy = "run it again, or add --faults all to hit such messages at random"
            yield Gap(GapCode.NOT_REACHED, EVERY_MESSAGE, reason, remedy)
        if late := len(due) - len(lost):
            reason = f"there was no time for {late} of {len(aims)} trials"
            yield Gap(GapCode.OVER_BUDGET, EVERY_MESSAGE, reason, "raise --time-limit")
        if spare := len(left) - len(due):
            reason = (
                f"{spare} of {len(aims)} trials were left out whose message was seldom seen, "
                "or resembles one that was tested"
            )
            has_time_run_out = any(aim.point not in self.missed for aim in left)
            remedy = "raise --time-limit" if has_time_run_out else "try other seeds"
            yield Gap(GapCode.SAMPLED, EVERY_MESSAGE, reason, remedy)

    def _aims_at(self, point: Point) -> Iterator[Aim]:
        yield Aim(point, Action.RESET, 0.0, is_alone=True)
        yield Aim(point, Action.DELAY, BRIEF_SECONDS)
        yield Aim(point, Action.RESET, BRIEF_SECONDS)
        yield Aim(point, Action.HOLD, self.seconds)
        for action, party in VICTIMS.items():
            if party.of(point.key.link) != CLIENTS:
                yield Aim(point, action, self.seconds)

    def _essence(self, aim: Aim) -> Hashable:
        """Return a value that is equal for trials that probably test the same code."""
        point = aim.point
        # The leader does much the same, whichever node the client has called.
        is_named = point.entry in {LEADER, FOLLOWER}
        key = point.key.renamed({ENTRY: point.entry if is_named else f"{ENTRY} {point.entry}"})
        is_write = self.sightings[point].trace.is_write
        context = is_write if aim.is_alone or aim.action is Action.DELAY else None
        is_later = point.is_later and FOLLOWER not in ends_of(key)  # Followers are all alike.
        message = key.link, key.label, key.nth, key.after is None, key.largest is None, is_later
        return aim.action, aim.is_alone, message, context

    def _dullness(self, point: Point) -> tuple[bool, bool, bool, int]:
        """Prefer the messages between nodes, in writes, near the response, where they commit."""
        sighting = self.sightings[point]
        distance = abs(len(sighting.trace.keys) - sighting.trace.late - 1 - sighting.at)
        is_spare = sighting.is_doubtful or (point.is_later and FOLLOWER in ends_of(point.key))
        return is_spare, _is_outside(point), not sighting.trace.is_write, distance


def _is_outside(point: Point) -> bool:
    return any(party.of(point.key.link) == CLIENTS for party in Party)


def _ranked(ranks: Mapping[Aim, int]) -> list[Aim]:
    return sorted(ranks, key=ranks.__getitem__)
