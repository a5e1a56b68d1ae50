"""Choose the runs in which a full disk gets room again, and their most revealing crash points."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Sequence
from itertools import chain, zip_longest
from random import Random

from jepsen_lite.crashes.recorder import Filling, Take
from jepsen_lite.crashes.recording import FULL, PRINT, Event
from jepsen_lite.crashes.shapes import Kind
from jepsen_lite.crashes.states import Point


class FreedSpace:
    """Derives those runs from the ones in which the disk stayed full."""

    def __init__(self) -> None:
        self.groups: defaultdict[Hashable, list[Filling]] = defaultdict(list)
        """The runs in which the same kind of call fails in the same way."""

    def add(self, filling: Filling, kind: Kind, take: Take, failed: Event) -> None:
        """Note a *take* in which *filling* hit a call of this *kind*, which *failed*."""
        for refusals in take.turning_points:
            is_single_error = refusals == 1 and (failed.name, failed.error) == ("write", FULL)
            if not is_single_error:  # That has been injected already.
                self.groups[kind, failed.error, refusals].append(
                    filling._replace(refusals=refusals)
                )

    def runs(self) -> list[Filling]:
        """Return the earliest run of each group, which has the most work left, then the others."""
        orders = [
            [first, *Random(seed).sample(rest, len(rest))]
            for seed, (first, *rest) in enumerate(map(sorted, self.groups.values()))
        ]
        return list(filter(None, chain.from_iterable(zip_longest(*orders))))


def next_promise(events: Sequence[Event]) -> Point | None:
    """Return the point after the first line that follows new work after the last error.

    A buried record shows there, even if a compaction repairs the files before the end.
    """
    point, has_worked = None, False
    for index, event in enumerate(events):
        if event.error:
            point, has_worked = None, False
        elif event.name == "write":
            has_worked = True
        elif event.name == PRINT and has_worked:
            point = point or Point(index + 1)
    return point
