"""A standard error for servers, which keeps a stalled reader from stopping the process.

A thread does the writing. While the file takes each line at once, the caller lets that thread
finish, so a process that is killed has lost no line. If the file is blocked or on a slow disk,
lines are queued, up to a limit, and then dropped and counted. The descriptor stays in blocking
mode, because other processes may share that mode.
"""

from __future__ import annotations

import atexit
import io
import os
import select
import sys
from collections import deque
from collections.abc import Callable
from threading import Condition, Thread
from typing import Any, Final, NoReturn

from huffleraft.system.threads import start_thread

_QUEUED_BYTES_MAX: Final = 1 << 20

_TIMEOUT: Final = 1.0
"""How many seconds to wait for the queue at exit."""

_PROMPT_SECONDS: Final = 0.02
"""After a line that took longer, no caller waits until the queue is empty again."""


class LogStream(io.RawIOBase):
    """Writes lines to the descriptor *file*. *describe_gap* returns a line about dropped ones."""

    def __init__(self, file: int, describe_gap: Callable[[int], str]) -> None:
        super().__init__()
        self._file = file
        self._describe_gap = describe_gap
        self._pid = os.getpid()
        self._changed = Condition()
        self._queue = deque[bytes]()
        self._queued_bytes = 0
        self._is_behind = False
        self.dropped = 0
        """The number of lines that did not fit in the queue, or could not be written."""
        start_thread(Thread(target=self._work, name="huffleraft-log", daemon=True))

    def writable(self) -> bool:
        """Return True."""
        return True

    def fileno(self) -> int:
        """Return the file descriptor."""
        return self._file

    def isatty(self) -> bool:
        """Return whether the file is a terminal."""
        return os.isatty(self._file)

    def write(self, data: Any) -> int:
        """Write, queue or drop all of *data*."""
        lines = bytes(data)
        if os.getpid() != self._pid:  # a forked child has no thread
            self._write_all(lines)
            return len(lines)
        with self._changed:
            if self._queued_bytes >= _QUEUED_BYTES_MAX:
                self.dropped += lines.count(b"\n")
            else:
                self._queue.append(lines)
                self._queued_bytes += len(lines)
                self._changed.notify_all()
                self._is_behind = (
                    self._is_behind or would_block(self._file) or not self.drain(_PROMPT_SECONDS)
                )
        return len(lines)

    def drain(self, seconds: float) -> bool:
        """Wait at most *seconds* for the queue to be written, and return whether it was."""
        with self._changed:
            return self._changed.wait_for(lambda: not self._queue, seconds)

    def _work(self) -> None:
        reported = 0
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._queue)
                lines = self._queue[0]
            is_written = self._write_all(lines)
            if is_written and len(self._queue) == 1 and (gap := self.dropped - reported):
                self._write_all(f"{self._describe_gap(gap)}\n".encode())
                reported += gap
            with self._changed:
                self._queued_bytes -= len(self._queue.popleft())
                self.dropped += 0 if is_written else lines.count(b"\n")
                self._is_behind = self._is_behind and bool(self._queue)
                self._changed.notify_all()

    def _write_all(self, data: bytes) -> bool:
        while data:
            try:
                data = data[os.write(self._file, data) :]
            except BlockingIOError:  # another process has changed the mode
                select.select([], [self._file], [])
            except OSError:
                return False
        return True


def would_block(file: int) -> bool:
    """Return whether a write to the descriptor *file* would have to wait for its reader."""
    try:
        return not select.select([], [file], [], 0)[1]
    except (OSError, ValueError):
        return False


def unblock_stderr(describe_gap: Callable[[int], str]) -> None:
    """Send `sys.stderr` through a `LogStream` from now on, unless it is closed or captured."""
    try:
        if sys.stderr.fileno() != 2:
            return
    except OSError:
        return
    stream: Any = LogStream(2, describe_gap)
    atexit.register(stream.drain, _TIMEOUT)
    before = sys.stderr
    sys.stderr = io.TextIOWrapper(stream, before.encoding, before.errors, line_buffering=True)


def exit_at_once(code: int) -> NoReturn:
    """Exit without any cleanup, except that the last lines are written if the file takes them."""
    stream = getattr(sys.stderr, "buffer", None)
    if isinstance(stream, LogStream) and not would_block(stream.fileno()):
        stream.drain(_TIMEOUT)
    os._exit(code)


def dropped_lines() -> int:
    """Return how many lines this process has dropped since `unblock_stderr`."""
    stream = getattr(sys.stderr, "buffer", None)
    return stream.dropped if isinstance(stream, LogStream) else 0
