"""The operations on directories and attributes."""

from __future__ import annotations

import errno
import stat
from typing import Final

from jepsen_lite.machine.disks.model.changes import (
    CHANGE_COST,
    AttributeChange,
    Binding,
    NameChange,
    NameChangeKind,
)
from jepsen_lite.machine.disks.model.inodes import (
    INODE_COST,
    NAME_COST,
    Attributes,
    Directory,
    File,
    Inode,
    error,
)
from jepsen_lite.machine.disks.model.volume import Volume

NOREPLACE: Final = 1
EXCHANGE: Final = 2

_MAX_NAME: Final = 255
_MAX_TARGET: Final = 4095


class Names(Volume):
    """The part of `Disk` that deals with names. It leaves permission checks to the kernel."""

    def lookup(self, parent: int, name: bytes) -> Attributes:
        """Return the attributes of *name* in the directory *parent*."""
        directory = self._directory(parent)
        if name == b".":
            return directory.attributes()
        if name == b"..":
            return (directory.parent or directory).attributes()
        return _child(directory, name).attributes()

    def attributes(self, inode: int) -> Attributes:
        """Return the attributes of *inode*."""
        return self._inode(inode).attributes()

    def set_attributes(
        self,
        inode: int,
        *,
        mode: int | None = None,
        uid: int | None = None,
        gid: int | None = None,
        atime: int | None = None,
        mtime: int | None = None,
    ) -> Attributes:
        """Copy attributes from a real file. Unlike `change_attributes`, this is not a call."""
        found = self._inode(inode)
        if mode is not None:
            found.mode = stat.S_IFMT(found.mode) | stat.S_IMODE(mode)
        found.uid = found.uid if uid is None else uid
        found.gid = found.gid if gid is None else gid
        found.atime = found.atime if atime is None else atime
        found.mtime = found.mtime if mtime is None else mtime
        self._touch(found)
        return found.attributes()

    def change_attributes(self, inode: int, **values: int) -> None:
        """Do what `chmod`, `chown` and `utime` do. The keywords are those of `set_attributes`."""
        found = self._inode(inode)
        old = {"mode": stat.S_IMODE(found.mode), "uid": found.uid, "gid": found.gid}
        if changed := {name for name, value in values.items() if value != old.get(name)}:
            self._record(AttributeChange(found))
            self._journal.save_metadata(found)
            found.revision += changed != {"mode"}
        self.set_attributes(inode, **values)
        self._trim_journal()

    def listing(self, inode: int) -> list[tuple[bytes, int, int]]:
        """Return the name, the inode and the mode of each entry, starting with the two dots."""
        directory = self._directory(inode)
        dots = {b".": directory, b"..": directory.parent or directory}
        return [(name, each.number, each.mode) for name, each in (dots | directory.cached).items()]

    def create(self, parent: int, name: bytes, mode: int, uid: int = 0, gid: int = 0) -> Attributes:
        """Create a regular file."""
        return self._create(File, parent, name, stat.S_IFREG | stat.S_IMODE(mode), uid, gid)

    def create_unnamed(self, mode: int, uid: int = 0, gid: int = 0) -> Attributes:
        """Create a file without a name, as `O_TMPFILE` does. The caller must `hold` it next."""
        file = self._new_inode(File, stat.S_IFREG | stat.S_IMODE(mode), uid, gid, b"")
        file.unnamed = True
        self._writes += 1
        return file.attributes()

    def mknod(self, parent: int, name: bytes, mode: int, uid: int = 0, gid: int = 0) -> Attributes:
        """Create a socket, a FIFO or a regular file."""
        if stat.S_IFMT(mode) in {0, stat.S_IFREG}:
            return self.create(parent, name, mode, uid, gid)
        if stat.S_IFMT(mode) not in {stat.S_IFSOCK, stat.S_IFIFO}:
            raise error(errno.EPERM)
        return self._create(Inode, parent, name, mode, uid, gid)

    def mkdir(self, parent: int, name: bytes, mode: int, uid: int = 0, gid: int = 0) -> Attributes:
        """Create a directory."""
        return self._create(Directory, parent, name, stat.S_IFDIR | stat.S_IMODE(mode), uid, gid)

    def symlink(
        self, parent: int, name: bytes, target: bytes, uid: int = 0, gid: int = 0
    ) -> Attributes:
        """Create a symbolic link."""
        if not 0 < len(target) <= _MAX_TARGET:
            raise error(errno.ENAMETOOLONG if target else errno.ENOENT)
        return self._create(Inode, parent, name, stat.S_IFLNK | 0o777, uid, gid, bytes(target))

    def readlink(self, inode: int) -> bytes:
        """Return the target of a symbolic link."""
        if target := self._inode(inode).target:
            return target
        raise error(errno.EINVAL)

    def link(self, inode: int, parent: int, name: bytes) -> Attributes:
        """Give *inode* another name."""
        found, directory = self._inode(inode), self._directory(parent)
        _check_unused(directory, name)
        if isinstance(found, Directory):
            raise error(errno.EPERM)
        if not found.links and not found.unnamed:
            raise error(errno.ENOENT)
        self._reserve(NAME_COST + CHANGE_COST)
        found.unnamed = False
        self._bind("link", Binding(directory, name, found))
        return found.attributes()

    def unlink(self, parent: int, name: bytes) -> None:
        """Remove a name that is not a directory."""
        directory = self._directory(parent)
        _check_removable(_child(directory, name), as_directory=False)
        self._bind("remove", Binding(directory, name, None))

    def rmdir(self, parent: int, name: bytes) -> None:
        """Remove an empty directory."""
        directory = self._directory(parent)
        _check_removable(_child(directory, name), as_directory=True)
        self._bind("remove", Binding(directory, name, None))

    def rename(
        self, parent: int, name: bytes, new_parent: int, new_name: bytes, flags: int = 0
    ) -> None:
        """Move a name. *flags* is 0, `NOREPLACE` or `EXCHANGE`."""
        if flags not in {0, NOREPLACE, EXCHANGE}:
            raise error(errno.EINVAL)
        source, destination = self._directory(parent), self._directory(new_parent)
        moved = _child(source, name)
        other = (
            _child(destination, new_name) if flags == EXCHANGE else destination.cached.get(new_name)
        )
        if flags == NOREPLACE or not other:
            _check_unused(destination, new_name)
        if any(each is moved for each in destination.ancestry()):
            raise error(errno.EINVAL)
        if any(each is other for each in source.ancestry()):
            raise error(errno.EINVAL if flags == EXCHANGE else errno.ENOTEMPTY)
        if other is moved:
            return
        if other and flags != EXCHANGE:
            _check_removable(other, as_directory=isinstance(moved, Directory))
            if self._ext4 and isinstance(moved, File):
                self._start_writeback(moved)
        left = Binding(source, name, other if flags == EXCHANGE else None)
        self._bind("rename", left, Binding(destination, new_name, moved))

    def _directory(self, number: int) -> Directory:
        found = self._inode(number)
        if not isinstance(found, Directory):
            raise error(errno.ENOTDIR)
        return found

    def _create(
        self,
        kind: type[Inode],
        parent: int,
        name: bytes,
        mode: int,
        uid: int,
        gid: int,
        target: bytes = b"",
    ) -> Attributes:
        directory = self._directory(parent)
        _check_unused(directory, name)
        if directory.mode & stat.S_ISGID:
            gid = directory.gid
            mode |= stat.S_ISGID if kind is Directory else 0
        inode = self._new_inode(kind, mode, uid, gid, target)
        self._bind("create", Binding(directory, name, inode))
        inode.created_at = inode.reshaped_at = self._journal.position
        return inode.attributes()

    def _new_inode(self, kind: type[Inode], mode: int, uid: int, gid: int, target: bytes) -> Inode:
        self._refuse_if_full()
        self._reserve(INODE_COST + len(target) + NAME_COST + CHANGE_COST)
        self._last_number += 1
        inode = self._inodes[self._last_number] = kind(self._last_number, mode, uid, gid, self._now)
        inode.target = target
        return inode

    def _bind(self, kind: NameChangeKind, *bindings: Binding) -> None:
        """Change names in the cache, and record that in the journal."""
        change = NameChange(kind, *bindings)
        self._record(change)
        for directory, name, _ in bindings:
            if old := directory.cached.pop(name, None):
                count_link(directory, old, -1)
        for directory, name, new in bindings:
            self._stamp(directory)
            if new:
                add_name(directory, name, new)
        for inode in change.inodes:
            self._touch(inode)
            self._settle(inode)
        self._writes += 1
        self._trim_journal()


def add_name(directory: Directory, name: bytes, inode: Inode) -> None:
    """Enter *inode* into the cache of *directory*."""
    directory.cached[name] = inode
    count_link(directory, inode, 1)
    if isinstance(inode, Directory):
        inode.parent, inode.name = directory, name


def count_link(directory: Directory, inode: Inode, step: int) -> None:
    """Count one name more or less. A subdirectory also has its two dots."""
    inode.links += step
    if isinstance(inode, Directory):
        inode.links += step
        directory.links += step


def _child(directory: Directory, name: bytes) -> Inode:
    if found := directory.cached.get(name):
        return found
    raise error(errno.ENAMETOOLONG if len(name) > _MAX_NAME else errno.ENOENT)


def _check_unused(directory: Directory, name: bytes) -> None:
    if name in directory.cached or name in {b".", b".."}:
        raise error(errno.EEXIST)
    if len(name) > _MAX_NAME:
        raise error(errno.ENAMETOOLONG)
    if b"/" in name or b"\0" in name:
        raise error(errno.EINVAL)
    if not name or not directory.links:
        raise error(errno.ENOENT)


def _check_removable(inode: Inode, *, as_directory: bool) -> None:
    if isinstance(inode, Directory) != as_directory:
        raise error(errno.ENOTDIR if as_directory else errno.EISDIR)
    if isinstance(inode, Directory) and inode.cached:
        raise error(errno.ENOTEMPTY)
