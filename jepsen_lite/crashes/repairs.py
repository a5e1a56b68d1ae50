"""The places in a recording where a sync could be added, and those worth trying for a failure.

One line of a program may make many calls, so a sync is added at all places that look alike.
"""

from __future__ import annotations

import os
from collections.abc import Hashable, Iterator
from itertools import pairwise, product
from typing import Final, NamedTuple, TypeAlias

from jepsen_lite.crashes.causes import Cause, pattern_of
from jepsen_lite.crashes.recording import CHANGES, CREATIONS, PRINT, SYNCS, WRITES, Recording
from jepsen_lite.machine.disks.values import Call
from jepsen_lite.report.calls import call_text
from jepsen_lite.report.wording import count, file_name

_PLACES_MAX: Final = 3
"""How many syncs of files are tried for one cause, and how many of directories."""


class Place(NamedTuple):
    """A place for a sync of *inode*: after *call*, and before the event with the index *event*."""

    event: int
    inode: int
    call: Call
    directory: str | None
    """The path of *inode*, if it is a directory."""
    step: str | None
    """For a directory, the name of the change. For a file, that of the next event."""
    pattern: str = ""
    """The final path of the file that was written or named, without the parts that vary."""

    @property
    def kind(self) -> Hashable:
        """A value that is equal for places that look alike."""
        return self.directory is None, self.step, self.pattern


Repair: TypeAlias = tuple[Place, ...]


def places_in(recording: Recording) -> dict[int, Place]:
    """Return the places where a sync could be added, by the number of the call before them."""
    events = recording.events
    paths = {one.attributes.inode: os.fsdecode(one.path) for one in recording.start.walk()}
    steps = [index for index, one in enumerate(events) if one.name in CHANGES | SYNCS | {PRINT}]
    following = {index: events[later] for index, later in pairwise(steps)}
    found: list[tuple[Place, int]] = []
    for index, disk in recording.replay():
        if not index or (event := events[index - 1]).name not in CHANGES or event.error:
            continue
        assert disk.last_call is not None
        if event.name in WRITES:
            inode, after = event.args[0], following.get(index - 1)
            if not (after and after.name in WRITES and after.args[0] == inode):
                step = after.name if after else None
                found.append((Place(index, inode, disk.last_call, None, step), inode))
            continue
        parent, name = event.args[{"link": 1, "rename": 2}.get(event.name, 0) :][:2]
        subject = parent
        if event.name in CREATIONS | {"link", "rename"}:
            subject = disk.lookup(parent, name).inode
            paths[subject] = f"{paths[parent]}/{os.fsdecode(name)}".lstrip("/")
        found.append((Place(index, parent, disk.last_call, paths[parent], event.name), subject))
    # A temporary file is known by its final name, because its first one may be random.
    return {
        place.call.number: place._replace(pattern=pattern_of(paths.get(subject, "")))
        for place, subject in found
    }


def candidates(cause: Cause, places: dict[int, Place]) -> Iterator[Repair]:
    """Yield single syncs after lost calls, the latest first, and then combinations of them."""
    lost: dict[Hashable, Place] = {}
    for failed in cause.members:
        if failed.recording is cause.example.recording:
            for call in reversed(failed.rejection.losses.calls):
                if call.is_harmed and (place := _place_after(call, places)):
                    lost.setdefault(place.kind, place)
    files = [one for one in lost.values() if one.directory is None][:_PLACES_MAX]
    directories = [one for one in lost.values() if one.directory is not None][:_PLACES_MAX]
    yield from ((one,) for one in lost.values() if one in files or one in directories)
    yield from product(files, directories)
    yield from filter(None, (tuple(directories), tuple(files), (*files, *directories)))
    for file in {one.pattern: one for one in reversed(files)}.values():
        alike = (
            one for one in places.values() if one.directory is None and one.pattern == file.pattern
        )
        yield file, *{one.step: one for one in alike if one.step != file.step}.values()


def _place_after(call: Call, places: dict[int, Place]) -> Place | None:
    """Return the place after *call*, or after the series of writes that it is part of."""
    numbers = range(call.number, next(reversed(places), 0) + 1)
    return next((places[number] for number in numbers if number in places), None)


def syncs_of(repair: Repair, places: dict[int, Place]) -> dict[int, int]:
    """Return the `added_syncs` of a recording with *repair*."""
    kinds = {place.kind for place in repair}
    return {one.event: one.inode for one in places.values() if one.kind in kinds}


def describe(repair: Repair, syncs: int) -> str:
    """Return a sentence on *repair*, which adds a number of *syncs*."""
    steps = []
    for place in sorted(repair, key=lambda one: one.event):
        what = file_name(place.call.path)
        if place.directory is not None:
            what = f"the directory {file_name(place.directory) or 'under test'}"
        steps.append(f"{what} after call {place.call.number} ({call_text(place.call)})")
    others = syncs - len(repair)
    similar = f", and at {count(others, 'similar place')}" if others else ""
    return f"Sync {', and '.join(steps)}{similar}."
