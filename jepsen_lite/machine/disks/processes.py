"""Find the processes that use the disks, through /proc."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

_PENDING: Final = re.compile(rb"^(?:SigPnd|ShdPnd):\s+([0-9a-f]+)$", re.MULTILINE)
_SHARED_MAPPING: Final = re.compile(rb"^\S+ ...s \S+ (\w+):(\w+) (\d+)", re.MULTILINE)


def is_being_killed(thread: int) -> bool:
    """Return whether SIGKILL is pending for *thread*, as it is for each thread of a dying one."""
    try:
        status = Path(f"/proc/{thread}/status").read_bytes()
    except OSError:
        return False
    return any(int(mask, 16) >> (signal.SIGKILL - 1) & 1 for mask in _PENDING.findall(status))


def sharing_mounts_with(pid: int) -> list[int]:
    """Return the other living processes in the mount namespace of process *pid*."""
    if (namespace := _mount_namespace(pid)) is None:
        return []
    return [other for other in _pids() if other != pid and _mount_namespace(other) == namespace]


def mapped_inodes(devices: Collection[int]) -> dict[int, set[int]]:
    """Return the inodes on each of *devices* of which a process has a shared mapping.

    Paths would not do, because a container sees a disk under a path of its own.
    """
    mounts = [b" %d:%d " % (os.major(device), os.minor(device)) for device in devices]
    has_disk: dict[str | None, bool] = {None: False}
    found: dict[int, set[int]] = {}
    for pid in _pids():
        with suppress(OSError):
            if (namespace := _mount_namespace(pid)) not in has_disk:
                table = Path(f"/proc/{pid}/mountinfo").read_bytes()
                has_disk[namespace] = any(mount in table for mount in mounts)
            maps = Path(f"/proc/{pid}/maps").read_bytes() if has_disk[namespace] else b""
            for major, minor, inode in _SHARED_MAPPING.findall(maps):
                if (device := os.makedev(int(major, 16), int(minor, 16))) in devices:
                    found.setdefault(device, set()).add(int(inode))
    return found


def _pids() -> list[int]:
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]  # noqa: PTH208  # only names


def _mount_namespace(pid: int) -> str | None:
    with suppress(OSError):  # it has exited, or it belongs to another user
        return os.readlink(f"/proc/{pid}/ns/mnt")  # noqa: PTH115  # the text is not a path
    return None
