"""The crash points of a recording, and the choice of states to check within a budget."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Hashable, Iterable, Iterator
from itertools import count, islice
from random import Random
from typing import Final, NamedTuple

from jepsen_lite.crashes.recording import CHANGES, PRINT, SYNCS, Recording, StillDisk
from jepsen_lite.crashes.untouched import NOTHING, Untouched, digest_of, set_aside
from jepsen_lite.machine.disks.model import Outcome, SnapshotEntry
from jepsen_lite.machine.disks.values import Call
from jepsen_lite.report.calls import call_text

_LONG_TURN: Final = 31
_ROUNDS_MAX: Final = 10
"""Duplicates do not count against the budget. This bounds the time spent on finding them."""


class Point(NamedTuple):
    """The moment before the event with the index *event*, or before a sync that was added there."""

    event: int
    is_added: bool = False


class State(NamedTuple):
    """One result of a crash."""

    point: Point
    rank: int
    """The index of *outcome* among those of the point."""
    outcome: Outcome
    before: StillDisk
    after: StillDisk
    acknowledged: bytes
    key: Hashable
    is_new: bool
    untouched: Untouched = NOTHING
    """The files of the state that *before* and *after* leave out."""


class Exploration:
    """Up to *budget* distinct states of *recording*, at all its crash points or *only* at some."""

    def __init__(
        self,
        recording: Recording,
        budget: int,
        *,
        every_call: bool = False,
        only: Collection[Point] | None = None,
    ) -> None:
        self.recording = recording
        self._touched, self._untouched = set_aside(recording)
        self._budget = budget
        points = sorted(_points(recording, every_call) if only is None else only)
        # The end comes first, and the other points are spread over the run.
        others = Random(0).sample(points[:-1], len(points[:-1]))
        self._order = points[-1:] + others[: 2 * budget]
        self.sizes = dict.fromkeys(points, 1)
        """How many outcomes each point has. Those far beyond the budget are not counted."""
        self.last_calls: dict[Point, Call | None] = {}
        counted = set(self._order)
        for point, disk, _ in visit(self._touched, self.sizes):
            self.last_calls[point] = disk.last_call
            if point in counted:
                self.sizes[point] = len(disk.outcomes(point.event))

    def states(self, seen: set[Hashable]) -> Iterator[State]:
        """Yield states until the budget is spent on new ones, and add their keys to *seen*."""
        candidates, limit = self._best_first(), len(seen) + self._budget
        for _ in range(_ROUNDS_MAX):
            ranks: dict[Point, list[int]] = {}
            for point, rank in islice(candidates, limit - len(seen)):
                ranks.setdefault(point, []).append(rank)
            for point, disk, acknowledged in visit(self._touched, ranks):
                outcomes, output = disk.outcomes(point.event), bytes(acknowledged)
                before = disk.copy()
                for rank in ranks[point]:
                    after = disk.after(outcomes[rank])
                    key = key_of(after.walk(), output, self._untouched)
                    is_new = key not in seen
                    seen.add(key)
                    yield State(
                        point,
                        rank,
                        outcomes[rank],
                        before,
                        after,
                        output,
                        key,
                        is_new,
                        self._untouched,
                    )

    def _best_first(self) -> Iterator[tuple[Point, int]]:
        """Yield the first outcome of each point, then the second, and so on.

        A long recording would spend its budget on first outcomes, and never tear a write. Every so
        often, one point therefore gets many of its turns at once.
        """
        queue = deque((point, 0) for point in self._order)
        for turn in count(1):
            if not queue:
                return
            point, start = queue.popleft()
            stop = min(start + (1 if turn % _LONG_TURN else _LONG_TURN), self.sizes[point])
            yield from ((point, rank) for rank in range(start, stop))
            if stop < self.sizes[point]:
                queue.append((point, stop))


def visit(
    recording: Recording, points: Collection[Point]
) -> Iterator[tuple[Point, StillDisk, bytearray]]:
    """Replay *recording*, and yield each of *points* with the disk and the output at that time."""
    output, last = bytearray(recording.acknowledged), max(points, default=Point(-1)).event
    for index, disk in islice(recording.replay(), last + 1):
        if index and (previous := recording.events[index - 1]).name == PRINT:
            output += previous.args[0]
        if index in recording.added_syncs:
            if (point := Point(index, is_added=True)) in points:
                yield point, disk, output
            disk.sync(recording.added_syncs[index])
        if (point := Point(index)) in points:
            yield point, disk, output


def rebuild(recording: Recording, point: Point, rank: int) -> tuple[StillDisk, bytes, str]:
    """Return the disk of a state, its acknowledgements, and a phrase on when it crashed."""
    _, disk, output = next(visit(recording, {point}))
    after, events = disk.after(disk.outcomes(point.event)[rank]), recording.events
    after.reset_counts()
    if point.event == len(events):
        return after, bytes(output), "after the program has exited"
    word = "after"
    if not point.event or events[point.event - 1].name != PRINT:
        word = "during" if events[point.event].name in SYNCS else "before"
        disk.apply(events[point.event])
    assert disk.last_call is not None
    return after, bytes(output), f"{word} call {disk.last_call.number}, {call_text(disk.last_call)}"


def key_of(
    entries: Iterable[SnapshotEntry], acknowledged: bytes, untouched: Untouched = NOTHING
) -> Hashable:
    """Return a small value that tells states apart. Times and inode numbers do not count."""
    return digest_of(entries) + untouched.digest, hash(acknowledged)


def _points(recording: Recording, every_call: bool) -> Iterator[Point]:
    events, stops = recording.events, SYNCS | CHANGES if every_call else SYNCS
    # Up to an injected error, a recording repeats the main one.
    first = next((index + 1 for index, event in enumerate(events) if event.error), 0)
    for index in range(first, len(events)):
        if events[index].name in stops or (index and events[index - 1].name == PRINT):
            yield Point(index)
    yield Point(len(events))
