"""The descriptors of this process: close those that it has inherited, and allow for more."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

if sys.platform != "win32":
    import fcntl
    import resource

OPEN_MAX: Final = 10_240
"""The most descriptors that macOS is sure to allow. The usual soft limit is 1,024 or less."""


def allow_descriptors(count: int) -> None:
    """Raise the limit of this process and its future children to *count*, as far as it may."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with suppress(ValueError, OSError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(count, hard)), hard))


def share_in_use(pid: int) -> float:
    """Return the share of its descriptors that the process *pid* has open, or 0 if unknown."""
    with suppress(OSError):
        if sys.platform == "linux":
            limit, _ = resource.prlimit(pid, resource.RLIMIT_NOFILE)
            return len(os.listdir(f"/proc/{pid}/fd")) / limit  # noqa: PTH208
    return 0


def close_all_but(*kept: int) -> None:
    """Close each open descriptor that is not *kept*.

    In some builds of Python, `os.closerange` tries every number, and the limit can be 2**30.
    """
    for descriptor in set(map(int, os.listdir("/proc/self/fd"))) - set(kept):  # noqa: PTH208
        with suppress(OSError):  # the listing includes its own descriptor
            os.close(descriptor)


def open_directories() -> Iterator[int]:
    """Yield the descriptors that were opened with `O_DIRECTORY`. No file system is consulted."""
    for descriptor in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208
        with suppress(OSError):
            if fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_DIRECTORY:
                yield descriptor
