"""A running copy of the learner's program, which responds to each line with one line.

If the labs get SIGKILL, nothing stops a program that is in an endless loop.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from typing import Final

from huffleraft.lab.programs.folder import Folder, cannot_run

LINE_MAX: Final = 16 << 20
PRINTED_MAX: Final = 64 << 10
"""How many bytes are read from the end of the standard error."""

EXIT_SECONDS: Final = 2.0
"""How long a program may take to print a stack trace and exit."""


class Process:
    """Starts the program in *folder*.

    If it *is_attached*, it shares our standard error and our process group, so that a fault which
    hits a real node hits it too. Otherwise, it has its own group, which is killed as a whole.
    """

    def __init__(self, folder: Folder, *, is_attached: bool) -> None:
        command = folder.locate(folder.run_command)
        self.is_overdue = False
        self.printed_in_time = ""
        """What an overdue program had printed before it was interrupted."""
        self.events = 0
        self._is_attached = is_attached
        # A file cannot fill up and block the program, as a pipe can.
        self._stderr = None if is_attached else tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
        try:
            self._child = subprocess.Popen(  # the learner's own command
                command,
                cwd=folder.path,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=self._stderr,
                process_group=None if is_attached else 0,
            )
        except OSError as error:
            if self._stderr:
                self._stderr.close()
            raise cannot_run(command[0], error) from None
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
        for file in filter(None, (self._stdin, self._stdout, self._stderr)):
            with suppress(OSError):
                file.close()
