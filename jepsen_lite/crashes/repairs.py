"""The places in a recording where a sync could be added, and those worth trying for a failure.

One line of a program may make many calls, so a sync is added at all places that look alike.
"""

from __future__ import annotations

import os
from collections.abc import Hashable, Iterator
from itertools import pairwise, product
from typing import Final, NamedTuple, TypeAlias

from msgspec.structs import replace

from jepsen_lite.crashes.causes import Cause, pattern_of
from jepsen_lite.crashes.recording import (
    BEGIN_SYNC,
    CHANGES,
    CREATIONS,
    PRINT,
    SYNCS,
    WRITES,
    Recording,
)
from jepsen_lite.machine.disks.values import Call
from jepsen_lite.report.calls import call_text
from jepsen_lite.report.wording import file_name
from jepsen_lite.support.values import counted

_PLACES_MAX: Final = 3
"""How many syncs of files are tried for one cause, and how many of directories."""


class Sync(NamedTuple):
    """A sync that the program made itself."""

    call: Call
    points: range
    """The crash points at which it was unfinished, although the program had gone on."""
    was_held: bool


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
    sync: Sync | None = None
    """The next sync of *inode*. A repair keeps it only if the program should have waited for it."""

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
    calls: dict[int, Call] = {}
    for index, disk in recording.replay():
        if index and events[index - 1].name in SYNCS and disk.last_call:
            calls[index - 1] = replace(disk.last_call, detail="")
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
    syncs = _next_syncs(recording, calls, {place.event: place.inode for place, _ in found})
    # A temporary file is known by its final name, because its first one may be random.
    return {
        place.call.number: place._replace(
            pattern=pattern_of(paths.get(subject, "")), sync=syncs[place.event]
        )
        for place, subject in found
    }


def _next_syncs(
    recording: Recording, calls: dict[int, Call], inodes: dict[int, int]
) -> dict[int, Sync | None]:
    """Return the next sync of each of *inodes*. They and the syncs' *calls* are keyed by event."""
    events = recording.events
    ends: dict[int, int] = {}
    upcoming: dict[int | None, Sync] = {}
    found: dict[int, Sync | None] = {len(events): None}
    nearest: Sync | None = None
    changed: set[int] = set()
    for index, event in reversed(list(enumerate(events))):
        if event.name in SYNCS and "ticket" in event.options:
            ends[event.options["ticket"]] = index
        elif event.name in SYNCS or event.name == BEGIN_SYNC:
            start, end = index, ends[event.options["ticket"]] if event.name == BEGIN_SYNC else index
            while start and events[start - 1].name == PRINT:  # A reply can even beat its sync.
                start -= 1
            if not event.args:  # It syncs the whole disk.
                upcoming.clear()
            nearest = Sync(calls[end], range(start + 1, end + 1), was_held=index < end)
            upcoming[next(iter(event.args), None)] = nearest
            changed.clear()
        if index in inodes:
            sync = upcoming.get(inodes[index]) or upcoming.get(None)
            if sync and sync is nearest and inodes[index] not in changed:
                # The sync is meant for this change, so any call in between has overtaken it.
                sync = sync._replace(points=range(index + 1, sync.points.stop))
            found[index] = sync
            changed.add(inodes[index])
    return found


def candidates(cause: Cause, places: dict[int, Place]) -> Iterator[Repair]:
    """Yield waits for syncs, then single syncs after lost calls, and then combinations of them."""
    lost: dict[Hashable, Place] = {}
    unawaited: dict[str, Place] = {}
    for failed in cause.members:
        if failed.recording is cause.example.recording:
            for call in reversed(failed.rejection.losses.calls):
                if call.is_harmed and (place := _place_after(call, places)):
                    if place.sync and failed.state.point.event not in place.sync.points:
                        place = place._replace(sync=None)
                    lost.setdefault(place.kind, place)
                    if place.sync and place.sync.was_held and place.directory is None:
                        unawaited.setdefault(place.pattern, place)
    # With several threads, it is chance which call follows a write.
    yield from (_after_all_writes(file, places) for file in list(unawaited.values())[:_PLACES_MAX])
    files = [one for one in lost.values() if one.directory is None][:_PLACES_MAX]
    directories = [one for one in lost.values() if one.directory is not None][:_PLACES_MAX]
    yield from ((one,) for one in lost.values() if one in files or one in directories)
    yield from product(files, directories)
    yield from filter(None, (tuple(directories), tuple(files), (*files, *directories)))
    for file in {one.pattern: one for one in reversed(files)}.values():
        yield _after_all_writes(file, places)


def _after_all_writes(file: Place, places: dict[int, Place]) -> Repair:
    """Return *file*, and a place of each other kind that follows a write to a similar file."""
    others = {
        place.step: place._replace(sync=file.sync)
        for place in places.values()
        if place.directory is None and place.pattern == file.pattern and place.step != file.step
    }
    return file, *others.values()


def _place_after(call: Call, places: dict[int, Place]) -> Place | None:
    """Return the place after *call*, or after the series of writes that it is part of."""
    numbers = range(call.number, next(reversed(places), 0) + 1)
    return next((places[number] for number in numbers if number in places), None)


def syncs_of(repair: Repair, places: dict[int, Place]) -> dict[int, int]:
    """Return the `added_syncs` of a recording with *repair*."""
    kinds = {place.kind for place in repair}
    return {one.event: one.inode for one in places.values() if one.kind in kinds}


def describe(repair: Repair, syncs: int) -> str:
    """Return the advice for *repair*, which adds a number of *syncs*."""
    steps, waits = [], []
    for place in sorted(repair, key=lambda place: place.event):
        if place.sync:
            waits.append(f"call {place.sync.call.number} ({call_text(place.sync.call)})")
            continue
        what = file_name(place.call.path)
        if place.directory is not None:
            what = f"the directory {file_name(place.directory) or 'under test'}"
        steps.append(f"{what} after call {place.call.number} ({call_text(place.call)})")
    others = syncs - len(steps) - len(set(waits))
    similar = f", and at {counted(others, 'similar place')}" if others else ""
    sentences = [f"Sync {', and '.join(steps)}"] if steps else []
    if waits:
        sentences.append(
            "The program goes on before its sync has finished. Before you acknowledge that work "
            f"or build on it, wait for the sync at {' and '.join(dict.fromkeys(waits))}"
        )
    return f"{'. '.join(sentences)}{similar}."
