"""Let a run reach its verdict after SIGTERM, which is how a CI job is told that its time is up.

A signal is for the whole process, and so is this state. Runs poll `is_requested`.
"""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

ECHO_SECONDS: Final = 1.0
"""Signals this close together count as one. `timeout` signals both a process and its group."""

_requests: list[float] = []


def request() -> None:
    """Ask the runs of this process to stop their faults."""
    _requests.append(time.monotonic())


def is_requested() -> bool:
    """Return whether the runs of this process should stop their faults."""
    return bool(_requests)


@contextmanager
def deferred(afterwards: Callable[[], object] = lambda: None) -> Iterator[None]:
    """Turn SIGTERM into a `request` during the block. If it came, call *afterwards* at the end.

    A second SIGTERM acts like a second Ctrl-C. This does nothing outside the main thread, or if the
    signal is already handled or ignored, as it is within another such block.
    """
    is_main = threading.current_thread() is threading.main_thread()
    if not is_main or signal.getsignal(signal.SIGTERM) is not signal.SIG_DFL:
        yield
        return
    signal.signal(signal.SIGTERM, _on_signal)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        if _requests:
            _requests.clear()
            afterwards()


def _on_signal(_number: int, _frame: object) -> None:
    if not _requests:
        request()
    elif time.monotonic() - _requests[0] > ECHO_SECONDS:
        signal.raise_signal(signal.SIGINT)


def _restore_default() -> None:
    """Let SIGTERM end a forked child, such as a worker that a target's client has started."""
    if signal.getsignal(signal.SIGTERM) is _on_signal:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_restore_default)
