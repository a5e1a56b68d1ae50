"""The program that runs `jepsen-lite run` once, and leaves no node behind whichever process dies.

It prints the exit code of the run. When its standard input closes, which also happens if its parent
is killed, it stops the run and exits. It imports only the standard library, so that it is small.
See `supervision` for the other side.
"""

from __future__ import annotations

import json
import os
import select
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

OUTPUT: Final = "jepsen-lite.out"
"""The file that gets everything that the run prints."""

TIMED_OUT: Final = 124
"""The exit code of a run that was stopped at its time limit."""

STOP_SECONDS: Final = 15.0
"""How long a run may take to stop its nodes before they are killed."""

CLEAN_SECONDS: Final = 45.0
"""How long it may take to kill them."""

_POLL_SECONDS: Final = 0.1
_VERDICTS: Final = (0, 1, 2)


def clean(program: Sequence[str], folder: str) -> None:
    """Kill the nodes of a run in *folder* that could not stop them."""
    command = [*program, "clean", "--runs", folder]
    with suppress(subprocess.TimeoutExpired):
        subprocess.run(command, input=b"", capture_output=True, check=False, timeout=CLEAN_SECONDS)


def supervise(
    program: list[str], arguments: list[str], folder: str, seconds: float, *, temporary: bool
) -> None:
    """Run *program* with *arguments* for at most *seconds*, and then wait to be dismissed."""
    parent, deadline = os.getppid(), time.monotonic() + seconds
    signals: list[int] = []

    def is_dismissed() -> bool:
        is_closed = bool(select.select([sys.stdin], [], [], _POLL_SECONDS)[0])
        return is_closed or bool(signals) or os.getppid() != parent

    # A worker may ignore or block signals. The nodes must not inherit that.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: signals.append(number))
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    with Path(folder, OUTPUT).open("wb") as output:
        command = [*program, "run", *arguments, "--runs", folder]
        run = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    while run.poll() is None and time.monotonic() < deadline and not is_dismissed():
        pass
    if (code := run.poll()) is None:
        code = TIMED_OUT if time.monotonic() >= deadline else -signal.SIGTERM
        _stop(run)
    if run.returncode not in _VERDICTS and any(map(Path.is_dir, Path(folder).glob("*"))):
        clean(program, folder)
    with suppress(BrokenPipeError):
        os.write(1, b"%d\n" % code)
    while not is_dismissed():
        pass
    if temporary:
        shutil.rmtree(folder, ignore_errors=True)


def _stop(run: subprocess.Popen[bytes]) -> None:
    run.send_signal(signal.SIGHUP)  # After SIGTERM, it would take the time to reach a verdict.
    try:
        run.wait(STOP_SECONDS)
    except subprocess.TimeoutExpired:
        run.kill()
        run.wait()


if __name__ == "__main__":
    supervise(**json.loads(sys.argv[1]))
