"""Give this process a read-only view of the machine's files, in which only its own are writable.

A read-only mount would still let it connect to a Unix socket, and write to a named pipe. An overlay
has inodes of its own, on which nothing listens, so the whole view consists of overlays.
"""

from __future__ import annotations

import ctypes
import os
import re
import struct
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.namespaces.privileges import call_libc

TEMPORARY: Final = Path("/tmp")  # noqa: S108

_MS_RDONLY, _MS_BIND, _MS_REC, _MS_PRIVATE = 1, 1 << 12, 1 << 14, 1 << 18
_SYS_MOUNT_SETATTR, _AT_FDCWD, _AT_RECURSIVE = 442, -100, 0x8000

_OF_THE_KERNEL: Final = (Path("/proc"), Path("/sys"))
_DEVICES: Final = ("null", "zero", "full", "random", "urandom")
_LINKS: Final = {"fd": "", "stdin": "/0", "stdout": "/1", "stderr": "/2"}


def enter(
    stage: Path, folder: Path, copy: Path, temporary: Path, installed: Sequence[Path]
) -> None:
    """Enter a view in which *folder* is *copy*, and /tmp is *temporary*. Raise OSError.

    The directories *installed* in *folder* stay visible, read-only, and so do those in /tmp.
    *stage* is an empty directory. The process must have a mount namespace of its own.
    """
    _mount("", Path("/"), flags=_MS_REC | _MS_PRIVATE)
    parents = {parent for point in _mount_points() for parent in point.parents}
    _mount("tmpfs", stage, "tmpfs")
    root, original, empty = stage / "root", stage / "original", stage / "empty"
    for directory in (root, original, empty):
        directory.mkdir()
    _mount("tmpfs", original, "tmpfs")
    _show(Path("/"), original, parents, empty)
    _make_read_only(original)
    _bind(original, root)
    _add_devices(root / "dev")

    def place(source: Path, path: Path) -> None:
        _below(root, path).mkdir(parents=True, exist_ok=True)
        _bind(source, _below(root, path))

    place(temporary, TEMPORARY)
    for path in _below(original, TEMPORARY).iterdir():
        with suppress(OSError):  # It may have vanished, or belong to another user.
            if path.is_dir() and not path.is_symlink():
                place(path, TEMPORARY / path.name)
    place(copy, folder)
    for path in installed:
        place(_below(original, path), path)
    os.chroot(root)
    os.chdir(folder)


def _show(path: Path, view: Path, parents: Collection[Path], empty: Path) -> None:
    """Make the directory *view* show *path*. An overlay cannot cover the *parents* of mounts."""
    if path in _OF_THE_KERNEL:
        _bind(path, view)
    elif path == Path("/dev"):
        return
    elif path not in parents:
        with suppress(OSError):  # What cannot be shown safely stays empty.
            _overlay(path, view, empty)
    else:
        with suppress(OSError), os.scandir(path) as entries:
            for entry in entries:
                with suppress(OSError):  # It may have vanished, or belong to another user.
                    _show_entry(entry, view / entry.name, parents, empty)


def _show_entry(
    entry: os.DirEntry[str], view: Path, parents: Collection[Path], empty: Path
) -> None:
    path = Path(entry.path)
    if path.is_symlink():
        view.symlink_to(path.readlink())
    elif path.is_dir():
        view.mkdir()
        _show(path, view, parents, empty)
    elif path.is_file():  # Unlike the entry, this sees a socket that is mounted over a file.
        view.touch()
        _bind(path, view)


def _overlay(path: Path, view: Path, empty: Path) -> None:
    layers = [os.open(one, os.O_PATH) for one in (path, empty)]  # A name may have a comma.
    try:
        names = ":".join(f"/proc/self/fd/{layer}" for layer in layers)
        _mount("overlay", view, "overlay", _MS_RDONLY, f"lowerdir={names}")
    finally:
        for layer in layers:
            os.close(layer)


def _add_devices(view: Path) -> None:
    _mount("tmpfs", view, "tmpfs")
    for name in _DEVICES:
        (view / name).touch()
        _bind(Path("/dev", name), view / name)
    for name, descriptor in _LINKS.items():
        (view / name).symlink_to(f"/proc/self/fd{descriptor}")
    (view / "shm").mkdir()


def _mount_points() -> list[Path]:
    def unescape(found: re.Match[bytes]) -> bytes:
        return bytes([int(found[1], 8)])

    fields = (line.split()[4] for line in Path("/proc/self/mountinfo").read_bytes().splitlines())
    return [Path(os.fsdecode(re.sub(rb"\\([0-7]{3})", unescape, field))) for field in fields]


def _below(root: Path, path: Path) -> Path:
    return root / path.relative_to("/")


def _bind(source: Path, target: Path) -> None:
    _mount(source, target, flags=_MS_BIND | _MS_REC)


def _mount(
    source: str | Path, target: Path, kind: str = "", flags: int = 0, options: str = ""
) -> None:
    arguments = os.fsencode(source), bytes(target), kind.encode()
    call_libc("mount", *arguments, ctypes.c_ulong(flags), options.encode())


def _make_read_only(top: Path) -> None:
    change = struct.pack("4Q", _MS_RDONLY, 0, 0, 0)
    arguments = _AT_FDCWD, bytes(top), _AT_RECURSIVE, change, ctypes.c_size_t(len(change))
    call_libc("syscall", _SYS_MOUNT_SETATTR, *arguments)
