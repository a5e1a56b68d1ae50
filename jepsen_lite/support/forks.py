"""Fork a process, so that it can call a function that could not be imported."""

from __future__ import annotations

import multiprocessing
import signal
import time
import warnings
from collections.abc import Callable
from typing import Final

STOP_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM)


def fork(main: Callable[[], object]) -> multiprocessing.process.BaseProcess:
    """Start a process in which `STOP_SIGNALS` are blocked. Python can drop them during a fork."""

    def start() -> None:
        # Only the parent should see a daemon, which it stops when it exits. We may have children.
        multiprocessing.current_process().daemon = False
        main()

    process = multiprocessing.get_context("fork").Process(target=start, daemon=True)
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    try:
        # Python warns if there are threads, such as pytest-xdist's. The manual states this limit.
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            process.start()
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    return process


def exits_within(process: multiprocessing.process.BaseProcess, seconds: float) -> bool:
    """Wait for *process*. `join` ignores its timeout once that has closed its descriptors."""
    began = time.monotonic()
    while process.is_alive():
        if (waited := time.monotonic() - began) >= seconds:
            return False
        time.sleep(min(0.001 + waited / 8, 0.1))
    return True
