"""Set aside the initial files that a recording never touches. They are the same in every state."""

from __future__ import annotations

import stat
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import pairwise
from typing import Final
from weakref import WeakKeyDictionary

from jepsen_lite.crashes.recording import NAMINGS, PRINT, Recording, StillDisk
from jepsen_lite.machine.disks.model import ROOT, SnapshotEntry
from jepsen_lite.machine.disks.model.pruning import without

FILES_MIN: Final = 32
PAGES_MIN: Final = 256
"""With fewer untouched files and pages than these, each state is simply written whole."""


@dataclass(frozen=True, eq=False)
class Untouched:
    """Files and whole directories, parents first."""

    entries: tuple[SnapshotEntry, ...] = ()

    @cached_property
    def digest(self) -> int:
        """The `digest_of` the entries."""
        return digest_of(self.entries)

    @cached_property
    def links(self) -> list[SnapshotEntry]:
        """The symlinks among the entries."""
        return [entry for entry in self.entries if entry.target]


NOTHING: Final = Untouched()

_latest: WeakKeyDictionary[StillDisk, tuple[set[int], StillDisk, Untouched]] = WeakKeyDictionary()
"""The last result of `set_aside`. Runs with an error and trials of a repair can use it again."""


def set_aside(recording: Recording) -> tuple[Recording, Untouched]:
    """Return *recording* without its untouched files, and those files."""
    start, entries = recording.start, _untouched_entries(recording)
    if len(entries) < FILES_MIN and sum(len(entry.content.pages) for entry in entries) < PAGES_MIN:
        return recording, NOTHING
    inodes = {entry.attributes.inode for entry in entries}
    known = _latest.get(start)
    if known is None or known[0] != inodes:
        _latest.clear()
        known = _latest[start] = inodes, without(start, inodes), Untouched(entries)
    return replace(recording, start=known[1]), known[2]


def digest_of(entries: Iterable[SnapshotEntry]) -> int:
    """Return a hash of the files, without times and inode numbers.

    It is a sum, so that the hashes of the untouched files and of the others can be added up.
    """
    first_names: dict[int, bytes] = {}
    total = 0
    for path, attributes, target, content in entries:
        first_name = first_names.setdefault(attributes.inode, path)
        pages = tuple(sorted(content.pages.items()))  # Python hashes each page only once.
        # Tuples hash almost linearly, so two files that swap their data could give the same sum.
        total += hash(
            b"%x" % hash((path, first_name, attributes.mode, target, content.size, pages))
        )
    return total


def parent_of(path: bytes) -> bytes:
    """Return the directory of the relative *path*. The directory under test is the empty path."""
    return path.rpartition(b"/")[0]


def _untouched_entries(recording: Recording) -> tuple[SnapshotEntry, ...]:
    """Return the entries that no call refers to, and that keep their paths."""
    events = [event for event in recording.events if event.args and event.name != PRINT]
    names = {
        (parent, name)
        for event in events
        if event.name in NAMINGS
        for parent, name in pairwise(event.args)
        if isinstance(name, bytes)
    }
    used = {ROOT, *recording.added_syncs.values(), *(parent for parent, _ in names)}
    used |= {event.args[0] for event in events}
    entries = list(recording.start.walk())
    inodes = {entry.path: entry.attributes.inode for entry in entries}
    touched: set[bytes] = set()
    for entry in entries[1:]:
        parent, _, name = entry.path.rpartition(b"/")
        if parent in touched or (inodes[parent], name) in names:
            touched.add(entry.path)
    for path, attributes, *_ in reversed(entries):
        has_other_names = attributes.links > 1 and not stat.S_ISDIR(attributes.mode)
        if path in touched or attributes.inode in used or has_other_names:
            touched |= {path, parent_of(path)}
    return tuple(entry for entry in entries if entry.path not in touched)
