"""Copy a real directory to a disk, and a disk's files to a real directory."""

from __future__ import annotations

import errno
import os
import shutil
import stat
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.model import ROOT, Attributes, Disk, SnapshotEntry
from jepsen_lite.machine.disks.model.trail import TracedDisk
from jepsen_lite.plan import CrashModel

_CHUNK_BYTES: Final = 1 << 20


def load(directory: Path, model: CrashModel, owner: tuple[int, int] | None) -> Disk:
    """Return a disk whose durable content is that of *directory*.

    All files belong to the user and group *owner*, or keep their owners if it is None.
    """
    disk = TracedDisk(model, now=time.time_ns())
    load_into(disk, directory, owner)
    return disk


def load_into(disk: Disk, directory: Path, owner: tuple[int, int] | None) -> None:
    """Do what `load` does to an empty *disk*."""
    copied = [(ROOT, directory.stat())]
    _load_all(disk, _children(ROOT, directory), copied, owner)


def load_as(
    disk: Disk, parent: int, name: bytes, source: Path, owner: tuple[int, int] | None
) -> None:
    """Add a durable copy of the file or folder *source* to the directory *parent* of *disk*."""
    _load_all(disk, [(parent, name, source)], [], owner)


def _children(inode: int, folder: Path) -> list[tuple[int, bytes, Path]]:
    return [(inode, os.fsencode(path.name), path) for path in sorted(folder.iterdir())]


def _load_all(
    disk: Disk,
    pending: list[tuple[int, bytes, Path]],
    copied: list[tuple[int, os.stat_result]],
    owner: tuple[int, int] | None,
) -> None:
    inodes: dict[tuple[int, int], int] = {}
    for parent, name, path in pending:
        status = path.lstat()
        if (inode := inodes.get((status.st_dev, status.st_ino))) is not None:
            disk.link(inode, parent, name)
            continue
        if stat.S_ISDIR(status.st_mode):
            inode = disk.mkdir(parent, name, status.st_mode).inode
            pending += _children(inode, path)
        elif stat.S_ISLNK(status.st_mode):
            inode = disk.symlink(parent, name, os.readlink(bytes(path))).inode  # noqa: PTH115
        else:
            inode = disk.mknod(parent, name, status.st_mode).inode
            if stat.S_ISREG(status.st_mode):
                _load_data(path, disk, inode)
        inodes[status.st_dev, status.st_ino] = inode
        copied.append((inode, status))
    for inode, status in copied:
        uid, gid = owner or (status.st_uid, status.st_gid)
        mode, atime, mtime = stat.S_IMODE(status.st_mode), status.st_atime_ns, status.st_mtime_ns
        disk.set_attributes(inode, mode=mode, uid=uid, gid=gid, atime=atime, mtime=mtime)
    disk.write_back()
    disk.reset_counts()


def save(entries: Iterable[SnapshotEntry], directory: Path, *, exist_ok: bool = False) -> None:
    """Create *directory* with the files in *entries*. Zeros are written as holes."""
    saved: dict[int, tuple[Path, Attributes]] = {}
    directory.parent.mkdir(parents=True, exist_ok=True)
    for entry in entries:
        path, attributes = directory / os.fsdecode(entry.path), entry.attributes
        if attributes.inode in saved:
            os.link(saved[attributes.inode][0], path, follow_symlinks=False)
            continue
        saved[attributes.inode] = path, attributes
        if stat.S_ISDIR(attributes.mode):
            path.mkdir(0o700, exist_ok=exist_ok)
        elif stat.S_ISLNK(attributes.mode):
            path.symlink_to(os.fsdecode(entry.target))
        elif stat.S_ISREG(attributes.mode):
            _save_data(entry, path)
        else:
            os.mknod(path, attributes.mode)
    for path, attributes in reversed(saved.values()):
        with suppress(OSError):  # not every file system has owners
            os.chown(path, attributes.uid, attributes.gid, follow_symlinks=False)
        if not stat.S_ISLNK(attributes.mode):
            path.chmod(stat.S_IMODE(attributes.mode))
        os.utime(path, ns=(attributes.atime, attributes.mtime), follow_symlinks=False)


def remove(directory: Path) -> None:
    """Delete *directory* if it exists. If it is a symlink, delete only that."""
    if directory.is_symlink():
        directory.unlink()
    elif directory.exists():
        shutil.rmtree(directory)


def empty(directory: Path) -> None:
    """Delete everything in *directory*, even below a directory that is read-only."""
    directory.chmod(stat.S_IRWXU)
    for path in directory.iterdir():
        if stat.S_ISDIR(path.lstat().st_mode):
            empty(path)
            path.rmdir()
        else:
            path.unlink()


def _load_data(path: Path, disk: Disk, inode: int) -> None:
    with path.open("rb", buffering=0) as file:
        if length := os.fstat(file.fileno()).st_size:  # ext4 treats an emptied file specially
            disk.truncate(inode, length)
        for start, end in _data_ranges(file.fileno()):
            for offset in range(start, end, _CHUNK_BYTES):
                size = min(_CHUNK_BYTES, end - offset)
                disk.write(inode, offset, os.pread(file.fileno(), size, offset))


def _data_ranges(descriptor: int) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each part of a file that is not a hole."""
    end = 0
    while True:
        try:
            start = os.lseek(descriptor, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:
                return
            raise
        end = os.lseek(descriptor, start, os.SEEK_HOLE)
        yield start, end


def _save_data(entry: SnapshotEntry, path: Path) -> None:
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        end = 0
        for offset, data in entry.chunks():
            if offset != end:
                file.seek(offset)
            end = offset + file.write(data)
        file.truncate(entry.attributes.size)
