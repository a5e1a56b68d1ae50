"""A disk that remembers its recent calls, so that a power loss can list them with their fates."""

from __future__ import annotations

import errno
import stat
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final, Self

from msgspec.structs import replace

from jepsen_lite.machine.disks.model.changes import Binding, NameChangeKind
from jepsen_lite.machine.disks.model.disk import PUNCH_HOLE, ZERO_RANGE, Disk
from jepsen_lite.machine.disks.model.fates import Entry, Fates, Step, describe_writes
from jepsen_lite.machine.disks.model.inodes import (
    MAX_SIZE,
    Attributes,
    Directory,
    File,
    Inode,
    readable,
)
from jepsen_lite.machine.disks.model.losses import Before
from jepsen_lite.machine.disks.model.names import EXCHANGE
from jepsen_lite.machine.disks.model.survival import Outcome
from jepsen_lite.machine.disks.values import Call, Fate, FlippedBit, Losses
from jepsen_lite.plan import CrashModel
from jepsen_lite.support.values import counted

MAX_ENTRIES: Final = 8192
"""The most calls that are remembered. The latest half of that number always are."""
MAX_DATA: Final = 4 << 20
"""The most written bytes that are remembered. Older writes are judged by the cache."""

_OLD_PER_FILE: Final = 16
_MAX_TEXT: Final = 200
_CREATORS: Final = {stat.S_IFREG: "create", stat.S_IFDIR: "mkdir", stat.S_IFLNK: "symlink"}


class TracedDisk(Disk):
    """A `Disk` whose `crash` also returns the last calls that changed or synced names and data."""

    def __init__(self, model: CrashModel, **options: Any) -> None:
        super().__init__(model, **options)
        self._calls = 0
        self._trail: list[Entry] = []
        self._data: deque[tuple[int, bytes]] = deque()
        self._data_size = 0
        self._places: dict[int, tuple[int, bytes]] = {}
        """The directory and the name of each inode. A further link does not change them."""
        self._paths: dict[int, str] = {}
        """A cache, which is valid until a name changes."""
        self._calls_before: dict[int, int] = {}
        """How many calls preceded each unfinished slow sync, by its ticket."""

    @property
    def last_call(self) -> Call | None:
        """The newest call since the last power loss or `reset_counts`."""
        if not self._trail:
            return None
        entry = self._trail[-1]
        return entry.call if isinstance(entry, Step) else describe_writes([entry])

    def note(self, name: str, detail: str = "", *, inode: int = 0, fate: Fate = "") -> None:
        """Add an event that does not reach the disk, such as output or a sync in flight."""
        self._add(name, self.path_of(inode) if inode else "", detail, fate)

    def path_of(self, inode: int) -> str:
        """Return the path of *inode* as calls show it. That of a directory ends with a slash."""
        if inode not in self._paths:
            self._paths[inode] = _shorten(self._find_path(inode))
        return self._paths[inode]

    def copy(self) -> Self:
        """Return an independent copy, with the same trail."""
        other = super().copy()
        other._trail, other._data = self._trail.copy(), self._data.copy()  # noqa: SLF001
        other._places, other._paths = self._places.copy(), {}  # noqa: SLF001
        other._calls_before = self._calls_before.copy()  # noqa: SLF001
        return other

    def reset_counts(self) -> None:
        """Start counting calls from zero, and forget the earlier ones."""
        super().reset_counts()
        self._calls = 0
        self._clear_trail()

    def crash(self, seed: int | Outcome) -> Losses:
        """Lose power, and return the losses with the last calls."""
        fates = Fates(self._trail, dict(self._data), self._inodes, self._journal.pending)
        before = Before(self._root)
        undone = self._lose_power(seed)
        losses = before.losses(set(self._inodes.values()), undone)
        return replace(losses, calls=fates.calls(self._inodes, undone))

    def write(self, inode: int, offset: int, data: bytes | memoryview, **options: Any) -> int:
        """Write, and remember the call. Most calls are writes, so this formats nothing."""
        path = self._paths.get(inode) or self.path_of(inode)
        try:
            size = Disk.write(self, inode, offset, data, **options)
        except OSError as error:
            call = describe_writes([(0, inode, path, offset, offset + len(data))])
            self._add_failure("write", path, call.detail, error)
            raise
        number = self._calls = self._calls + 1
        self._trail.append((number, inode, path, offset, offset + size))
        self._data.append((number, bytes(data)))
        self._data_size += size
        while self._data_size > MAX_DATA or len(self._data) > MAX_ENTRIES:
            self._data_size -= len(self._data.popleft()[1])
        if len(self._trail) >= MAX_ENTRIES:
            self._thin_out()
        return size

    def truncate(self, inode: int, size: int) -> None:
        """Set the size of a file, and remember the call."""
        detail = f"to {counted(size, 'byte')}"
        file = self._inodes.get(inode)
        shrinks = isinstance(file, File) and size < file.cached.size
        erased = range(size, MAX_SIZE) if shrinks else range(0)
        with self._traced("truncate", self.path_of(inode), detail, inode, erased):
            super().truncate(inode, size)

    def fallocate(self, inode: int, mode: int, offset: int, length: int) -> None:
        """Set space aside or zero a range, and remember the call."""
        erased = range(offset, offset + length) if mode & (PUNCH_HOLE | ZERO_RANGE) else range(0)
        detail = f"{'zeroing ' if erased else ''}{offset}-{offset + length - 1}"
        with self._traced("fallocate", self.path_of(inode), detail, inode, erased):
            super().fallocate(inode, mode, offset, length)

    def change_attributes(self, inode: int, **values: int) -> None:
        """Change a mode, an owner or times, and remember the call."""
        name, detail = "utime", ""
        if "uid" in values or "gid" in values:
            old = self.attributes(inode)
            name, detail = "chown", f"to {values.get('uid', old.uid)}:{values.get('gid', old.gid)}"
        elif "mode" in values:
            name, detail = "chmod", f"to {values['mode']:03o}"
        with self._traced(name, self.path_of(inode), detail):
            super().change_attributes(inode, **values)

    def begin_sync(self, *args: Any, ticket: int, **options: Any) -> None:
        """Begin a slow sync. It is listed where it finishes, with a note on where it began."""
        super().begin_sync(*args, ticket=ticket, **options)
        self._calls_before[ticket] = self._calls

    def sync(self, inode: int, data_only: bool = False, **options: Any) -> None:
        """Sync a file or a directory, and remember the call."""
        name, path = "fdatasync" if data_only else "fsync", self.path_of(inode)
        detail = f"only {span[0]}-{span[1] - 1}" if (span := options.get("span")) else ""
        detail = f"{detail} {self._beginning(options.get('ticket'))}".strip()
        try:
            super().sync(inode, data_only, **options)
        except OSError as error:
            self._add_failure(name, path, detail, error)
            raise
        self._add(name, path, detail)

    def write_back(self, *, asked: bool = False, ticket: int | None = None) -> None:
        """Make everything durable, and remember that as a call of `sync`."""
        super().write_back(asked=asked, ticket=ticket)
        self.note(
            "sync", self._beginning(ticket) if asked or ticket is not None else "(by jepsen-lite)"
        )

    def link(self, inode: int, parent: int, name: bytes) -> Attributes:
        """Give *inode* another name, and remember the call."""
        with self._traced("link", self.path_of(inode), f"to {self._child_path(parent, name)}"):
            return super().link(inode, parent, name)

    def unlink(self, parent: int, name: bytes) -> None:
        """Remove a name, and remember the call."""
        with self._traced("unlink", self._child_path(parent, name)):
            super().unlink(parent, name)

    def rmdir(self, parent: int, name: bytes) -> None:
        """Remove a directory, and remember the call."""
        with self._traced("rmdir", self._child_path(parent, name)):
            super().rmdir(parent, name)

    def rename(
        self, parent: int, name: bytes, new_parent: int, new_name: bytes, flags: int = 0
    ) -> None:
        """Move a name, and remember the call."""
        how = "in exchange for" if flags == EXCHANGE else "to"
        detail = f"{how} {self._child_path(new_parent, new_name)}"
        with self._traced("rename", self._child_path(parent, name), detail):
            super().rename(parent, name, new_parent, new_name, flags)

    def flip_bit(self, seed: int) -> FlippedBit | None:
        """Flip a bit. The cache has it too, so judging by the cache blames no write for it."""
        self._clear_data()
        return super().flip_bit(seed)

    def _create(
        self, kind: type[Inode], parent: int, name: bytes, mode: int, *rest: Any, **options: Any
    ) -> Attributes:
        call = _CREATORS.get(stat.S_IFMT(mode), "mknod")
        with self._traced(call, self._child_path(parent, name)):
            return super()._create(kind, parent, name, mode, *rest, **options)

    def _bind(self, kind: NameChangeKind, *bindings: Binding) -> None:
        super()._bind(kind, *bindings)
        self._paths.clear()
        for directory, name, inode in bindings:
            if inode:
                self._place(inode, directory, name)

    def _load(self) -> None:
        super()._load()
        self._clear_trail()
        self._places, self._paths = {}, {}

    @contextmanager
    def _traced(
        self, name: str, path: str, detail: str = "", inode: int = 0, erased: range = range(0)
    ) -> Iterator[None]:
        """Remember the call in the block, with the last change that it adds to the journal."""
        first = self._journal.position
        try:
            yield
        except OSError as error:
            self._add_failure(name, path, detail, error)
            raise
        last = self._journal.position - 1
        self._add(name, path, detail, "", last if last >= first else None, inode, erased)

    def _beginning(self, ticket: int | None) -> str:
        """Return a note on the first call that came too late for a sync, if there was one."""
        before = self._calls if ticket is None else self._calls_before.pop(ticket)
        return f"(began before call {before + 1})" if before < self._calls else ""

    def _add_failure(self, name: str, path: str, detail: str, error: OSError) -> None:
        code = errno.errorcode[error.errno or errno.EIO]
        self._add(name, path, f"{detail} ({code})".lstrip(), "failed")

    def _add(
        self,
        name: str,
        path: str,
        detail: str,
        fate: Fate = "",
        position: int | None = None,
        inode: int = 0,
        erased: range = range(0),
    ) -> None:
        self._calls += 1
        call = Call(self._calls, name, _shorten(path), _shorten(detail), fate)
        self._trail.append(Step(call, position, inode, erased))
        if len(self._trail) >= MAX_ENTRIES:
            self._thin_out()

    def _thin_out(self) -> None:
        """Forget most of the older half. Keep what came just before a flood of other calls.

        A file loses its oldest entries first, as `Fates` requires.
        """
        half = MAX_ENTRIES // 2
        counts: Counter[int | None] = Counter()
        old: list[Entry] = []
        for entry in reversed(self._trail[:-half]):
            group: int | None
            if not isinstance(entry, Step):
                group = entry[1]
            else:  # The pending changes to names have a share of their own.
                group = entry.inode or (0 if entry.position in self._journal.pending else None)
            if counts[group] < _OLD_PER_FILE:
                counts[group] += 1
                old.append(entry)
        self._trail[:-half] = reversed(old[: half // 4])
        self._paths.clear()
        if len(self._places) > 2 * len(self._inodes):
            self._places = {key: one for key, one in self._places.items() if key in self._inodes}

    def _clear_trail(self) -> None:
        self._trail = []
        self._clear_data()

    def _clear_data(self) -> None:
        self._data, self._data_size = deque(), 0

    def _child_path(self, parent: int, name: bytes) -> str:
        directory = self._inodes.get(parent)
        return readable(directory.path_of(name) if isinstance(directory, Directory) else name)

    def _find_path(self, number: int) -> str:
        inode = self._inodes.get(number)
        if isinstance(inode, Directory):
            return readable(inode.path_of(b"")) or "./"
        parent, name = self._places.get(number, (0, b""))
        if not inode or not inode.links:
            return f"{self._child_path(parent, name)} (deleted)" if name else "(unnamed file)"
        if not self._is_placed(inode):
            # A power loss, or the removal of one of several links, has taken that name.
            for each in self._inodes.values():
                if isinstance(each, Directory):
                    for name, child in each.cached.items():
                        self._place(child, each, name)
        return self._child_path(*self._places[number])

    def _place(self, inode: Inode, directory: Directory, name: bytes) -> None:
        if not self._is_placed(inode):
            self._places[inode.number] = directory.number, name

    def _is_placed(self, inode: Inode) -> bool:
        parent, name = self._places.get(inode.number, (0, b""))
        directory = self._inodes.get(parent)
        return isinstance(directory, Directory) and directory.cached.get(name) is inode


def _shorten(text: str) -> str:
    half = _MAX_TEXT // 2 - 2
    return text if len(text) <= _MAX_TEXT else f"{text[:half]}...{text[-half:]}"
