"""Find out whether libfaketime works on this machine, by changing the clock of a small program."""

from __future__ import annotations

import os
import subprocess
import sys
import threading
import time
from typing import Final

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.clocks.library import find_library
from jepsen_lite.machine.clocks.node_clocks import Clocks, open_clocks

SECONDS: Final = 20.0
OFFSET: Final = -3600.0

_PROGRAM: Final = """
import _thread, time
def spin():
    lock.release()
    while True:
        time.time()
lock = _thread.allocate_lock()
lock.acquire()
_thread.start_new_thread(spin, ())
lock.acquire()
time.sleep(0.001)
lock.acquire(timeout=0.001)
print(time.time(), time.monotonic(), flush=True)
input()
"""
"""Sleeps and waits for a lock, while another thread keeps reading the clock."""


def why_unavailable() -> str | None:
    """Return why clocks cannot be changed on this machine, with the remedy, or None."""
    try:
        with open_clocks() as clocks:
            return why_broken(clocks)
    except (TargetError, OSError) as error:
        return str(error)


def why_broken(clocks: Clocks) -> str | None:
    """Return why *clocks* do not work, or None if only the wall clock moves and we can see that."""
    environment = {**os.environ, **clocks.environment("self-test", {})}
    if clocks.problem is not None:
        return clocks.problem
    clocks.set_offset("self-test", OFFSET)
    stop = threading.Event()
    with subprocess.Popen(
        [sys.executable, "-I", "-S", "-c", _PROGRAM],
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    ) as process:

        def give_up() -> None:
            stop.set()
            process.kill()

        timer = threading.Timer(SECONDS, give_up)
        timer.start()
        try:
            assert process.stdout is not None
            if problem := _why_wrong(process.stdout.readline()):
                return f"{find_library()} {problem}; try another build of libfaketime"
            gap = clocks.why_unread("self-test", {process.pid: 0}, (), stop)
            return "; ".join(filter(None, (gap.reason, gap.remedy))) if gap else None
        finally:
            timer.cancel()
            process.kill()


def _why_wrong(line: bytes) -> str | None:
    try:
        wall, monotonic = map(float, line.split())
    except ValueError:
        return "made a small Python program fail or hang"
    if abs(wall - time.time() - OFFSET) > SECONDS:
        return "did not change the wall clock of a small Python program"
    if abs(monotonic - time.monotonic()) > SECONDS:
        return "also changed the monotonic clock"
    return None
