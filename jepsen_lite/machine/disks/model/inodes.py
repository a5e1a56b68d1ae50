"""Files, directories and the other things that a name can refer to."""

from __future__ import annotations

import errno
import weakref
from collections.abc import Iterator
from typing import Final, NamedTuple, Self, TypeVar

from jepsen_lite.machine.disks.model.content import (
    PAGE,
    PAGE_COST,
    SECTOR,
    ZEROS,
    Content,
    discard_range,
    pages_in,
    within,
)
from jepsen_lite.machine.disks.model.extents import Extents

ROOT: Final = 1
MAX_SIZE: Final = 1 << 44
"""The largest file, as on ext4."""
NOW: Final = 1 << 62
"""A position of the journal that is later than every change."""
INLINE_TARGET_BYTES: Final = 59
"""ext4 keeps the target of a symlink in its inode, unless it is longer than this."""

INODE_COST: Final = 2048
NAME_COST: Final = 512
_RECORD_COST: Final = 192  # An extent or a growth.
_MAX_REMEMBERED: Final = 32  # Growths, and earlier versions of pages, for each file.

_Item = TypeVar("_Item")


def error(number: int) -> OSError:
    """Return the exception for the error *number*."""
    return OSError(number, errno.errorcode[number])


def readable(path: bytes) -> str:
    """Return *path* as text that any encoder accepts."""
    return path.decode(errors="backslashreplace")


class Attributes(NamedTuple):
    """The result of `stat`. Times are nanoseconds, and blocks have 512 bytes."""

    inode: int
    mode: int
    links: int
    uid: int
    gid: int
    size: int
    blocks: int
    atime: int
    mtime: int
    ctime: int
    revision: int = 0
    """See `Inode.revision`."""


class Metadata(NamedTuple):
    """The attributes of an inode that a power loss can reset."""

    mode: int
    uid: int
    gid: int
    atime: int
    mtime: int
    revision: int


class Inode:
    """A symbolic link, a socket or a FIFO, and the base of files and directories."""

    def __init__(self, number: int, mode: int, uid: int, gid: int, now: int) -> None:
        self.number = number
        self.mode = mode
        self.uid = uid
        self.gid = gid
        self.atime = self.mtime = self.ctime = now
        self.revision = 0
        """How often the data, the times or the owner were changed since the counts were reset.

        It stands for the times when states are compared, because it is the same in every run.
        """
        self.target = b""
        self.links = 0
        self.unnamed = False
        """Whether the inode was created without a name, and has not had one yet."""
        self.held = 0
        """How many references the kernel has."""
        self.pins = 0
        """How many pending changes refer to the inode."""
        self.charged = 0
        """The cost that the volume has counted."""
        self.changed_at = self.created_at = self.reshaped_at = 0
        """The journal's position after any change, the creation, and a new size or block."""

    def copy(self) -> Self:
        """Return a copy, which still refers to the same other inodes."""
        twin = object.__new__(type(self))
        twin.__dict__.update(self.__dict__)
        return twin

    def cost(self) -> int:
        """Return an upper bound of the memory that the inode takes."""
        return INODE_COST + len(self.target)

    def attributes(self) -> Attributes:
        """Return the attributes that programs see."""
        times = self.atime, self.mtime, self.ctime, self.revision
        return Attributes(
            self.number, self.mode, self.links, self.uid, self.gid, *self._sizes(), *times
        )

    def metadata(self) -> Metadata:
        """Return the value for a later `reset`."""
        return Metadata(self.mode, self.uid, self.gid, self.atime, self.mtime, self.revision)

    def reset(self, metadata: Metadata) -> None:
        """Go back to earlier attributes."""
        self.mode, self.uid, self.gid, self.atime, self.mtime, self.revision = metadata

    def _sizes(self) -> tuple[int, int]:
        return len(self.target), PAGE // SECTOR * (len(self.target) > INLINE_TARGET_BYTES)


class Directory(Inode):
    """A directory. One that was removed remembers where it last was."""

    def __init__(self, number: int, mode: int, uid: int, gid: int, now: int) -> None:
        super().__init__(number, mode, uid, gid, now)
        self.cached: dict[bytes, Inode] = {}
        self.stored: dict[bytes, Inode] = {}
        self._parent: weakref.ref[Directory] | None = None
        self.name = b""

    @property
    def parent(self) -> Directory | None:
        """The directory above. A strong reference would keep a discarded disk in memory."""
        return self._parent() if self._parent else None

    @parent.setter
    def parent(self, parent: Directory | None) -> None:
        self._parent = weakref.ref(parent) if parent else None

    def cost(self) -> int:
        """Return an upper bound of the memory that the directory takes."""
        return INODE_COST + NAME_COST * len(self.cached)

    def ancestry(self) -> Iterator[Directory]:
        """Yield this directory, its parent, and so on up to the root."""
        directory: Directory | None = self
        while directory:
            yield directory
            directory = directory.parent

    def path_of(self, name: bytes) -> bytes:
        """Return the path from the root to *name* in this directory."""
        return b"/".join(reversed([name, *(each.name for each in self.ancestry() if each.parent)]))

    def walk(self) -> Iterator[tuple[bytes, Inode]]:
        """Yield this directory and all below it, with relative paths, parents first."""
        stack: list[tuple[bytes, Inode]] = [(b"", self)]
        while stack:
            path, inode = stack.pop()
            yield path, inode
            if isinstance(inode, Directory):
                prefix = path + b"/" if path else b""
                names = sorted(inode.cached, reverse=True)
                stack += [(prefix + name, inode.cached[name]) for name in names]

    def _sizes(self) -> tuple[int, int]:
        return PAGE, PAGE // SECTOR


class Growth(NamedTuple):
    """An unsynced write that made a file longer than *size*, or was the first to a page."""

    position: int
    size: int
    start: int
    end: int

    @property
    def pages(self) -> range:
        """The pages that were written."""
        return range(self.start // PAGE, pages_in(self.end))


class Version(NamedTuple):
    """The unsynced content of a page between two positions. An append makes no new version."""

    number: int
    page: bytes
    position: int
    until: int


class File(Inode):
    """A regular file."""

    def __init__(self, number: int, mode: int, uid: int, gid: int, now: int) -> None:
        super().__init__(number, mode, uid, gid, now)
        self.cached = Content()
        self.stored = Content()
        self.allocated = Extents()
        self.filled = Extents()
        """The pages that were written, even if with zeros."""
        self.mapped = Extents()
        """The pages that were durably written, so that a further write goes to the same block."""
        self.punched_at = -1
        """The position of the last durable change that punched a hole."""
        self.dirty: dict[int, int] = {}
        """The pages that are not durable yet, with the position of their last version."""
        self.earlier: list[Version] = []
        """The latest versions that were replaced before they were durable, and some older ones."""
        self.failed: dict[int, int] = {}
        """The pages that a failed sync marked as clean without storing them."""
        self.dropped: dict[int, bytes] = {}
        """The failed pages that a power loss took, up to the size. Any change discards them."""
        self.growths: list[Growth] = []
        """The latest growths, and a sample of the earlier ones."""
        self.ever_synced = False
        self.written = False
        """Whether the file was written since the counts were reset."""
        self.flush_on_close = False
        self.preallocated = 0
        """The offset up to which `fallocate` has set space aside."""

    def copy(self) -> Self:
        """Return a copy that shares only the pages."""
        twin = super().copy()
        twin.cached, twin.stored = self.cached.copy(), self.stored.copy()
        twin.allocated, twin.growths = self.allocated.copy(), self.growths.copy()
        twin.filled, twin.mapped = self.filled.copy(), self.mapped.copy()
        twin.dirty, twin.failed = self.dirty.copy(), self.failed.copy()
        twin.dropped, twin.earlier = self.dropped.copy(), self.earlier.copy()
        return twin

    def cost(self) -> int:
        """Return an upper bound of the memory that the file takes."""
        pages = len(self.stored.pages) + len(self.dirty) + len(self.failed) + len(self.dropped)
        records = self.allocated.runs + self.filled.runs + self.mapped.runs + len(self.growths)
        return INODE_COST + PAGE_COST * (pages + len(self.earlier)) + _RECORD_COST * records

    def cost_of_write(self, offset: int, data: bytes | memoryview) -> int:
        """Return an upper bound of what a write adds to the cost, without earlier versions."""
        cost = 4 * _RECORD_COST
        for index in range(offset // PAGE, pages_in(offset + len(data))):
            part = data[max(index * PAGE - offset, 0) : (index + 1) * PAGE - offset]
            if index not in self.dirty and (index in self.cached.pages or any(part)):
                cost += PAGE_COST
        return cost

    def write(self, offset: int, data: bytes | memoryview, position: int) -> None:
        """Write *data* to the cache, at *position* of the journal."""
        cached, pages, end = self.cached, self.cached.pages, offset + len(data)
        first, stop = offset // PAGE, (end + PAGE - 1) // PAGE
        grows = end > cached.size or not self.filled.covers(first, stop)
        head = pages.get(first, ZEROS)[: offset % PAGE]
        tail = pages.get(stop - 1, ZEROS)[end % PAGE or PAGE :]
        whole, at = b"".join((head, data, tail)), 0
        for index in range(first, stop):
            page = whole[at : at + PAGE]
            at += PAGE
            had_failed = self.failed and self.failed.pop(index, None) is not None
            if page == ZEROS and index not in pages and not had_failed:
                continue
            if index not in self.dirty:
                self.dirty[index] = position
            elif offset < cached.size:
                self._remember(index, position)
                self.dirty[index] = position
            cached.put(index, page)
        if grows:
            self.allocated.add(first, stop)
            self.filled.add(first, stop)
            _add_to_sample(self.growths, Growth(position, cached.size, offset, end))
            cached.size = max(cached.size, end)
            self.reshaped_at = position + 1
        self.written = True

    def zero(self, start: int, end: int, position: int) -> None:
        """Set a range of the cache to zero. The caller records that in the journal at *position*.

        The kernel zeroes a part of a page by writing to it, which is independent of that record.
        """
        first, stop = pages_in(start), end // PAGE
        for index in within(self.dirty, start // PAGE, pages_in(end)):
            self._remember(index, position)
        for index in (start // PAGE, (end - 1) // PAGE):
            had_failed = self.failed.pop(index, None) is not None
            if had_failed or index in self.dirty or index in self.cached.pages:
                self.dirty[index] = position
        self.cached.zero(start, end)
        self.filled.remove(first, stop)
        discard_range(self.dirty, first, stop)
        discard_range(self.failed, first, stop)

    def allow_size(self, size: int) -> None:
        """Let an append end at *size* in a power loss, as `fallocate` up to there does."""
        for at, each in reversed(list(enumerate(self.growths))):
            if each.size < size < each.end and len(self.growths) < _MAX_REMEMBERED:
                self.growths.insert(at, each._replace(start=min(each.start, size - 1), end=size))

    def _remember(self, index: int, until: int) -> None:
        version = Version(index, self.cached.page(index), self.dirty[index], until)
        _add_to_sample(self.earlier, version)

    def versions(self) -> dict[int, list[Version]]:
        """Return the unsynced versions of each page, oldest first."""
        found: dict[int, list[Version]] = {}
        last = [
            Version(index, self.cached.page(index), at, NOW) for index, at in self.dirty.items()
        ]
        for version in self.earlier + last:
            found.setdefault(version.number, []).append(version)
        return found

    def moments(self) -> set[int]:
        """Return the positions of the unsynced writes that the file remembers."""
        growths = (each.position for each in self.growths)
        return {*self.dirty.values(), *growths, *(each.position for each in self.earlier)}

    def forget_versions(self, first: int, stop: int, position: int) -> None:
        """Rule out that the pages from *first* up to *stop* return to a time before *position*."""
        self.earlier = [
            each._replace(position=max(each.position, position)) if inside else each
            for each in self.earlier
            if not (inside := first <= each.number < stop) or each.until > position
        ]

    def mark_clean(self) -> None:
        """Forget the unsynced writes, but leave their data in the cache."""
        self.dirty.clear()
        self.earlier.clear()
        self.growths.clear()

    def store(self) -> None:
        """Make the dirty pages and the size durable."""
        for index in self.dirty:
            self.stored.put(index, self.cached.page(index))
        self.stored.size = self.cached.size
        if self.mapped.total != self.filled.total:
            self.mapped = self.filled.copy()
        self.mark_clean()

    def set_failed_aside(self) -> None:
        """Keep the pages of failed syncs for `restore_dropped`, before the cache is lost."""
        self.dropped |= {index: self.cached.read(index * PAGE, PAGE) for index in self.failed}

    def restore_dropped(self) -> None:
        """Put back the pages that a failed sync and a power loss took."""
        for index, data in self.dropped.items():
            page = data.ljust(PAGE, b"\0")
            for extents in (self.allocated, self.filled, self.mapped):
                extents.add(index, index + 1)
            for content in (self.cached, self.stored):
                content.put(index, page)
                content.size = max(content.size, index * PAGE + len(data))
        self.dropped.clear()

    def drop_cache(self) -> None:
        """Forget all that is not durable."""
        self.cached = Content()
        self.mark_clean()
        self.failed.clear()
        self.flush_on_close = False

    def _sizes(self) -> tuple[int, int]:
        return self.cached.size, self.allocated.total * (PAGE // SECTOR)


def _add_to_sample(items: list[_Item], item: _Item) -> None:
    if len(items) == _MAX_REMEMBERED:
        del items[1 : _MAX_REMEMBERED // 2 : 2]
    items.append(item)
