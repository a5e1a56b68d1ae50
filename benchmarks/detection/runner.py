"""Run jepsen-lite on cases, several at once, with the supervisor of campaigns.

A campaign itself would not do: it runs one configuration of the installed release, and keeps only a
few run folders.
"""

import os
import shutil
import subprocess
import sys
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from benchmarks.detection.cases import Case
from jepsen_lite.campaign.supervision import SupervisedRun

ROOT = Path(__file__).resolve().parents[2]

_RUN_SECONDS = 1800
# It also exits if its parent is killed.
_BURN = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): sum(range(100_000))"


class Result(NamedTuple):
    """One finished run. *folder* holds the output of jepsen-lite and its run folder."""

    case: Case
    seed: int
    exit_code: int
    seconds: float
    folder: Path


def run_all(
    command: Sequence[str],
    planned: Sequence[tuple[Case, int]],
    runs: Path,
    jobs: int,
    is_interrupted: Callable[[], bool],
) -> Iterator[Result]:
    """Run each case with its seed, *jobs* at once, and yield the results as they arrive."""
    waiting = deque(planned)
    running: dict[SupervisedRun, tuple[Case, int, float, Path]] = {}
    try:
        while (waiting or running) and not is_interrupted():
            if waiting and len(running) < jobs:
                case, seed = waiting.popleft()
                folder = runs / f"{case.name}{'-thorough' * case.thorough}-{seed}"
                if folder.exists():  # An interrupted run left it.
                    shutil.rmtree(folder)
                folder.mkdir()
                arguments = ["--target", case.target, "--seed", str(seed), *case.arguments]
                run = SupervisedRun(command, arguments, folder, _RUN_SECONDS, cwd=ROOT)
                running[run] = case, seed, time.monotonic(), folder
            time.sleep(0.2)
            for run in list(running):
                if (code := run.wait(0)) is not None:
                    run.close()
                    case, seed, began, folder = running.pop(run)
                    yield Result(case, seed, code, time.monotonic() - began, folder)
    finally:
        for run in running:
            run.stop()
        for run in running:
            run.close()


@contextmanager
def burning(processes: int) -> Iterator[None]:
    """Keep that many processes using the CPU during the `with` block."""
    command = [sys.executable, "-S", "-c", _BURN, str(os.getpid())]
    started = [subprocess.Popen(command, process_group=0) for _ in range(processes)]
    try:
        yield
    finally:
        for process in started:
            process.kill()
            process.wait()
