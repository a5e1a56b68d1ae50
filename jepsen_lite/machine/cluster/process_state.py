"""Query the operating system for the state of a process, and signal its group."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple


def signal_group(pid: int, number: signal.Signals) -> None:
    """Send a signal to the process group led by *pid*. Do nothing if the group has exited.

    `PermissionError` is ignored because macOS returns EPERM for a group that contains only zombies.
    """
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(pid, number)


def birth_of(pid: int) -> int | None:
    """Return the start time of process *pid* in platform-specific units, or None if unknown."""
    return _query_process(pid)[1]


def is_stopped(pid: int) -> bool | None:
    """Return whether process *pid* is stopped by a signal, or None if its state is unknown."""
    state, _ = _query_process(pid)
    return state == "T" if state else None


def is_gone(pid: int) -> bool:
    """Return whether process *pid* has exited. A zombie counts as exited."""
    return _query_process(pid)[0] in {"", "Z", "X"}


def _query_process(pid: int) -> tuple[str, int | None]:
    """Return the state letter and start time of process *pid*, or `("", None)` if it is gone."""
    if not _PROC.is_dir():
        return by_ps(pid)
    stat = read_stat(pid)
    return ("", None) if stat is None else (stat.state, stat.birth)


_PROC: Final = Path("/proc/self")
_KERNEL_THREAD_FLAG: Final = 0x00200000


class ProcessStat(NamedTuple):
    """The fields of /proc/PID/stat that we use. *birth* is its start time in clock ticks."""

    pid: int
    state: str
    parent: int
    group: int
    flags: int
    threads: int
    birth: int

    @property
    def is_alive(self) -> bool:
        """Whether any thread is left. The state letter describes only the main thread."""
        return self.state not in "ZX" or self.threads > 1

    @property
    def is_kernel_thread(self) -> bool:
        """Whether this is a thread of the kernel rather than a program."""
        return bool(self.flags & _KERNEL_THREAD_FLAG)


def read_stat(pid: int) -> ProcessStat | None:
    """Read /proc/PID/stat. Return None if the process is gone, or if there is no /proc.

    The second field is the program name, which may contain any character. Parsing therefore starts
    at the third field.
    """
    try:
        with open(f"/proc/{pid}/stat", "rb", buffering=0) as file:  # noqa: PTH123  # faster
            fields = file.read(4096).rpartition(b")")[2].split()
        return ProcessStat(pid, fields[0].decode(), *(int(fields[at]) for at in (1, 2, 6, 17, 19)))
    except (OSError, IndexError):
        return None


def by_ps(pid: int) -> tuple[str, int | None]:
    """Get a process's state letter and start time (in seconds) from `ps`, for macOS and BSD."""
    command = ["ps", "-o", "stat=,lstart=", "-p", str(pid)]
    result = subprocess.run(
        command, capture_output=True, text=True, check=False, env={**os.environ, "LC_ALL": "C"}
    )
    state, _, born = result.stdout.strip().partition(" ")
    try:
        return state[:1], int(time.mktime(time.strptime(born.strip())))
    except ValueError:
        return state[:1], None
