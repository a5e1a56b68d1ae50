"""Measure what a crash test pays for initial files that its run never touches.

    .venv/bin/python -m benchmarks.untouched_data

Each test runs in a new process, with a cheap check. The cost of a state is the CPU time of all
processes from the first result of the search to the last. The rest is paid once.
"""

from __future__ import annotations

import os
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final
from unittest.mock import patch

import click

from huffleraft.system.file_sync import sync
from jepsen_lite import crash_test
from jepsen_lite.crashes.checker import Checker
from jepsen_lite.crashes.sandbox import Exit

_CASES: Final = {
    "10 and 100 MB in one file": ((1, 10**7), (1, 10**8)),
    "200 and 2,000 files of 4 kB": ((200, 4000), (2000, 4000)),
}


def _run() -> None:
    for number in range(100):
        with Path("log").open("a") as log:
            log.write(f"{number:99}\n")
        sync(Path("log"))
        print(number)


def _check(acknowledged: list[str]) -> None:
    assert Path("log").read_bytes().split()[: len(acknowledged)] == list(
        map(str.encode, acknowledged)
    )


def _cpu_seconds(pid: str) -> float:
    """Return the CPU time of a process and of all its descendants, dead or alive."""
    ticks = Path(f"/proc/{pid}/stat").read_text("utf-8").rpartition(")")[2].split()[11:15]
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text("utf-8").split()
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + sum(map(_cpu_seconds, children))


def measure(files: int, size: int) -> tuple[float, float]:
    """Return the CPU seconds for each state after the first, and for everything else."""
    times: list[float] = []
    overheads: list[float] = []
    finish = Checker._finish  # noqa: SLF001

    def timed(*arguments: Any) -> Exit:
        ended = finish(*arguments)
        before = time.process_time()
        times.append(_cpu_seconds(str(os.getpid())) - sum(overheads))
        overheads.append(time.process_time() - before)
        return ended

    def setup() -> None:
        Path("log").touch()
        for number in range(files):
            Path(str(number)).write_bytes(os.urandom(size))

    with TemporaryDirectory() as runs, patch.object(Checker, "_finish", timed):
        result = crash_test(_run, _check, setup=setup, jobs=1, runs=runs, timeout=600)
    assert result.passed, str(result)
    seconds = times[-1] - times[0]
    return seconds / (len(times) - 1), sum(os.times()[:4]) - seconds - sum(overheads)


@click.command(context_settings={"show_default": True})
@click.option("--rounds", type=click.IntRange(min=1), default=3, help="Pairs of tests.")
def bench(rounds: int) -> None:
    """Print the median costs with some untouched data, and with ten times as much."""
    print("| Untouched data | CPU for each state, ms | Ratio | CPU paid once, s |")
    print("|--|--|--|--|")
    with ProcessPoolExecutor(1, get_context("spawn"), max_tasks_per_child=1) as pool:
        for name, pair in _CASES.items():
            costs = [pool.submit(measure, *data).result() for data in pair * rounds]
            small, large = ([*map(median, zip(*costs[i::2], strict=True))] for i in (0, 1))
            print(
                f"| {name} | {small[0] * 1000:.1f} and {large[0] * 1000:.1f} "
                f"| {large[0] / small[0]:.2f} | {small[1]:.1f} and {large[1]:.1f} |",
                flush=True,
            )


if __name__ == "__main__":
    bench()
