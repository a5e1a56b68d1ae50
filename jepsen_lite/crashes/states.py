"""The crash points of a recording, and the states that a crash leaves."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from typing import NamedTuple

from jepsen_lite.crashes.recording import CHANGES, PRINT, SYNCS, Recording, StillDisk
from jepsen_lite.crashes.untouched import NOTHING, Untouched, digest_of
from jepsen_lite.machine.disks.model import Outcome, SnapshotEntry
from jepsen_lite.report.calls import call_text


class Point(NamedTuple):
    """The moment before the event with the index *event*, or before a sync that was added there."""

    event: int
    is_added: bool = False


class Key(NamedTuple):
    """Hashes that tell states apart. Inode numbers do not count."""

    files: int
    output: int
    revisions: int


class State(NamedTuple):
    """One result of a crash."""

    point: Point
    rank: int
    """The index of *outcome* among those of the point."""
    outcome: Outcome
    before: StillDisk
    after: StillDisk
    acknowledged: bytes
    key: Key
    is_new: bool
    untouched: Untouched = NOTHING
    """The files of the state that *before* and *after* leave out."""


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
) -> Key:
    """Return the key of the state with the files *entries* and *untouched*."""
    entries = list(entries)
    revised = ((one.path, one.attributes.revision) for one in entries if one.attributes.revision)
    return Key(digest_of(entries) + untouched.digest, hash(acknowledged), hash(tuple(revised)))


def points_of(recording: Recording, every_call: bool) -> Iterator[Point]:
    """Yield the points before each sync or *every_call*, after each output, and at the end."""
    events, stops = recording.events, SYNCS | CHANGES if every_call else SYNCS
    # Up to an injected error, a recording repeats the main one.
    first = next((index + 1 for index, event in enumerate(events) if event.error), 0)
    for index in range(first, len(events)):
        if events[index].name in stops or (index and events[index - 1].name == PRINT):
            yield Point(index)
    yield Point(len(events))
