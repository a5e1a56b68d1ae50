"""Find libfaketime, and make a copy of it that changes nothing but the wall clock."""

from __future__ import annotations

import os
import sys
import sysconfig
from pathlib import Path
from typing import Final

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.clocks.elf import without_exports

VARIABLE: Final = "JEPSEN_LITE_LIBFAKETIME"
"""The environment variable that holds the library's path, if it is in none of the usual places."""

NAME: Final = "libfaketimeMT.so.1"
"""The build for programs with threads. In the other one, two threads can garble the offset."""

SETTINGS: Final = {
    "FAKETIME_NO_CACHE": "1",
    "FAKETIME_DONT_FAKE_MONOTONIC": "1",
    "FAKETIME_FORCE_MONOTONIC_FIX": "0",  # with it, monotonic waits time out at once
    "FAKETIME_DISABLE_SHM": "1",
    "NO_FAKE_STAT": "1",  # a jump does not change the times of existing files
    "FAKE_UTIME": "0",
}

_TIMERS: Final = frozenset(
    {b"clock_nanosleep", b"timer_settime", b"timer_gettime", b"timerfd_settime", b"timerfd_gettime"}
)
"""libfaketime 0.9.10 treats a monotonic deadline in these functions as a time of the wall clock.

Python's `time.sleep` then fails with EINVAL (libfaketime's issue 426).
"""


def find_library() -> Path:
    """Return the path of libfaketime. If it is missing, raise `FaultUnavailable` with a remedy."""
    if sys.platform != "linux":
        raise FaultUnavailable("the fault clock-jump works only on Linux")
    if chosen := os.environ.get(VARIABLE):
        return Path(chosen)
    folders = (f"lib/{sysconfig.get_config_var('MULTIARCH')}", "lib64", "lib", "lib/*-linux-gnu*")
    for prefix in filter(None, ("/usr", "/usr/local", os.environ.get("CONDA_PREFIX"))):
        for folder in folders:
            for pattern in (f"{folder}/*faketime/{NAME}", f"{folder}/{NAME}"):
                for path in sorted(Path(prefix).glob(pattern)):
                    return path
    raise FaultUnavailable(
        "the fault clock-jump needs libfaketime; install it (Debian: apt install libfaketime), "
        f"or set {VARIABLE} to the path of {NAME}"
    )


def adapted_library() -> bytes:
    """Return the copy of libfaketime that nodes load, or raise `FaultUnavailable`."""
    path = find_library()
    try:
        library = without_exports(path.read_bytes(), _TIMERS)
        if b"FAKETIME_TIMESTAMP_FILE" not in library:
            raise ValueError("it is another library, or older than 0.9.8")  # noqa: TRY301
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else error
        raise FaultUnavailable(
            f"cannot use {str(path)!r} as libfaketime ({why}); set {VARIABLE} to the path of {NAME}"
        ) from None
    if b"FAKETIME_DISABLE_SHM" in library:
        return library
    # Older versions create two files in /dev/shm, which a killed process leaves behind. They do
    # without both if the semaphore's name is invalid.
    return library.replace(b"/faketime_sem_%", b"/faketime/sem_%")
