"""Copy to a disk what processes without a tracer, such as the target, did in its directory.

We cannot know whether they synced their changes, so we assume that they did. A power loss then
never takes anything that a real disk would have kept.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from itertools import chain
from pathlib import Path

from jepsen_lite.machine.disks.model import ROOT, Disk
from jepsen_lite.machine.tracing.comparison import changed_pages
from jepsen_lite.machine.tracing.files import open_for_reading


def adopt_changes(disk: Disk, directory: Path) -> dict[Path, int]:
    """Make *disk* the same as *directory*. Return the time of each change in ns, by its path."""
    return dict(_Adoption(disk).of_directory(ROOT, directory))


class _Adoption:
    """One walk over the real files."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._entries = {entry.attributes.inode: entry for entry in disk.walk()}
        self._inodes: dict[int, int] = {}
        """The model's inode for each real one that we have met. A hard link leads to it again."""
        self._paired: set[int] = set()

    def of_directory(self, parent: int, folder: Path) -> Iterator[tuple[Path, int]]:
        disk, known = self._disk, self._children(parent)
        real = {os.fsencode(path.name): path for path in folder.iterdir()}
        for name in known.keys() - real.keys():
            self._remove(parent, name)
            disk.sync(parent)
            yield folder / os.fsdecode(name), folder.stat().st_ctime_ns
        for name, path in sorted(real.items()):
            status, inode = path.lstat(), known.get(name, 0)
            if is_new := not (inode and self._can_stand_for(inode, path, status)):
                if inode:
                    self._remove(parent, name)
                inode = self._create(parent, path, status)
                disk.sync(parent)
            self._inodes[status.st_ino] = inode
            self._paired.add(inode)
            old = disk.attributes(inode)
            if (old.mode, old.uid, old.gid) != (status.st_mode, status.st_uid, status.st_gid):
                disk.set_attributes(
                    inode, mode=status.st_mode, uid=status.st_uid, gid=status.st_gid
                )
            if (stat.S_ISREG(status.st_mode) and self._copy_data(inode, path, status)) or is_new:
                yield path, status.st_ctime_ns
            if stat.S_ISDIR(status.st_mode):
                yield from self.of_directory(inode, path)

    def _children(self, parent: int) -> dict[bytes, int]:
        return {name: inode for name, inode, _ in self._disk.listing(parent)[2:]}

    def _can_stand_for(self, inode: int, path: Path, status: os.stat_result) -> bool:
        if status.st_ino in self._inodes or inode in self._paired:
            return self._inodes.get(status.st_ino) == inode
        entry = self._entries[inode]
        if stat.S_IFMT(entry.attributes.mode) != stat.S_IFMT(status.st_mode):
            return False
        return not entry.target or entry.target == _target(path)

    def _create(self, parent: int, path: Path, status: os.stat_result) -> int:
        disk, name = self._disk, os.fsencode(path.name)
        if status.st_ino in self._inodes:
            return disk.link(self._inodes[status.st_ino], parent, name).inode
        if stat.S_ISLNK(status.st_mode):
            return disk.symlink(parent, name, _target(path)).inode
        create = disk.mkdir if stat.S_ISDIR(status.st_mode) else disk.mknod
        return create(parent, name, status.st_mode).inode

    def _remove(self, parent: int, name: bytes) -> None:
        found = self._disk.lookup(parent, name)
        if stat.S_ISDIR(found.mode):
            for child in self._children(found.inode):
                self._remove(found.inode, child)
            self._disk.rmdir(parent, name)
        else:
            self._disk.unlink(parent, name)

    def _copy_data(self, inode: int, path: Path, status: os.stat_result) -> bool:
        """Give *inode* the content of the file at *path*, and return whether it had another."""
        disk, entry = self._disk, self._entries.get(inode)
        descriptor = open_for_reading(bytes(path))
        try:
            # `changed_pages` skips the holes of the real file, where the model may still have data.
            hole = os.lseek(descriptor, 0, os.SEEK_HOLE) if status.st_size else 0
            beyond_hole = [
                (offset, real)
                for offset, data in (entry.chunks() if entry and hole < status.st_size else ())
                if offset + len(data) > hole
                and (real := os.pread(descriptor, len(data), offset)) != data
            ]
            if differs := disk.attributes(inode).size != status.st_size:
                disk.truncate(inode, status.st_size)
            for offset, real in chain(beyond_hole, changed_pages(disk, inode, descriptor)):
                disk.write(inode, offset, real)
                differs = True
        finally:
            os.close(descriptor)
        if differs:
            disk.set_attributes(inode, mtime=status.st_mtime_ns)
            disk.sync(inode)
        return differs


def _target(symlink: Path) -> bytes:
    return os.readlink(bytes(symlink))  # noqa: PTH115  # a Path would normalize it
