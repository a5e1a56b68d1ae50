"""Let a crash test write its report before Ctrl-C or SIGTERM stops the process."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

_DEFAULTS: Final = {signal.SIGINT: signal.default_int_handler, signal.SIGTERM: signal.SIG_DFL}
_ECHO_SECONDS: Final = 0.5
"""Signals this close together count as one. `timeout` signals both a process and its group."""


@contextmanager
def interruptible() -> Iterator[None]:
    """Raise KeyboardInterrupt for either signal. After the block, SIGTERM has its usual effect.

    A signal that the caller handles or ignores is left alone.
    """
    received: dict[int, float] = {}

    def interrupt(number: int, _: object) -> None:
        if number not in received or time.monotonic() - received[number] > _ECHO_SECONDS:
            received[number] = time.monotonic()
            raise KeyboardInterrupt

    is_main = threading.current_thread() is threading.main_thread()
    previous = {
        number: signal.signal(number, interrupt)
        for number, default in _DEFAULTS.items()
        if is_main and signal.getsignal(number) == default
    }
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)
        if signal.SIGTERM in received:
            signal.raise_signal(signal.SIGTERM)
