"""Start `jepsen-lite run` under a `supervisor`.

| If this dies | The nodes are stopped by |
|--|--|
| the run | the supervisor |
| the caller | the supervisor |
| the supervisor | the caller |
| all three | the run's watchdog |
"""

from __future__ import annotations

import json
import os
import select
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.campaign import supervisor

EXIT_SECONDS: Final = 2 * supervisor.STOP_SECONDS
"""How long a dismissed supervisor may take. The caller then kills it, and finishes its work."""


def own_program() -> list[str]:
    """Return the command that runs `jepsen-lite` with the same code and modules as this process."""
    code = f"import sys; sys.path[:] = {sys.path!a}; from jepsen_lite.cli import main; main()"
    return [sys.executable, "-c", code]


class SupervisedRun:
    """One process of `PROGRAM run ARGUMENTS`, which is stopped after *seconds*.

    The run's output and its run folder are put in *folder*, which must exist. If that is
    *temporary*, it is deleted by `close`, or when this process dies.
    """

    def __init__(
        self,
        program: Sequence[str],
        arguments: Sequence[str],
        folder: Path,
        seconds: float,
        *,
        temporary: bool = False,
        cwd: Path | None = None,
    ) -> None:
        self._program, self._folder, self._temporary = program, str(folder.absolute()), temporary
        self._code: int | None = None
        self._closing = threading.Lock()
        job = {
            "program": program,
            "arguments": arguments,
            "folder": self._folder,
            "seconds": seconds,
            "temporary": temporary,
        }
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", supervisor.__file__, json.dumps(job)],
            cwd=cwd,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
            start_new_session=True,  # A signal to the caller's process group must not reach it.
        )

    def wait(self, seconds: float) -> int | None:
        """Return the run's exit code, or None if it has not exited after *seconds*.

        The code is negative if the run or its supervisor was killed.
        """
        assert self._process.stdout is not None, "it is a pipe"
        with self._closing:
            if self._code is None and select.select([self._process.stdout], [], [], seconds)[0]:
                self._code = int(self._process.stdout.readline() or -signal.SIGKILL)
            return self._code

    def stop(self) -> None:
        """Start to stop the run. Call `close` afterwards."""
        assert self._process.stdin is not None, "it is a pipe"
        with suppress(OSError, ValueError), self._process.stdin as pipe:
            pipe.write(b"\n")  # A forked copy of this process may keep the pipe open.

    def close(self) -> None:
        """Stop the run if it is in progress, and wait until its nodes are gone."""
        assert self._process.stdout is not None, "it is a pipe"
        self.stop()
        with self._closing:
            if self._process.stdout.closed:
                return
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(EXIT_SECONDS)
            if self._process.returncode != 0:
                self._replace_supervisor()
            self._process.stdout.close()
            if self._code is None:
                self._code = -signal.SIGTERM

    def _replace_supervisor(self) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, signal.SIGKILL)  # The run is in the supervisor's group.
        self._process.wait()
        supervisor.clean(self._program, self._folder)
        if self._temporary:
            shutil.rmtree(self._folder, ignore_errors=True)
