"""Show one state after another in the directory under test, and write untouched files only once.

They stay in place, and are written again only if a check may have changed them. An overlay would
need privileges, and would change how hard links, mappings and renames of directories behave.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

from jepsen_lite.crashes.archive import Archive, Edition, Span
from jepsen_lite.crashes.places import delete, emptied, fill
from jepsen_lite.crashes.untouched import parent_of
from jepsen_lite.crashes.watcher import Watcher
from jepsen_lite.machine.disks.model import SnapshotEntry
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.machine.namespaces.privileges import call_libc


class Workspace:
    """The directory under test of one sandbox."""

    def __init__(self, directory: Path, archive: Archive) -> None:
        self._directory = directory
        self._archive = archive
        self._stack, self._watches = ExitStack(), ExitStack()
        self._watcher: Watcher | None = None
        self._edition: Edition | None = None
        self._spans: dict[bytes, Span] = {}
        self._children: defaultdict[bytes, set[bytes]] = defaultdict(set)
        """The tree of what stays in place: the untouched files, and the directories above them."""
        self._times: dict[bytes, tuple[int, int]] = {}
        self._temporary: set[bytes] = set()
        """The other paths of the last state."""

    def show(
        self, mounts: Mounts | None, entries: Iterable[SnapshotEntry], edition: Edition | None
    ) -> None:
        """Let the directory hold exactly *entries* and the archive's files in *edition*."""
        state = {entry.path: entry for entry in entries}
        if edition != self._edition:
            self.clear()
            self._load(edition)
        try:
            missing = self._undo_changes(set(state))
        except OSError:
            missing = None
        if missing is None:
            self._start_afresh(mounts)
            missing = set(self._kept_below(b""))
        paths = sorted(missing | state.keys(), key=lambda path: path.split(b"/"))
        fill(self._directory, (state.get(path) or self._stored(path) for path in paths))
        self._temporary = {path for path in state if path not in self._children}
        self._watch(missing)
        if missing - state.keys():
            with suppress(AttributeError):  # Only glibc needs this to give the memory back.
                call_libc("malloc_trim", 0)

    def clear(self) -> None:
        """Discard all files."""
        self._watcher = None
        self._stack.close()

    def _load(self, edition: Edition | None) -> None:
        self._edition = edition
        self._spans = self._archive.listing(edition) if edition else {}
        self._times.clear()
        self._children.clear()
        for path in self._spans:
            for child in _ancestry(path):
                self._children[parent_of(child)].add(child)

    def _start_afresh(self, mounts: Mounts | None) -> None:
        self.clear()
        self._stack.enter_context(emptied(mounts, self._directory))
        if self._spans:
            with suppress(OSError):
                self._watcher = Watcher(self._directory, self._stack.enter_context(self._watches))

    def _undo_changes(self, state: set[bytes]) -> set[bytes] | None:
        """Delete what cannot stay. Return the kept paths to write again, or None for all."""
        if self._watcher is None:
            return None
        changed, read = self._watcher.changes()
        if b"" in changed:
            return None
        stale = changed | self._temporary
        missing = set()
        for path in stale:
            # Below another stale path, this one could now lead anywhere through a symlink.
            if stale.isdisjoint(_ancestry(parent_of(path))):
                with suppress(FileNotFoundError):
                    delete(self._real(path))
                missing |= {parent_of(path), *self._kept_below(path)}
        for path in read - missing:
            if path in self._times:
                os.utime(self._real(path), ns=self._times[path], follow_symlinks=False)
        for path in filter(self._children.__contains__, state):  # It may have been read-only.
            with suppress(OSError):
                self._real(path).chmod(0o700)
        return missing

    def _watch(self, paths: Iterable[bytes]) -> None:
        if self._watcher is not None:
            try:
                for path in paths:
                    self._watcher.add(path)
                self._watcher.changes()  # These were our own.
            except OSError:
                self._watcher = None
                self._watches.close()  # The check may need some watches itself.

    def _kept_below(self, path: bytes) -> list[bytes]:
        paths = [path] if path in self._spans or path in self._children else []
        for parent in paths:
            paths += self._children.get(parent, ())
        return paths

    def _stored(self, path: bytes) -> SnapshotEntry:
        entry = self._archive.entry(self._spans[path])
        self._times[path] = entry.attributes.atime, entry.attributes.mtime
        return entry

    def _real(self, path: bytes) -> Path:
        return self._directory / os.fsdecode(path)


def _ancestry(path: bytes) -> Iterator[bytes]:
    """Yield *path* and the directories above it, except the directory under test."""
    while path:
        yield path
        path = parent_of(path)
