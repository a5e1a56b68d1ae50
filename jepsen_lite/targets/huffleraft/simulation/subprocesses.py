"""Run simulations in subprocesses, and find the first difference between two runs."""

from __future__ import annotations

import asyncio
import json
import os
import re
import selectors
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from datetime import datetime
from itertools import zip_longest
from pathlib import Path
from tempfile import TemporaryFile
from typing import Final

from jepsen_lite.support.environment import environment_with, without
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.simulation.machine_clock import START_TIME

_ERROR_BYTES: Final = 16_384
_POLL_SECONDS: Final = 0.2
_IMPORTED_FROM: Final = Path(__file__).parents[4]

_ENDED: Final = re.compile(rb"ended (\d+)\n\Z")
"""Matches the line with which a fork server reports the wait status of a run."""

_TIME: Final = re.compile(r'"(?:time|time_ns|end_ns|begin_ns)":(\d+)|^(\S+Z) ')
"""Matches a timestamp: nanoseconds in a JSON record, or the UTC time that starts a log line."""


class SimulationFailed(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """The simulation itself crashed. The message is what its process wrote to standard error."""


class SimulationKilled(SimulationFailed):
    """A signal killed the simulation, so the same run may succeed if it is tried again."""


async def simulate_in_subprocess(
    plan: Plan,
    folder: Path,
    on_progress: Callable[[str], None],
    *,
    schedule: str | None = None,
    hash_seed: int = 0,
) -> None:
    """Simulate *plan* in a subprocess and record the run in *folder*.

    *on_progress* is called with each progress line. *schedule* names a "module:function" that
    builds the schedule from the plan and the folder; the default injects every kind of fault.
    *hash_seed* becomes PYTHONHASHSEED, which changes the iteration order of sets of strings.

    Raise SimulationFailed if the subprocess fails.
    """
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        *("-m", "jepsen_lite.targets.huffleraft.simulation", str(folder), json.dumps(asdict(plan))),
        *(() if schedule is None else (schedule,)),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env={**environment_with(without("HUFFLERAFT_")), "PYTHONHASHSEED": str(hash_seed)},
    )
    assert process.stdout is not None
    assert process.stderr is not None
    reading_stderr = asyncio.create_task(process.stderr.read())
    try:
        while line := await process.stdout.readline():
            on_progress(line.decode().rstrip())
        stderr = await reading_stderr
        if await process.wait() != 0:
            raise SimulationFailed(stderr[-_ERROR_BYTES:].decode(errors="replace"))
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()


class ForkServer:
    """A subprocess that simulates one run after another. Its methods block.

    Importing modules takes much of the time of a short run, so the subprocess imports everything
    once and then forks for each run. Every run must have the same `plant`, `values` and
    `replicated_class` as *plan*. If this process dies, the subprocess stops its run and exits.
    """

    def __init__(self, plan: Plan, schedule: str | None = None) -> None:
        self._stderr = TemporaryFile("a+b", buffering=0)  # noqa: SIM115  # `close` closes it
        self._killing = threading.Lock()
        self._is_killed = False
        self._process = subprocess.Popen(
            [
                sys.executable,
                # Import the same code as this process, even if the current folder has other code.
                *(() if Path.cwd() == _IMPORTED_FROM else ("-P",)),
                *("-m", "jepsen_lite.targets.huffleraft.simulation", "-", json.dumps(asdict(plan))),
                *(() if schedule is None else (schedule,)),
            ],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._stderr,
            env={
                **environment_with(without("HUFFLERAFT_")),
                "PYTHONHASHSEED": "0",
                "PYTHONPATH": os.pathsep.join(filter(None, sys.path)),
            },
            process_group=0,  # so that it can be killed together with its forked child
        )

    @property
    def is_running(self) -> bool:
        """Whether the subprocess can take another run."""
        return self._process.poll() is None

    def run(self, plan: Plan, folder: Path, is_cancelled: Callable[[], bool]) -> None:
        """Simulate *plan* and record the run in *folder*.

        Raise SimulationFailed if it crashes. Raise SimulationKilled if a signal kills it, or if
        *is_cancelled* returns true, which is checked several times a second.
        """
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._stderr.truncate(0)
        with suppress(BrokenPipeError):  # the loop below notices that the subprocess has exited
            self._process.stdin.write(json.dumps([str(folder), asdict(plan)]).encode() + b"\n")
        output = b""
        with selectors.DefaultSelector() as selector:
            selector.register(self._process.stdout, selectors.EVENT_READ)
            while (ended := _ENDED.search(output)) is None:
                if is_cancelled() or not self.is_running:
                    break
                if selector.select(_POLL_SECONDS):
                    if not (more := self._process.stdout.read(_ERROR_BYTES)):
                        self._process.wait()
                    output = output[-100:] + more  # the earlier lines only report progress
        code = self.kill() if ended is None else os.waitstatus_to_exitcode(int(ended[1]))
        if code < 0:
            raise SimulationKilled(f"the simulation was killed by signal {-code}")
        if code > 0 or ended is None:
            self._stderr.seek(0)
            raise SimulationFailed(self._stderr.read()[-_ERROR_BYTES:].decode(errors="replace"))

    def kill(self) -> int:
        """Kill the subprocess and its run, and return its exit code. Any thread may call this."""
        with self._killing:
            if not self._is_killed:
                self._is_killed = True
                with suppress(ProcessLookupError, PermissionError):  # they have already exited
                    os.killpg(self._process.pid, signal.SIGKILL)
        return self._process.wait()

    def close(self) -> None:
        """Kill the subprocess and close its files."""
        self.kill()
        for file in (self._process.stdin, self._process.stdout, self._stderr):
            assert file is not None
            file.close()


class Simulations:
    """A pool of fork servers, for asynchronous callers.

    All runs in a pool must use the same planted bug, or none. *values* has the same meaning as
    `Plan.values`.
    """

    def __init__(
        self, plant: str | None = None, schedule: str | None = None, *, values: bool = False
    ) -> None:
        self._plan = Plan(seed=0, plant=plant, simulated=True, values=values)
        self._schedule = schedule
        self._idle: list[ForkServer] = []

    async def run(self, plan: Plan, folder: Path) -> None:
        """Simulate *plan* and record the run in *folder*. Raise SimulationFailed if it crashes."""
        server = self._idle.pop() if self._idle else ForkServer(self._plan, self._schedule)
        try:
            await asyncio.to_thread(server.run, plan, folder, lambda: False)
        except asyncio.CancelledError:
            server.kill()
            raise
        finally:
            if server.is_running:
                self._idle.append(server)
            else:
                server.close()

    async def close(self) -> None:
        """Kill the idle subprocesses. The pool cannot be used afterwards."""
        while self._idle:
            self._idle.pop().close()


def first_difference(one: Path, other: Path) -> str | None:
    """Describe the earliest event that differs between two run folders, or return None."""
    files = {
        path.relative_to(folder) for folder in (one, other) for path in folder.rglob("*.jsonl")
    }
    files |= {path.relative_to(folder) for folder in (one, other) for path in folder.rglob("log")}
    found = [
        difference
        for file in sorted(files)
        if (difference := _first_differing_line(one / file, other / file))
    ]
    if not found:
        return None
    when, number, description = min(found)
    return f"{when / 1e9:.6f} s: line {number} of {description}"


def _first_differing_line(one: Path, other: Path) -> tuple[int, int, str] | None:
    """Find the first line that differs between two files.

    Return the line's timestamp, its number and a description, or None if the files are equal.
    """
    lines = [path.read_text().splitlines() if path.exists() else [] for path in (one, other)]
    for number, pair in enumerate(zip_longest(*lines, fillvalue=""), 1):
        if pair[0] != pair[1]:
            when = min(_parse_time(line) for line in pair if line)
            return (
                when,
                number,
                f"{one.name} is\n  {pair[0]}\nbut in the second run it is\n  {pair[1]}",
            )
    return None


def _parse_time(line: str) -> int:
    found = _TIME.search(line)
    if found is None:
        return 0
    if found[1] is not None:
        return int(found[1])
    return round((datetime.fromisoformat(found[2]).timestamp() - START_TIME) * 1e9)
