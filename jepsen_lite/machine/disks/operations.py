"""Translate the kernel's FUSE requests into calls of a `Disk`.

The kernel checks permissions and keeps the locks. It may cache names, attributes and data for as
long as it likes, because a disk changes behind its back only between two mounts. It passes on every
`write` at once, so the only data that it can hold back is in pages that were changed through mmap.
"""

from __future__ import annotations

import errno
import mmap
import os
import stat
import time
from collections.abc import Callable
from typing import Final

from jepsen_lite.machine.disks import protocol as fuse
from jepsen_lite.machine.disks.model import PAGE, Attributes, Disk
from jepsen_lite.machine.disks.protocol import Opcode

Handler = Callable[[int, memoryview], bytes | None]
"""Takes the inode and the body of a request, and returns the body of the response, if any."""

_CACHE_SECONDS: Final = 86_400
_NANOSECONDS: Final = 10**9
_NAME_BYTES_MAX: Final = 255
_BACKGROUND_REQUESTS: Final = 64
_ATTR_OUT: Final = fuse.ATTR_OUT.pack(_CACHE_SECONDS)
_FILE_FLAGS: Final = fuse.KEEP_CACHE | fuse.NO_FLUSH


class Operations:
    """The requests of one mount of *disk*, but writes, syncs and ioctls. Handlers raise OSError."""

    def __init__(self, disk: Disk) -> None:
        self.caller = (0, 0)
        """The user and group that sent the current request."""
        self._disk = disk
        self._listings: dict[int, list[tuple[bytes, int, int]]] = {}
        self.open_files: dict[int, int] = {}
        """The inode of each open file, by its handle."""
        self.last_handle = 0
        """The number of the file or directory that was opened last."""
        self.handlers: dict[int, Handler] = {
            Opcode.INIT: self._init,
            Opcode.LOOKUP: self._lookup,
            Opcode.FORGET: self._forget,
            Opcode.BATCH_FORGET: self._batch_forget,
            Opcode.GETATTR: self._getattr,
            Opcode.SETATTR: self._setattr,
            Opcode.STATFS: self._statfs,
            Opcode.CREATE: self._create,
            Opcode.TMPFILE: self._tmpfile,
            Opcode.MKNOD: self._mknod,
            Opcode.MKDIR: self._mkdir,
            Opcode.SYMLINK: self._symlink,
            Opcode.READLINK: lambda inode, _: disk.readlink(inode),
            Opcode.LINK: self._link,
            Opcode.UNLINK: self._unlink,
            Opcode.RMDIR: self._rmdir,
            Opcode.RENAME: self._rename,
            Opcode.RENAME2: self._rename2,
            Opcode.OPEN: lambda inode, _: self._open_file(inode),
            Opcode.READ: self._read,
            Opcode.FALLOCATE: self._fallocate,
            Opcode.SETXATTR: self._setxattr,
            Opcode.RELEASE: self._release,
            Opcode.OPENDIR: lambda _inode, _body: self._open(0),
            Opcode.READDIR: self._readdir,
            Opcode.RELEASEDIR: self._releasedir,
            # As on a real disk, a signal does not interrupt a call.
            Opcode.INTERRUPT: lambda _inode, _body: None,
        }

    def _init(self, _inode: int, body: memoryview) -> bytes:
        _, _, read_ahead, offered = fuse.INIT_IN.unpack_from(body)
        wanted = fuse.ASYNC_READ | fuse.BIG_WRITES | fuse.PARALLEL_DIROPS | fuse.MAX_PAGES
        return fuse.INIT_OUT.pack(
            *fuse.VERSION,
            read_ahead,
            offered & wanted,
            _BACKGROUND_REQUESTS,
            _BACKGROUND_REQUESTS,
            fuse.WRITE_BYTES_MAX,
            1,
            fuse.WRITE_BYTES_MAX // mmap.PAGESIZE,
        )

    def _lookup(self, parent: int, body: memoryview) -> bytes:
        return self._entry(self._disk.lookup(parent, _name(body)))

    def _forget(self, inode: int, body: memoryview) -> None:
        self._disk.forget(inode, *fuse.NUMBER.unpack_from(body))

    def _batch_forget(self, _inode: int, body: memoryview) -> None:
        for inode, times in fuse.FORGET_ONE.iter_unpack(body[fuse.BATCH_FORGET_IN.size :]):
            self._disk.forget(inode, times)

    def _getattr(self, inode: int, _body: memoryview) -> bytes:
        return _ATTR_OUT + _packed(self._disk.attributes(inode))

    def _setattr(self, inode: int, body: memoryview) -> bytes:
        flags, size, atime, mtime, atime_ns, mtime_ns, mode, uid, gid = fuse.SETATTR_IN.unpack(body)
        if flags & fuse.SET_SIZE:
            self._disk.truncate(inode, size)
        now = time.time_ns()  # The kernel's clock lags behind the one that stamps our writes.
        asked = (
            (fuse.SET_MODE, "mode", stat.S_IMODE(mode)),
            (fuse.SET_UID, "uid", uid),
            (fuse.SET_GID, "gid", gid),
            (fuse.SET_ATIME, "atime", atime * _NANOSECONDS + atime_ns),
            (fuse.SET_MTIME, "mtime", mtime * _NANOSECONDS + mtime_ns),
            (fuse.SET_ATIME_NOW, "atime", now),
            (fuse.SET_MTIME_NOW, "mtime", now),
        )
        if changes := {name: value for flag, name, value in asked if flags & flag}:
            self._disk.change_attributes(inode, **changes)
        return self._getattr(inode, body)

    def _statfs(self, _inode: int, _body: memoryview) -> bytes:
        usage = self._disk.usage()
        blocks = usage.capacity // PAGE, usage.free // PAGE, usage.free // PAGE
        inodes = usage.inodes, usage.free_inodes
        return fuse.STATFS_OUT.pack(*blocks, *inodes, PAGE, _NAME_BYTES_MAX, PAGE)

    def _create(self, parent: int, body: memoryview) -> bytes:
        (mode,) = fuse.CREATE_IN.unpack_from(body)
        name = _name(body[fuse.CREATE_IN.size :])
        created = self._disk.create(parent, name, mode, *self._owner(parent))
        return self._entry(created) + self._open_file(created.inode)

    def _tmpfile(self, parent: int, body: memoryview) -> bytes:
        (mode,) = fuse.CREATE_IN.unpack_from(body)
        created = self._disk.create_unnamed(mode, *self._owner(parent))
        return self._entry(created) + self._open_file(created.inode)

    def _mknod(self, parent: int, body: memoryview) -> bytes:
        (mode,) = fuse.MKNOD_IN.unpack_from(body)
        name = _name(body[fuse.MKNOD_IN.size :])
        return self._entry(self._disk.mknod(parent, name, mode, *self._owner(parent)))

    def _mkdir(self, parent: int, body: memoryview) -> bytes:
        (mode,) = fuse.MKDIR_IN.unpack_from(body)
        mode |= self._disk.attributes(parent).mode & stat.S_ISGID
        name = _name(body[fuse.MKDIR_IN.size :])
        return self._entry(self._disk.mkdir(parent, name, mode, *self._owner(parent)))

    def _symlink(self, parent: int, body: memoryview) -> bytes:
        name, target = _two_names(body)
        return self._entry(self._disk.symlink(parent, name, target, *self._owner(parent)))

    def _link(self, parent: int, body: memoryview) -> bytes:
        (inode,) = fuse.NUMBER.unpack_from(body)
        return self._entry(self._disk.link(inode, parent, _name(body[fuse.NUMBER.size :])))

    def _unlink(self, parent: int, body: memoryview) -> bytes:
        self._disk.unlink(parent, _name(body))
        return b""

    def _rmdir(self, parent: int, body: memoryview) -> bytes:
        self._disk.rmdir(parent, _name(body))
        return b""

    def _rename(self, parent: int, body: memoryview) -> bytes:
        (new_parent,) = fuse.NUMBER.unpack_from(body)
        name, new_name = _two_names(body[fuse.NUMBER.size :])
        self._disk.rename(parent, name, new_parent, new_name)
        return b""

    def _rename2(self, parent: int, body: memoryview) -> bytes:
        new_parent, flags = fuse.RENAME2_IN.unpack_from(body)
        name, new_name = _two_names(body[fuse.RENAME2_IN.size :])
        self._disk.rename(parent, name, new_parent, new_name, flags)
        return b""

    def _read(self, inode: int, body: memoryview) -> bytes:
        _, offset, size = fuse.TRANSFER_IN.unpack_from(body)
        return self._disk.read(inode, offset, size)

    def _fallocate(self, inode: int, body: memoryview) -> bytes:
        offset, length, mode = fuse.FALLOCATE_IN.unpack_from(body)
        self._disk.fallocate(inode, mode, offset, length)
        return b""

    def _setxattr(self, _inode: int, body: memoryview) -> bytes:
        """Refuse. Tools such as `cp` try to set ACLs, but only `user.` attributes hold data."""
        if bytes(body[fuse.SETXATTR_IN.size :]).startswith(b"user."):
            self._disk.note_unmodelled("tried to set an extended attribute, which its disk refused")
        raise OSError(errno.EOPNOTSUPP, "no extended attributes")

    def _release(self, inode: int, body: memoryview) -> bytes:
        self.open_files.pop(fuse.NUMBER.unpack_from(body)[0], None)
        (flags,) = fuse.RELEASE_IN.unpack_from(body)
        if flags & (os.O_ACCMODE | os.O_APPEND) != fuse.OWN_OPEN:
            self._disk.close(inode)
        return b""

    def _open_file(self, inode: int) -> bytes:
        response = self._open(_FILE_FLAGS)
        self.open_files[self.last_handle] = inode
        return response

    def _open(self, flags: int) -> bytes:
        self.last_handle += 1
        return fuse.OPEN_OUT.pack(self.last_handle, flags)

    def _readdir(self, inode: int, body: memoryview) -> bytes:
        """Return part of a listing that was taken at its start, so that no entry is skipped."""
        handle, offset, size = fuse.TRANSFER_IN.unpack_from(body)
        if offset == 0 or handle not in self._listings:
            self._listings[handle] = self._disk.listing(inode)
        listing, response = self._listings[handle], bytearray()
        for index in range(offset, len(listing)):
            name, child, mode = listing[index]
            entry = fuse.DIRENT.pack(child, index + 1, len(name), stat.S_IFMT(mode) >> 12)
            entry += name + bytes(-len(name) % 8)
            if len(response) + len(entry) > size:
                break
            response += entry
        return bytes(response)

    def _releasedir(self, _inode: int, body: memoryview) -> bytes:
        self._listings.pop(fuse.NUMBER.unpack_from(body)[0], None)
        return b""

    def _entry(self, attributes: Attributes) -> bytes:
        """Describe an inode to the kernel, which then refers to it until it sends FORGET."""
        self._disk.hold(attributes.inode)
        entry = fuse.ENTRY_OUT.pack(attributes.inode, _CACHE_SECONDS, _CACHE_SECONDS)
        return entry + _packed(attributes)

    def _owner(self, parent: int) -> tuple[int, int]:
        """Return the user and group of a new file in the directory *parent*."""
        directory = self._disk.attributes(parent)
        return (self.caller[0], directory.gid) if directory.mode & stat.S_ISGID else self.caller


def _packed(of: Attributes) -> bytes:
    atime, atime_ns = divmod(of.atime, _NANOSECONDS)
    mtime, mtime_ns = divmod(of.mtime, _NANOSECONDS)
    ctime, ctime_ns = divmod(of.ctime, _NANOSECONDS)
    times = atime, mtime, ctime, atime_ns, mtime_ns, ctime_ns
    return fuse.ATTR.pack(
        of.inode, of.size, of.blocks, *times, of.mode, of.links, of.uid, of.gid, PAGE
    )


def _name(body: memoryview) -> bytes:
    return bytes(body[:-1])


def _two_names(body: memoryview) -> tuple[bytes, bytes]:
    first, _, second = _name(body).partition(b"\0")
    return first, second
