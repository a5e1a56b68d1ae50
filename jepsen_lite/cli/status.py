"""Show that a long command is still at work, in a terminal or in the log of a CI job."""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from time import monotonic
from typing import TYPE_CHECKING, Final

from jepsen_lite.support.values import printable

if TYPE_CHECKING:
    from rich.console import Console

LINE_SECONDS: Final = 60.0


class StatusLog:
    """Takes the place of a live status if there is no terminal. It has no thread."""

    def __init__(self) -> None:
        self._began = self._printed = monotonic()

    def show(self, status: str) -> None:
        """Print *status* to standard error, if the last line is a minute old."""
        if status and (now := monotonic()) - self._printed >= LINE_SECONDS:
            self._printed = now
            line = printable("; ".join(part.strip() for part in status.splitlines()))
            print(f"after {now - self._began:.0f} s: {line}", file=sys.stderr, flush=True)


@contextmanager
def live_status(console: "Console", first: str) -> Iterator[Callable[[str], None]]:
    """Yield a function that replaces the status. A thread shows it during the block."""
    if console.is_interactive:
        with console.status(first) as status:
            yield status.update
        return
    log, latest, has_ended = StatusLog(), first, threading.Event()

    def replace(text: str) -> None:
        nonlocal latest
        latest = text

    def keep_showing() -> None:
        while not has_ended.wait(LINE_SECONDS / 60):
            log.show(latest)

    thread = threading.Thread(target=keep_showing, name="status", daemon=True)
    thread.start()
    try:
        yield replace
    finally:
        has_ended.set()
        thread.join()
