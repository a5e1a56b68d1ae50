"""Close the descriptors that a forked process has inherited."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import suppress

if sys.platform != "win32":
    import fcntl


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
