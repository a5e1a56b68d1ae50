"""Record when processes start and exit.

The records are written as events happen, so that a run can be checked or cleaned up afterwards.
"""

from __future__ import annotations

import signal
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Final

from jepsen_lite.support.jsonl import read_lines

PROCESSES_FILE: Final = "processes.jsonl"

SIGKILL: Final = 9
"""A killed process has the return code `-SIGKILL`. The module `signal` lacks it on Windows."""


class Phase(Enum):
    """The type of a `ProcessEvent`."""

    STARTED = "started"
    READY = "ready"
    ENDED = "ended"


@dataclass(frozen=True, slots=True, kw_only=True)
class ProcessEvent:
    """A record that a process started, became ready, or exited.

    - *birth* is the process's start time according to the kernel. PIDs are reused, but the PID and
      the start time together identify a process.
    - *boot* and *port* are set once the node is ready.
    - *returncode* is set when the process exits. A value of -N means that signal N killed it.
    - *by_harness* is also set when the process exits. It is true if the exit was expected, for
      example because the harness killed, stopped or removed the node.
    """

    time_ns: int
    name: str
    event: Phase
    pid: int
    birth: int | None = None
    boot: int | None = None
    port: int | None = None
    returncode: int | None = None
    by_harness: bool | None = None


@dataclass(frozen=True, slots=True)
class UnexpectedEnd:
    """A record of a node that exited unexpectedly or did not shut down cleanly on SIGTERM."""

    node: str
    time_ns: int
    returncode: int | None
    why: str
    last_lines: str
    excerpt: str = ""
    """The last few lines since the node's start, and earlier ones about trouble."""


def read_processes(run_folder: Path) -> tuple[ProcessEvent, ...]:
    """Read the run's `processes.jsonl`. Raise `ValueError` if a line is malformed."""
    return read_lines(run_folder / PROCESSES_FILE, ProcessEvent)


def exit_code(returncode: int | None) -> str:
    """Return a phrase such as "code 3", or "code -7 (SIGBUS)" if a signal ended the process."""
    try:
        return f"code {returncode} ({signal.Signals(-(returncode or 0)).name})"
    except ValueError:
        return f"code {returncode}"
