"""The handlers of calls that create, move or remove names, or that change attributes.

They look at the real directory afterwards, so they also work if the caller is killed meanwhile.
"""

from __future__ import annotations

import errno
import os
import socket
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

from jepsen_lite.machine.disks.model import ROOT
from jepsen_lite.machine.tracing.boot_id import BootId
from jepsen_lite.machine.tracing.call import AT_FDCWD, Call, opened, own_path, status_of
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.gate import Gate, passing_errors_to
from jepsen_lite.machine.tracing.limits import Limits
from jepsen_lite.machine.tracing.mappings import Mappings
from jepsen_lite.machine.tracing.steps import Run, Steps, has_failed
from jepsen_lite.machine.tracing.writes import Writes

AT_SYMLINK_NOFOLLOW: Final = 0x100

_AT_SYMLINK_FOLLOW: Final = 0x400
_RESOLVE_IN_ROOT: Final = 0x10
_SOCKET_PATH_BYTES: Final = 108


class _Place(NamedTuple):
    """A name in a directory, which need not exist."""

    parent: int | None
    """The inode of the directory, or None if it is not one of ours."""
    name: bytes
    path: bytes

    def status(self) -> os.stat_result | None:
        return status_of(self.path, follow=False)


class Names:
    """Repeats changes of names on the model. A *name* is an address, and a *base* a descriptor."""

    def __init__(
        self,
        files: Files,
        mappings: Mappings,
        writes: Writes,
        boot_id: BootId,
        limits: Limits,
        gate: Gate | None,
    ) -> None:
        self._files = files
        self._disk = files.disk
        self._mappings = mappings
        self._writes = writes
        self._boot_id = boot_id
        self._limits = limits
        self._gate = gate

    def open(self, call: Call, name: int, flags: int, base: int = AT_FDCWD) -> Steps:
        """Handle `open`, `creat` and `openat`."""
        is_unnamed = flags & os.O_TMPFILE == os.O_TMPFILE
        if flags & os.O_PATH:
            return
        if not (is_unnamed or flags & (os.O_CREAT | os.O_TRUNC)):
            yield from self._boot_id.open(call, base, name)
            return
        path = call.resolve(base, call.text_at(name), follow=True)
        if is_unnamed:
            yield from self._create_unnamed(call, path)
        elif status_of(path) is None:
            yield from self._create(path)
        elif flags & os.O_TRUNC and self._files.use(path):
            yield from self._writes.truncate(path, 0)
        elif self._files.use(path):
            yield Run.ALONE  # If it were removed first, this call would create it.

    def open_with_options(self, call: Call, base: int, name: int, options: int) -> Steps:
        """Handle `openat2`."""
        flags = call.number_at(options)
        if call.number_at(options + 16) & _RESOLVE_IN_ROOT and flags & (os.O_CREAT | os.O_TRUNC):
            raise OSError(errno.EOPNOTSUPP, "RESOLVE_IN_ROOT")
        return self.open(call, name, flags, base)

    def make(self, call: Call, name: int, base: int = AT_FDCWD, target: int = 0) -> Steps:
        """Handle `mkdir`, `mknod` and `symlink`."""
        path = call.resolve(base, call.text_at(name), follow=False)
        if self._gate:
            kind, text = call.name.removesuffix("at"), call.text_at(target)
            with self._place(path) as place, passing_errors_to(call):
                if place.parent and not place.status():
                    self._gate.admit_name(kind, place.parent, place.name, text)
        if not call.is_skipped:
            yield from self._create(path)

    def bind(self, call: Call, address: int, length: int) -> Steps:
        """Handle `bind`, which creates a file for a Unix socket."""
        size = min((length & 0xFFFF_FFFF) - 2, _SOCKET_PATH_BYTES)
        is_unix = int.from_bytes(call.read(address, 2), "little") == socket.AF_UNIX
        if is_unix and size > 0 and (name := call.text_at(address + 2, size)):
            yield from self._create(call.resolve(AT_FDCWD, name, follow=False))

    def link(
        self,
        call: Call,
        name: int,
        new_name: int,
        base: int = AT_FDCWD,
        new_base: int = AT_FDCWD,
        flags: int = 0,
    ) -> Steps:
        """Handle `link`."""
        text = call.text_at(name)
        follow = bool(flags & _AT_SYMLINK_FOLLOW) or not text
        path = call.resolve(base, text, follow=follow)
        inode = self._files.inode_of(os.stat(path, follow_symlinks=follow))
        with self._place(call.resolve(new_base, call.text_at(new_name), follow=False)) as new:
            if inode and new.parent:
                was_free = new.status() is None
                if not has_failed((yield Run.ALONE)) and was_free and new.status():
                    self._disk.link(inode, new.parent, new.name)
            elif inode or new.parent:
                self._limits.refuse_to_cross(call, new.path if inode else path)

    def remove(self, call: Call, name: int, base: int = AT_FDCWD) -> Steps:
        """Handle `unlink` and `rmdir`."""
        with self._place(call.resolve(base, call.text_at(name), follow=False)) as place:
            if place.parent:
                status = self._prepare_to_lose(place)
                if not has_failed((yield Run.ALONE)) and status and not place.status():
                    remove = self._disk.rmdir if stat.S_ISDIR(status.st_mode) else self._disk.unlink
                    remove(place.parent, place.name)
            elif self._files.inode_of(place.status()) == ROOT and not os.listdir(place.path):
                call.set_result(-errno.EBUSY)  # as for a mount point

    def rename(
        self,
        call: Call,
        name: int,
        new_name: int,
        base: int = AT_FDCWD,
        new_base: int = AT_FDCWD,
        flags: int = 0,
    ) -> Steps:
        """Handle `rename`."""
        with (
            self._place(call.resolve(base, call.text_at(name), follow=False)) as old,
            self._place(call.resolve(new_base, call.text_at(new_name), follow=False)) as new,
        ):
            moved = self._files.inode_of(old.status())
            if old.parent and new.parent:
                self._prepare_to_lose(new)
                if moved:  # ext4 writes back a file that replaces another, with its stores.
                    self._mappings.collect(moved)
                result = yield Run.ALONE
                if not has_failed(result) and self._files.inode_of(old.status()) != moved:
                    extra = [flags & 0xFFFF_FFFF] if flags & 0xFFFF_FFFF else []
                    self._disk.rename(old.parent, old.name, new.parent, new.name, *extra)
                    if moved and (status := new.status()):  # XFS stamps a directory that moves.
                        self._files.copy_time(moved, status)
            elif ROOT in {moved, self._files.inode_of(new.status())}:
                os.lstat(old.path)
                outside = new.path if moved == ROOT else old.path
                self._limits.refuse_to_cross(call, outside, errno.EBUSY)
            elif old.parent or new.parent:
                os.lstat(old.path)  # Without a file to move, the call fails by itself.
                self._limits.refuse_to_cross(call, new.path if old.parent else old.path)

    def set_attributes(
        self, call: Call, fields: str, name: int = 0, base: int = AT_FDCWD, flags: int = 0
    ) -> Steps:
        """Handle `chmod`, `chown` and `utime`, which can change the given *fields*."""
        text = call.text_at(name)
        follow = not (text and flags & AT_SYMLINK_NOFOLLOW)
        path = call.resolve(base, text, follow=follow)
        status = os.stat(path, follow_symlinks=follow)
        inode = self._files.keep(path, status)
        if not inode:
            return
        self._mappings.collect(inode)
        if not has_failed((yield Run.ALONE)):
            status = os.fstat(self._files.descriptors[inode])
            values = {
                "mode": stat.S_IMODE(status.st_mode),
                "uid": status.st_uid,
                "gid": status.st_gid,
                "atime": status.st_atime_ns,
                "mtime": status.st_mtime_ns,
            }
            self._disk.change_attributes(inode, **{one: values[one] for one in fields.split()})

    @contextmanager
    def _place(self, path: bytes) -> Iterator[_Place]:
        """Yield the place of *path*, in a form that outlives the calling thread."""
        folder, name = os.path.split(path)
        with opened(folder, os.O_PATH | os.O_DIRECTORY) as descriptor:
            parent = self._files.inode_of(os.fstat(descriptor))
            yield _Place(parent, name, own_path(descriptor) + b"/" + name)
            if parent:
                self._files.copy_time(parent, os.fstat(descriptor))

    def _create(self, path: bytes) -> Steps:
        with self._place(path) as place:
            # Outside too, this runs alone, so that a name which another call lacks stays missing.
            was_free = place.status() is None
            yield Run.ALONE  # Even an `open` that fails can leave a new file.
            if not (place.parent and was_free and (status := place.status())):
                return
            where, owner = (place.parent, place.name), (status.st_uid, status.st_gid)
            if stat.S_ISREG(status.st_mode):
                made = self._disk.create(*where, status.st_mode, *owner)
            elif stat.S_ISDIR(status.st_mode):
                made = self._disk.mkdir(*where, status.st_mode, *owner)
            elif stat.S_ISLNK(status.st_mode):
                made = self._disk.symlink(*where, os.readlink(place.path), *owner)
            else:
                made = self._disk.mknod(*where, status.st_mode, *owner)
            self._files.add(status, made.inode)

    def _create_unnamed(self, call: Call, folder: bytes) -> Steps:
        if not self._files.inode_of(os.stat(folder)):
            return
        descriptor = yield Run.ALONE
        if descriptor is not None and descriptor >= 0:
            with opened(call.file(descriptor), os.O_PATH) as file:
                status = os.fstat(file)
                made = self._disk.create_unnamed(status.st_mode, status.st_uid, status.st_gid)
                self._files.add(status, made.inode)
                self._files.keep(own_path(file), status)

    def _prepare_to_lose(self, place: _Place) -> os.stat_result | None:
        """Return the status of the file that is about to lose its name, and keep it open."""
        if not (status := place.status()):
            return None
        if not (inode := self._files.keep(place.path, status)):
            if place.name != b"..":
                self._files.note_difference(os.path.realpath(place.path))
        elif stat.S_ISREG(status.st_mode):
            self._files.check_size(inode)
            self._files.wasted_bytes += status.st_size
            self._mappings.collect(inode)
        return status
