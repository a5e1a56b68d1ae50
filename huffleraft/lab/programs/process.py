"""A running copy of the learner's program, which responds to each line with one line."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Final

from huffleraft.lab.programs.folder import cannot_run

LINE_MAX: Final = 16 << 20
PRINTED_MAX: Final = 64 << 10
"""How many bytes are read from the end of the standard error."""

EXIT_SECONDS: Final = 2.0
"""How long a program may take to print a stack trace and exit."""


class Process:
    """Starts *command* in the directory *folder*.

    If it *is_attached*, it shares our standard error and our process group, so that a fault which
    hits a real node hits it too. Otherwise, it has its own group, which is killed as a whole.
    """

    def __init__(self, command: Sequence[str], folder: Path, *, is_attached: bool) -> None:
        self.is_overdue = False
        self.printed_in_time = ""
        """What an overdue program had printed before it was interrupted."""
        self.events = 0
        self._is_attached = is_attached
        # A file cannot fill up and block the program, as a pipe can.
        self._stderr = None if is_attached else tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
        self._lifeline = _open_lifeline() if sys.platform == "linux" and not is_attached else ()
        try:
            self._child = subprocess.Popen(  # the learner's own command
                command,
                cwd=folder,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=self._stderr,
                process_group=None if is_attached else 0,
                pass_fds=[end.fileno() for end in self._lifeline if end.readable()],
            )
        except OSError as error:
            _close_all(self._stderr, *self._lifeline)
            raise cannot_run(command[0], error) from None
        if self._lifeline:
            _kill_at_end_of(self._lifeline[0], self._child.pid)
        assert self._child.stdin is not None
        assert self._child.stdout is not None
        self._stdin, self._stdout = self._child.stdin, self._child.stdout

    def exchange(self, line: bytes) -> bytes:
        """Write *line*, and return the next line, which is empty if the program exited."""
        self.events += 1
        try:
            self._stdin.write(line + b"\n")
            self._stdin.flush()
        except OSError:
            pass  # It has exited, but may have printed something first.
        return self._stdout.readline(LINE_MAX)

    def take_printed(self) -> str:
        """Return what the program has written to its standard error since the last call."""
        if self._stderr is None or not (size := self._stderr.tell()):
            return ""
        self._stderr.seek(max(0, size - PRINTED_MAX))
        data = self._stderr.read(PRINTED_MAX)
        self._stderr.seek(0)  # The program shares this position.
        self._stderr.truncate()
        return data.decode(errors="replace")

    def exit_code(self) -> int | None:
        """Wait briefly for the program to exit. Return None if it does not."""
        with suppress(subprocess.TimeoutExpired):
            self._child.wait(EXIT_SECONDS)
        return self._child.returncode

    def interrupt(self, *, wants_stack: bool) -> None:
        """End an overdue `exchange`, from another thread."""
        with suppress(ValueError):  # The exchange may just have ended, and closed the file.
            self.printed_in_time = self.take_printed()
        self.is_overdue = True
        if sys.platform != "win32" and wants_stack:
            with suppress(OSError):
                os.killpg(self._child.pid, signal.SIGINT)
            self.exit_code()
        self.kill()

    def kill(self) -> None:
        """Kill the program and its children. Any thread may call this."""
        with suppress(OSError):
            if sys.platform != "win32" and not self._is_attached:
                os.killpg(self._child.pid, signal.SIGKILL)
            else:
                self._child.kill()

    def close(self) -> None:
        """Kill the program, and release its files."""
        self.kill()
        self._child.wait()
        _close_all(self._stdin, self._stdout, self._stderr, *self._lifeline)


def _open_lifeline() -> tuple[IO[bytes], ...]:
    """Return both ends of a pipe that is never written, so that it only shows when we exit."""
    reader, writer = os.pipe()
    return os.fdopen(reader, "rb", 0), os.fdopen(writer, "wb", 0)


def _kill_at_end_of(reader: IO[bytes], group: int) -> None:
    """Have Linux kill the process *group* when the pipe's writer exits, even through SIGKILL."""
    import fcntl  # noqa: PLC0415  # Windows has no such module.

    with suppress(OSError):  # A sandbox may not allow this.
        fcntl.fcntl(reader, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(reader, fcntl.F_SETOWN, -group)
        fcntl.fcntl(reader, fcntl.F_SETFL, os.O_ASYNC)


def _close_all(*files: IO[bytes] | None) -> None:
    for file in filter(None, files):
        with suppress(OSError):
            file.close()
