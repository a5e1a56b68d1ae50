"""Group the crash points of a recording by the shape of their unsynced calls.

A thousand commits leave the same kinds of call unsynced, so their crashes differ little. The one
compaction among them has shapes of its own. A shape ignores data, offsets and made-up names, and
counts only none, one and several.
"""

from __future__ import annotations

import os
from collections import Counter, defaultdict
from collections.abc import Collection
from itertools import islice, pairwise
from typing import Final, NamedTuple

from jepsen_lite.crashes.name_families import families_by_use, families_of
from jepsen_lite.crashes.recording import (
    CHANGES,
    NAMINGS,
    PRINT,
    SYNCS,
    Event,
    Recording,
    StillDisk,
)

_SEVERAL: Final = 2
_STEPS: Final = CHANGES | SYNCS


class Kind(NamedTuple):
    """The common properties of similar calls."""

    name: str
    families: tuple[str, ...]


class Unsynced(NamedTuple):
    """A call that a power loss can undo."""

    kind: Kind
    pages: int
    """How many pages of its file are unsynced."""
    is_latest: bool
    """Whether it is the latest of its kind."""
    is_acknowledged: bool
    """Whether a line was printed after it."""
    is_old: bool
    """Whether it has outlasted a sync."""


class Shape(NamedTuple):
    """The common properties of similar crash points."""

    unsynced: frozenset[Unsynced]
    order: tuple[Kind, ...]
    """The order of the unsynced changes to names."""
    work: frozenset[Kind]
    """The calls that have just been acknowledged, or else the one that is interrupted."""
    error: tuple[Kind, str] | None
    """The last call that was made to fail, and its error."""


class _Made(NamedTuple):
    event: int
    position: int
    """Its position in the disk's journal."""
    inode: int


def group_by_shape(recording: Recording, points: Collection[int]) -> dict[Shape, list[int]]:
    """Group the *points*, which are indexes of events. Shapes with a rare call come first."""
    groups: defaultdict[Shape, list[int]] = defaultdict(list)
    events, kinds, tracker = recording.events, kinds_of(recording), _Tracker()
    for index, disk in recording.replay():
        if index and events[index - 1].name in SYNCS:
            tracker.forget_synced(disk)
        if index in points:
            groups[tracker.shape(index, kinds.get(index), disk)].append(index)
        if index < len(events):
            tracker.add(index, events[index], kinds.get(index), disk)
    uses: Counter[Unsynced] = Counter()
    for shape, members in groups.items():
        uses.update(dict.fromkeys(shape.unsynced, len(members)))

    def commonness(shape: Shape) -> tuple[int, int]:
        members = len(groups[shape])
        return min((uses[call] for call in shape.unsynced), default=members), members

    return {shape: groups[shape] for shape in sorted(groups, key=commonness)}


class _Tracker:
    """Follows a replay. It looks only at the latest calls of a kind, so a backlog costs no time."""

    def __init__(self) -> None:
        self._calls: defaultdict[Kind, list[_Made]] = defaultdict(list)
        self._work: set[Kind] = set()
        self._acknowledged: frozenset[Kind] = frozenset()
        self._error: tuple[Kind, str] | None = None
        self._last_print = self._last_sync = -1

    def add(self, index: int, event: Event, kind: Kind | None, disk: StillDisk) -> None:
        """Note an *event* that is about to be applied to *disk*."""
        if event.name == PRINT:
            self._last_print, self._acknowledged, self._work = index, frozenset(self._work), set()
        if kind is None:
            return
        self._work.add(kind)
        if event.error:
            self._error = kind, event.error
        elif event.name in SYNCS:
            self._last_sync = index
        else:
            inode = event.args[0] if event.name == "write" else 0
            self._calls[kind].append(_Made(index, disk.position, inode))

    def forget_synced(self, disk: StillDisk) -> None:
        """Drop durable calls, until the latest ones of each kind are unsynced."""
        for kind, calls in list(self._calls.items()):
            latest: list[_Made] = []
            while calls and len(latest) < _SEVERAL:
                call = calls.pop()
                if disk.unsynced_pages(call.inode) or disk.is_pending(call.position):
                    latest.insert(0, call)
            calls.extend(latest)
            if not calls:
                del self._calls[kind]

    def shape(self, index: int, upcoming: Kind | None, disk: StillDisk) -> Shape:
        """Return the shape of the point before the event at *index*."""
        self.forget_synced(disk)
        unsynced = frozenset(
            Unsynced(
                kind,
                pages=min(disk.unsynced_pages(call.inode), _SEVERAL),
                is_latest=call is calls[-1],
                is_acknowledged=call.event < self._last_print,
                is_old=call.event < self._last_sync,
            )
            for kind, calls in self._calls.items()
            for call in calls[-_SEVERAL:]
        )
        namings = (kind for kind in self._calls if kind.name in NAMINGS)
        order = tuple(sorted(namings, key=lambda kind: self._calls[kind][-1]))
        work = frozenset([upcoming] if upcoming else [])
        if index - 1 == self._last_print:
            work = self._acknowledged
        return Shape(unsynced, order, work, self._error)


def kinds_of(recording: Recording) -> dict[int, Kind]:
    """Return the kind of each change and sync, by the index of its event."""
    calls = {
        index: (_name_of(event, disk), _paths_of(event, disk))
        for index, disk in islice(recording.replay(), len(recording.events))
        if (event := recording.events[index]).name in _STEPS
    }
    uses: defaultdict[str, dict[tuple[str, int], None]] = defaultdict(dict)
    for name, paths in calls.values():
        for position, path in enumerate(paths):
            uses[path][name, position] = None
    find = families_by_use if recording.start.knows_trees else families_of
    families = find({path: tuple(use) for path, use in uses.items()})
    return {
        index: Kind(name, tuple(families[path] for path in paths))
        for index, (name, paths) in calls.items()
    }


def _name_of(event: Event, disk: StillDisk) -> str:
    """Return the name of a call. A write at the start of a file often replaces a header."""
    if event.name != "write":
        return event.name
    inode, offset = event.args[:2]
    if offset >= disk.attributes(inode).size:
        return "append"
    return "overwrite" if offset else "overwrite the start"


def _paths_of(event: Event, disk: StillDisk) -> list[str]:
    if event.name not in NAMINGS:
        return [disk.path_of(inode) for inode in event.args[:1]]
    return [
        disk.path_of(parent).removeprefix("./") + os.fsdecode(name)
        for parent, name in pairwise(event.args)
        if isinstance(parent, int) and isinstance(name, bytes)
    ]
