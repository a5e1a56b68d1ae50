"""Mount disks in a private mount namespace, and let processes outside it see their files.

Outside, a node's directory is a symlink that leads into the namespace, through /proc/PID/root.
Inside, it must be a real directory, because programs treat a symlink differently. Nothing can be
mounted on a symlink, so a tmpfs covers the directory's parent. It holds the mount point, the real
parent under the name `OUTSIDE`, and a symlink to each of the directory's siblings.

The kernel removes the namespace and its mounts when the last process in it has exited.
"""

from __future__ import annotations

import ctypes
import os
import shutil
import stat
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.namespaces.obstacles import fuse_device
from jepsen_lite.machine.namespaces.privileges import (
    CAP_SYS_ADMIN,
    CLONE_NEWNS,
    call_libc,
    create_user_namespace,
    find_nsenter,
    is_root_with,
    step,
    user_namespace_options,
)
from jepsen_lite.machine.proxy.server import CommandRefused

OUTSIDE: Final = ".outside"

_MS_NOSUID: Final = 0x2
_MS_NODEV: Final = 0x4
_MS_NOATIME: Final = 0x400
_MS_BIND: Final = 0x1000
_MS_REC: Final = 0x4000
_MS_SLAVE: Final = 0x8_0000
_MNT_DETACH: Final = 0x2
_SYS_MOUNT_SETATTR: Final = 442
_AT_FDCWD: Final = -100
_AT_RECURSIVE: Final = 0x8000
_MOUNT_ATTR_RDONLY: Final = 0x1


class Mounts:
    """Moves this process to a new mount namespace. Raises CommandRefused if that is forbidden.

    If the process *beside* has its own user namespace, we join it, because a node can only be in
    one. This process must not have started a thread yet.

    With *in_place*, a mount hides the directory, and only our descendants can use it. A missing
    directory is created in the namespace alone.
    """

    def __init__(self, beside: int | None, *, in_place: bool = False) -> None:
        if sys.platform != "linux":
            raise CommandRefused("the disks need Linux. Use a virtual machine that runs it.")
        self._in_place = in_place
        self.nsenter = [] if in_place else [find_nsenter(), f"--mount=/proc/{os.getpid()}/ns/mnt"]
        """The start of a command that enters the namespace."""
        self.only_owner: tuple[int, int] | None = None
        """The only user and group that exist in the namespace, unless all of them do."""
        if not in_place:
            os.close(_open_device())
        self._real_root = os.open("/", os.O_PATH)
        self._mounted: set[Path] = set()
        if _enter_user_namespace(beside):
            self.nsenter += user_namespace_options()
            self.only_owner = os.geteuid(), os.getegid()
        with step("create a mount namespace"):
            call_libc("unshare", CLONE_NEWNS)
            _mount("none", Path("/"), None, _MS_REC | _MS_SLAVE)  # no mount may reach the host

    def outside(self, path: Path) -> Path:
        """Return a path to what processes outside the namespace find at the resolved *path*."""
        return Path(f"/proc/self/fd/{self._real_root}{path}")

    def mount(self, directory: Path) -> int:
        """Mount a new FUSE connection at *directory*, in place of any earlier one. Return it."""
        device = _open_device()
        options = f"fd={device},rootmode={stat.S_IFDIR:o},default_permissions"
        options += f",user_id={os.geteuid()},group_id={os.getegid()}"
        if self.only_owner is None:  # in a user namespace, this would lock out the harness
            options += ",allow_other"
        with step("mount a file system"):
            if directory in self._mounted:
                _unmount(directory)
            elif self._in_place:
                self._provide(directory)
            else:
                self._make_mount_point(directory)
            self._mounted.add(directory)
            _mount("jepsen-lite", directory, "fuse", _MS_NOSUID | _MS_NODEV | _MS_NOATIME, options)
        return device

    def mount_empty(self, directory: Path) -> None:
        """Hide *directory* under a fresh tmpfs with its mode, and its owner unless *in_place*."""
        with step("mount a file system"):
            owner = self.only_owner
            if self._in_place:
                self._provide(directory)
                owner = os.geteuid(), os.getegid()
            status = directory.stat()
            uid, gid = owner or (status.st_uid, status.st_gid)
            options = f"mode={stat.S_IMODE(status.st_mode):o},uid={uid},gid={gid}"
            _mount("jepsen-lite", directory, "tmpfs", _MS_NOSUID | _MS_NODEV, options)

    def unmount(self, directory: Path) -> None:
        """Remove the mount at *directory*, whose connection must be closed."""
        self._mounted.discard(directory)
        with suppress(OSError):  # the mounts are gone if someone has deleted the parent
            _unmount(directory)
            if self._in_place:
                return
            directory.rmdir()
            if not self._is_covered(directory.parent):
                self._uncover(directory.parent)

    def _provide(self, directory: Path) -> None:
        """If *directory* is missing, replace its nearest ancestor with a view that includes it."""
        ancestor = next(filter(os.path.isdir, (directory, *directory.parents)))
        if ancestor == directory:
            return
        here, real = Path.cwd(), os.open(ancestor, os.O_PATH)
        self.mount_empty(ancestor)
        view = ancestor if ancestor.name else Path("/..")  # Only ".." enters a mount on the root.
        view.chmod(0o755)
        (view / directory.relative_to(ancestor)).mkdir(parents=True)
        with suppress(PermissionError):
            for child in Path(f"/proc/self/fd/{real}").iterdir():
                with suppress(OSError):
                    _show(child, view / child.name)
        os.close(real)
        if view != ancestor:
            os.chroot(view)
            os.chdir(here)

    def _make_mount_point(self, directory: Path) -> None:
        if not self._is_covered(directory.parent):
            self._cover(directory.parent)
        directory.unlink(missing_ok=True)  # it may have been another disk's sibling
        directory.mkdir(0)

    def _is_covered(self, parent: Path) -> bool:
        return any(directory.parent == parent for directory in self._mounted)

    def _cover(self, parent: Path) -> None:
        real = os.open(parent, os.O_PATH)
        try:
            self.mount_empty(parent)
            (parent / OUTSIDE).mkdir()
            bind(Path(f"/proc/self/fd/{real}"), parent / OUTSIDE)
        finally:
            os.close(real)

    def _uncover(self, parent: Path) -> None:
        """Remove the tmpfs, and keep what the node has created in it."""
        for path in parent.iterdir():
            if path.name != OUTSIDE and not path.is_symlink():
                with suppress(OSError):
                    shutil.move(path, parent / OUTSIDE / path.name)
        _unmount(parent)


def bind(source: Path, target: Path, *, recursive: bool = False) -> None:
    """Show *source* at *target*, with the mounts below it if *recursive*."""
    _mount(str(source), target, None, _MS_BIND | (_MS_REC if recursive else 0))


def make_read_only(path: Path) -> bool:
    """Forbid changes at and below *path* in this namespace. That fails before Linux 5.12."""
    change = (ctypes.c_uint64 * 4)(_MOUNT_ATTR_RDONLY)
    size = ctypes.c_size_t(ctypes.sizeof(change))
    try:
        bind(path, path, recursive=True)
        call_libc(
            "syscall", _SYS_MOUNT_SETATTR, _AT_FDCWD, bytes(path), _AT_RECURSIVE, change, size
        )
    except OSError:
        return False
    return True


def way_in(pid: int, path: Path) -> Path:
    """Return a path that leads from outside to *path* in the mount namespace of process *pid*."""
    return Path(f"/proc/{pid}/root{path}")


def show_siblings(pid: int, directory: Path) -> None:
    """Make what is next to *directory* visible in the namespace of *pid*. Call it from outside."""
    for sibling in directory.parent.iterdir():
        with suppress(OSError):  # it is visible already
            way_in(pid, sibling).symlink_to(Path(OUTSIDE, sibling.name))


def _show(source: Path, target: Path) -> None:
    """Make *source* visible under the new name *target*."""
    if source.is_symlink():
        target.symlink_to(source.readlink())
        return
    if source.is_dir():
        target.mkdir()
    else:
        target.touch(exist_ok=False)
    bind(source, target, recursive=True)


def _open_device() -> int:
    name = fuse_device()
    with step(f"open {name}"):
        return os.open(name, os.O_RDWR | os.O_NONBLOCK)


def _enter_user_namespace(beside: int | None) -> bool:
    """Gain the right to mount. Return whether that took a user namespace."""
    if beside is not None:
        with (
            step("join the network's user namespace"),
            Path(f"/proc/{beside}/ns/user").open("rb") as theirs,
        ):
            if not os.path.samestat(os.fstat(theirs.fileno()), Path("/proc/self/ns/user").stat()):
                call_libc("setns", theirs.fileno(), 0)
                return True
    if is_root_with(CAP_SYS_ADMIN):
        return False
    create_user_namespace()
    return True


def _mount(source: str, target: Path, kind: str | None, flags: int, options: str = "") -> None:
    call_libc(
        "mount", source.encode(), bytes(target), kind and kind.encode(), flags, options.encode()
    )


def _unmount(target: Path) -> None:
    call_libc("umount2", bytes(target), _MNT_DETACH)
