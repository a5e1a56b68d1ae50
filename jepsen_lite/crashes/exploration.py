"""Choose the states to check within a budget: one whole point of each shape, and then repeats."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Generator, Hashable, Iterator, Sequence
from itertools import chain, islice, zip_longest
from random import Random
from typing import Final

from jepsen_lite.crashes.recording import Recording
from jepsen_lite.crashes.shapes import group_by_shape
from jepsen_lite.crashes.states import Point, State, key_of, points_of, visit
from jepsen_lite.crashes.untouched import set_aside
from jepsen_lite.machine.disks.model import Outcome
from jepsen_lite.machine.disks.values import Call

_TURN_MAX: Final = 32
"""After this many outcomes, a point waits for the others, so that a huge one cannot starve them."""
_TURNS_MIN: Final = 8
"""A small budget has shorter turns, so that it reaches this many points."""
_ROUNDS_MAX: Final = 12
"""Duplicates do not count against the budget. This bounds the time spent on finding them."""
_FIRST_BATCH: Final = 64
_CROWDED_POINTS: Final = 3
"""How many points of a shape are tried if one has so many files that they need representatives."""


class Exploration:
    """Up to *budget* distinct states of *recording*, at all its crash points or *only* at some.

    The *urgent* points come first, and no other point stands in for them.
    """

    def __init__(
        self,
        recording: Recording,
        budget: int,
        *,
        every_call: bool = False,
        only: Collection[Point] | None = None,
        urgent: Collection[Point] = (),
    ) -> None:
        self._recording, self._untouched = set_aside(recording)
        self._budget = budget
        self.groups: dict[Hashable, list[Point]] = {object(): [point] for point in urgent}
        """The points of each shape. With *only*, each point is a group of its own."""
        if only is None:
            events = {
                point.event for point in points_of(recording, every_call) if point not in urgent
            }
            for shape, members in group_by_shape(self._recording, events).items():
                self.groups[shape] = _spread([Point(event) for event in members])
        else:
            self.groups = {point: [point] for point in _spread(sorted(only))}
        self.sizes = dict.fromkeys(sorted(chain(*self.groups.values())), 1)
        """How many outcomes each point has. They are counted only when its turn comes near."""
        self._extras: dict[Point, list[Outcome]] = {}
        ends = {point for points in self.groups.values() for point in points[:2]}
        disks = visit(self._recording, ends if only is None else ())
        self.crowded = {point for point, disk, _ in disks if disk.represented()}
        """The first and last points of shapes at which a few files stand for many."""

    def needed(self, point: Point) -> int:
        """Return how many outcomes of *point* must be tried to finish its shape."""
        return self.sizes[point] - len(self._extras.get(point, ()))

    def last_calls(self) -> dict[Point, Call | None]:
        """Return the call before each point."""
        return {point: disk.last_call for point, disk, _ in visit(self._recording, self.sizes)}

    def states(
        self, seen: set[Hashable], finished: Collection[Hashable] = (), repeats: int | None = None
    ) -> Iterator[State]:
        """Yield states until the budget is spent on new ones, and add their keys to *seen*.

        *finished* has the shapes that another recording has covered. At most *repeats* states go to
        points whose shape is covered.
        """
        limit, end = len(seen) + self._budget, max(self.sizes, default=None)
        # The end comes first, because all the work and all the promises precede it.
        groups = sorted(self.groups.items(), key=lambda group: group[1][0] != end)
        groups = [
            (shape, points if self.crowded.isdisjoint(points) else points[:_CROWDED_POINTS])
            for shape, points in groups
        ]
        firsts = [points[0] for shape, points in groups if shape not in finished]
        rests = [points if shape in finished else points[1:] for shape, points in groups]
        if (yield from self._states_at(self._in_turns(firsts, self._budget), seen, limit)):
            limit = min(limit, len(seen) + (repeats or self._budget))
            yield from self._states_at(self._extra_ranks(), seen, limit)
            others = filter(None, chain.from_iterable(zip_longest(*rests)))
            turns = self._in_turns(list(islice(others, 4 * self._budget)), limit - len(seen))
            yield from self._states_at(turns, seen, limit)

    def _states_at(
        self, candidates: Iterator[tuple[Point, int]], seen: set[Hashable], limit: int
    ) -> Generator[State, None, bool]:
        """Yield states until *seen* has *limit* keys. Return whether none was left out."""
        for number in range(_ROUNDS_MAX):
            ranks: dict[Point, list[int]] = {}
            for point, rank in islice(candidates, max(limit - len(seen), 2**number)):
                ranks.setdefault(point, []).append(rank)
            if not ranks:
                return True
            for point, disk, acknowledged in visit(self._recording, ranks):
                outcomes, output = disk.outcomes(point.event), bytes(acknowledged)
                before = disk.copy()
                for rank in ranks[point]:
                    after = disk.after(outcome := outcomes[rank])
                    key = key_of(after.walk(), output, self._untouched)
                    if (is_new := key not in seen) and len(seen) >= limit:
                        return False
                    seen.add(key)
                    yield State(
                        point, rank, outcome, before, after, output, key, is_new, self._untouched
                    )
        return False

    def _extra_ranks(self) -> Iterator[tuple[Point, int]]:
        """Yield each extra outcome once, at the last of the counted points that have it."""
        latest = {
            outcome: (point, rank)
            for point, extras in sorted(self._extras.items())
            for rank, outcome in enumerate(extras, self.needed(point))
        }
        return iter(latest.values())

    def _in_turns(self, points: Sequence[Point], budget: int) -> Iterator[tuple[Point, int]]:
        """Yield the ranks of some outcomes of each point, then of some more, and so on."""
        turn = min(max(budget // _TURNS_MIN, 1), _TURN_MAX)
        # If the budget allows it, each point first gets the outcome that loses everything.
        first_turn = 1 if 2 * len(points) <= budget else turn
        queue = deque((point, 0) for point in points)
        counted: set[Point] = set()
        while queue:
            point, start = queue.popleft()
            if point not in counted:  # Each batch takes a replay, so the batches grow.
                batch = set(points[len(counted) : _FIRST_BATCH + 4 * len(counted)])
                self._count_outcomes(batch)
                counted |= batch
            stop = min(start + turn if start else first_turn, self.needed(point))
            yield from ((point, rank) for rank in range(start, stop))
            if stop < self.needed(point):
                queue.append((point, stop))

    def _count_outcomes(self, points: Collection[Point]) -> None:
        for point, disk, _ in visit(self._recording, points):
            self.sizes[point] = len(disk.outcomes(point.event))
            self._extras[point] = disk.extra_outcomes()


def _spread(points: list[Point]) -> list[Point]:
    """Return the last of *points*, which has the most to lose, the first, and the rest shuffled."""
    middle = points[1:-1]
    return points[-1:] + points[:-1][:1] + Random(0).sample(middle, len(middle))
