"""Which real file stands for which inode of the model."""

from __future__ import annotations

import os
import stat
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.model import Disk
from jepsen_lite.machine.tracing.call import own_path, status_of

_SPARE_DESCRIPTORS: Final = 200
_SPARE_BYTES: Final = 32 << 20


class Files:
    """Pairs the files in *directory* with those of *disk*, which must be the same at first.

    We keep a descriptor of each file that is in use. It lets us read the file after its writer was
    killed, and keeps the kernel from giving the number of a deleted file to another.
    """

    def __init__(self, disk: Disk, directory: Path) -> None:
        self.disk = disk
        self.directory = bytes(directory.resolve())
        self.descriptors: dict[int, int] = {}
        self.being_written: list[int] = []
        self.wasted_bytes = 0
        """The data that we have kept or compared since `release_all_but`, perhaps for nothing."""
        self._descriptors_in_use = 0
        self._inodes: dict[tuple[int, int], int] = {}
        for entry in list(disk.walk()):
            try:
                self.add(os.lstat(os.path.join(self.directory, entry.path)), entry.attributes.inode)
            except PermissionError:
                disk.note_unmodelled("started with a directory that the tracer may not search")

    def add(self, status: os.stat_result, inode: int) -> None:
        """Pair the real file that has *status* with *inode*."""
        if self.inode_of(status) != inode:
            self._inodes[status.st_dev, status.st_ino] = inode
            self.disk.hold(inode)
            self.copy_time(inode, status)

    def copy_time(self, inode: int, status: os.stat_result | None = None) -> None:
        """Give *inode* the time that the kernel has stamped on a file that is in use."""
        mtime = (status or os.fstat(self.descriptors[inode])).st_mtime_ns
        if mtime != self.disk.attributes(inode).mtime:
            self.disk.set_attributes(inode, mtime=mtime)

    def inode_of(self, status: os.stat_result | None) -> int | None:
        """Return the model's inode for a real file, or None if it is not one of ours."""
        return self._inodes.get((status.st_dev, status.st_ino)) if status else None

    def inode_at(self, path: bytes, *, follow: bool = True) -> int | None:
        """Do the same for a path."""
        return self.inode_of(status_of(path, follow=follow))

    def use(self, path: bytes) -> int | None:
        """If *path* leads to a regular file of ours, open it and return its inode."""
        status = os.stat(path)
        return self.keep(path, status) if stat.S_ISREG(status.st_mode) else None

    def keep(self, path: bytes, status: os.stat_result) -> int | None:
        """Do the same for any kind of file, whose *status* is known."""
        inode = self.inode_of(status)
        if inode and inode not in self.descriptors:
            if stat.S_ISREG(status.st_mode):
                self.descriptors[inode] = open_for_reading(path)
            else:
                flags = os.O_NOFOLLOW if stat.S_ISLNK(status.st_mode) else 0
                self.descriptors[inode] = os.open(path, os.O_PATH | flags)
        return inode

    def size(self, inode: int) -> int:
        """Return the real size of a file that is in use."""
        return os.fstat(self.descriptors[inode]).st_size

    def check_size(self, inode: int) -> None:
        """Look for a change that we have missed, before the next call can wipe out its traces."""
        if inode not in self.being_written and self.size(inode) != self.disk.attributes(inode).size:
            self.note_difference(os.readlink(own_path(self.descriptors[inode])))

    def note_difference(self, path: bytes) -> None:
        """Report that the real file at *path* differs from the model for no known reason."""
        if self.disk.counts().unmodelled:
            return
        name = os.path.relpath(path, self.directory).decode(errors="backslashreplace")
        self.disk.note_unmodelled(
            f"changed {name} in a way that the tracer did not see, "
            "perhaps through a process that it had not started"
        )

    @property
    def is_wasteful(self) -> bool:
        """Whether it is time to find out which files are still in use."""
        most = 2 * self._descriptors_in_use + _SPARE_DESCRIPTORS
        return len(self.descriptors) > most or self.wasted_bytes > _SPARE_BYTES

    def opened_by(self, threads: Iterable[int]) -> set[int]:
        """Return the inodes of which one of *threads* has a descriptor."""
        inodes: set[int | None] = set()
        for thread in threads:
            with suppress(OSError), os.scandir(b"/proc/%d/fd" % thread) as entries:
                inodes.update(self.inode_at(entry.path) for entry in entries)
        return {inode for inode in inodes if inode}

    def release_all_but(self, in_use: Collection[int]) -> None:
        """Close our other descriptors, and forget those of their files that were deleted."""
        for inode in [inode for inode in self.descriptors if inode not in in_use]:
            descriptor = self.descriptors.pop(inode)
            status = os.fstat(descriptor)
            os.close(descriptor)
            if not self.disk.attributes(inode).links:
                del self._inodes[status.st_dev, status.st_ino]
                self.disk.forget(inode, 1)
        self._descriptors_in_use, self.wasted_bytes = len(self.descriptors), 0


def open_for_reading(path: bytes) -> int:
    """Return a descriptor of one of our files, even if its mode forbids its owner to read it."""
    try:
        return os.open(path, os.O_RDONLY)
    except PermissionError:
        mode = stat.S_IMODE(os.stat(path).st_mode)
        os.chmod(path, mode | stat.S_IRUSR)
        try:
            return os.open(path, os.O_RDONLY)
        finally:
            os.chmod(path, mode)
