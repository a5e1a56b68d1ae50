"""Catch a process in the act of reading its clock.

libfaketime opens the node's offset file for each reading. inotify would report that, but not which
process did it, and a wrapper script reads the clock too. So we take a lease on the file (see
`fcntl(2)`). The next process that opens it has to wait, for some milliseconds, until we give the
lease up, and meanwhile /proc/locks names it. The kernel ends the lease if the harness dies.
"""

from __future__ import annotations

import re
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

if sys.platform != "win32":
    import fcntl

POLL_SECONDS: Final = 0.002
GAP_SECONDS: Final = 0.02
"""The pause after each lease, so that a process which reads the clock often can still work."""

_WAITING: Final = re.compile(rb"-> +LEASE +BREAKER +\w+ +(\d+) ")


def await_reader(path: Path, is_wanted: Callable[[int], bool], stop: threading.Event) -> bool:
    """Block until a wanted process opens *path*. Return False if *stop* is set first.

    Raise `OSError` if the file system has no leases.
    """
    with path.open("rb") as file:
        while not stop.is_set():
            with suppress(BlockingIOError):  # a process has the file open
                if _catch(file.fileno(), is_wanted, stop):
                    return True
                stop.wait(GAP_SECONDS)
            stop.wait(POLL_SECONDS)
    return False


def _catch(descriptor: int, is_wanted: Callable[[int], bool], stop: threading.Event) -> bool:
    """Hold a lease until the file is opened, and return whether a wanted process opened it."""
    # The default, SIGIO, would kill us. Giving up a lease restores that default.
    fcntl.fcntl(descriptor, fcntl.F_SETSIG, signal.SIGURG)
    fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_WRLCK)
    try:
        while fcntl.fcntl(descriptor, fcntl.F_GETLEASE) == fcntl.F_WRLCK:
            if stop.wait(POLL_SECONDS):
                return False
        waiting = _WAITING.findall(Path("/proc/locks").read_bytes())
        return any(is_wanted(int(pid)) for pid in waiting)
    finally:
        with suppress(OSError):  # the kernel ends a lease that has blocked a process for long
            fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_UNLCK)
