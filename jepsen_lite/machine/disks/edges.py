"""Recognize the calls that would have reached a directory, if no disk were mounted on it.

These functions use a disk's files and may wait for it, so its server must not call them.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from ctypes import c_int
from pathlib import Path
from typing import Final, NamedTuple

from jepsen_lite.machine.disks.seccomp import StoppedCall
from jepsen_lite.machine.threads import read_memory

_AT_FDCWD: Final = -100
_AT_SYMLINK_FOLLOW: Final = 0x400
_PATH_MAX: Final = 4096


class _Mount(NamedTuple):
    parent: int
    device: int


def shares_file_system(path: Path, disk: int) -> bool:
    """Return whether *path* is on the file system on which the device *disk* is mounted."""
    mounts = _mounts()
    below = {mount.parent for mount in mounts.values() if mount.device == disk}
    with _opened(path) as file:
        mount = mounts.get(descriptor_field("self", file, "mnt_id"))
    return mount is not None and any(mounts[at].device == mount.device for at in below & {*mounts})


def path_outside(call: StoppedCall, directory: Path) -> str | None:
    """If a rename or a link fails only because *directory* is a mount, return its path outside.

    Raise PermissionError if the caller is hidden, and another OSError if the call fails anyway.
    """
    arguments = call.arguments
    if call.name in {"rename", "link"}:
        arguments = [_AT_FDCWD, arguments[0], _AT_FDCWD, arguments[1], 0]
    old_name, new_name = _text(call.thread, arguments[1]), _text(call.thread, arguments[3])
    old = _resolve(call.thread, arguments[0], old_name)
    new = _resolve(call.thread, arguments[2], new_name)
    follows = call.name == "linkat" and (arguments[4] & _AT_SYMLINK_FOLLOW or not old_name)
    source, destination = _mount_of(old if follows else old.parent), _mount_of(new.parent)
    disk = _mount_of(directory)
    if source == destination == disk:
        return None
    old.lstat()
    if source == destination and call.name.startswith("rename"):  # of the directory itself?
        for path, other in ((old, new_name), (new, old_name)):
            if os.path.samestat(path.lstat(), directory.stat()):
                return other
    if {source, destination} != {disk, _mounts()[disk].parent}:
        return None
    return new_name if source == disk else old_name or str(old.readlink())


def descriptor_field(process: int | str, descriptor: int, name: str, base: int = 10) -> int:
    """Return one of the numbers that /proc shows for an open file."""
    words = Path(f"/proc/{process}/fdinfo/{descriptor}").read_bytes().split()
    return int(words[words.index(f"{name}:".encode()) + 1], base)


def _text(thread: int, address: int) -> str:
    return os.fsdecode(read_memory(thread, address, _PATH_MAX).partition(b"\0")[0])


def _resolve(thread: int, descriptor: int, name: str) -> Path:
    """Return a path that means for us what *name* means for *thread*."""
    process, path = Path(f"/proc/{thread}"), Path(name)
    aliases = {"/proc/self": "", "/proc/thread-self": "", "/dev/fd": "fd", "/": "root"}
    for prefix, place in aliases.items():
        if path.is_relative_to(prefix):
            return process / place / path.relative_to(prefix)
    number = c_int(descriptor).value
    return process / ("cwd" if number == _AT_FDCWD else f"fd/{number}") / path


def _mount_of(path: Path) -> int:
    with _opened(path) as file:
        return descriptor_field("self", file, "mnt_id")


def _mounts() -> dict[int, _Mount]:
    rows = (line.split() for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n") if line)
    return {
        int(number): _Mount(int(parent), os.makedev(*map(int, device.split(b":"))))
        for number, parent, device, *_ in rows
    }


@contextmanager
def _opened(path: Path) -> Iterator[int]:
    file = os.open(path, os.O_PATH)
    try:
        yield file
    finally:
        os.close(file)
