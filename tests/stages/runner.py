"""Runs stages, alone or in pairs, and keeps the output of each in a log."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from tests.stages.table import STAGES_AT_ONCE, Stage

LOGS = Path("build/ci")

_POLL_SECONDS = 0.2


@dataclass(frozen=True)
class Result:
    stage: Stage
    passed: bool
    seconds: float
    log: Path


class Runner:
    """Runs stages, and calls *on_pass* with each one that passes."""

    def __init__(self, on_pass: Callable[[Stage], None]) -> None:
        self.results: list[Result] = []
        self.is_stopping = False
        self._on_pass = on_pass
        self._printing = threading.Lock()

    def run(self, stages: Sequence[Stage]) -> None:
        LOGS.mkdir(parents=True, exist_ok=True)
        for phase, neighbours in groupby(stages, lambda stage: stage.phase):
            with ThreadPoolExecutor(STAGES_AT_ONCE[phase]) as pool:
                list(pool.map(self._run_stage, neighbours))

    def stop(self) -> None:
        """Stop the running stages, and start no more. A signal handler may call this."""
        self.is_stopping = True

    def _run_stage(self, stage: Stage) -> None:
        if self.is_stopping:
            return
        is_alone = STAGES_AT_ONCE[stage.phase] == 1
        self._print(f"\n=== {stage.name}: {stage.command}\n".encode())
        began, log = time.monotonic(), LOGS / f"{stage.name}.log"
        # With a pipe, a process that the stage leaves behind could keep us waiting.
        with log.open("wb") as output, log.open("rb") as written:
            process = subprocess.Popen(
                ["bash", "-ec", _script(stage)],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                process_group=0,
            )
            try:
                while not self.is_stopping and not _has_exited(process, _POLL_SECONDS):
                    if is_alone:
                        self._print(written.read())
            finally:
                _terminate(process)
            heading = "" if is_alone else f"\n=== output of {stage.name}\n"
            self._print(heading.encode() + written.read())
        if not self.is_stopping:
            passed = process.returncode == 0
            self.results.append(Result(stage, passed, time.monotonic() - began, log))
            if passed:
                self._on_pass(stage)

    def _print(self, data: bytes) -> None:
        with self._printing:
            sys.stdout.buffer.write(data)
            sys.stdout.flush()


def _script(stage: Stage) -> str:
    """Return the lines that install the extras of *stage*, and then run it."""
    installs = [f".ci/venv {extra}" for extra in stage.extras]
    timed = ["TIMEFORMAT='CPU: %0U s user, %0S s system'", f"time {{\n{stage.command}\n}}"]
    return "\n".join([*installs, *timed])


def _has_exited(process: subprocess.Popen[bytes], timeout: float) -> bool:
    with suppress(subprocess.TimeoutExpired):
        process.wait(timeout)
    return process.returncode is not None


def _terminate(process: subprocess.Popen[bytes]) -> None:
    """Stop whatever is left of a stage's process group."""
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
    process.wait()
