"""Measure how the cost of a crash test grows when its recording is ten times as long.

    .venv/bin/python -m benchmarks.crash_test

Each test runs in a new process, with a budget that leaves out no state. The CPU time is that of all
its processes, without the imports. The memory is the peak resident size of the largest process.
The checks are cheap, so that they do not hide the tool's own cost.
"""

from __future__ import annotations

import os
import resource
import sqlite3
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

import click

from huffleraft.system.file_sync import sync
from jepsen_lite import crash_test
from jepsen_lite.machine.disks.client import why_unavailable


class Cost(NamedTuple):
    """What one crash test took."""

    states: int
    seconds: float
    peak: float
    added: float
    """The part of the peak memory, in MiB, that the imports do not explain."""


def _record(number: int) -> bytes:
    return b"%99d\n" % number


def _save(name: str, number: int) -> None:
    draft = Path("draft")
    draft.write_bytes(_record(number))
    sync(draft)
    draft.replace(name)
    sync(Path())


def _append(number: int) -> None:
    with Path("log").open("ab") as log:
        log.write(_record(number))
    sync(Path("log"))


def _insert(number: int) -> None:
    sqlite3.connect("db").executescript(
        "PRAGMA synchronous=EXTRA; CREATE TABLE IF NOT EXISTS t (n);"  # noqa: S608  # an integer
        f"INSERT INTO t VALUES ({number})"
    )


_PROGRAMS: Final[dict[str, tuple[Callable[[int], None], Callable[[int], bool]]]] = {
    "replace a file": (partial(_save, "file"), lambda n: int(Path("file").read_bytes()) >= n),
    "append to a log": (_append, lambda n: _record(n) in Path("log").read_bytes()),
    "insert into SQLite": (
        _insert,
        lambda n: (n,) in sqlite3.connect("db").execute("SELECT n FROM t"),
    ),
    "add a file": (lambda n: _save(str(n), n), lambda n: Path(str(n)).read_bytes() == _record(n)),
}
"""For each program, how it stores a number, and whether it still has that number."""


def measure(program: str, steps: int) -> Cost:
    """Crash-test *steps* steps of *program* in this process, which must be new."""
    store, has = _PROGRAMS[program]

    def run() -> None:
        for number in range(steps):
            store(number)
            print(number)

    def check(acknowledged: Sequence[str]) -> None:
        assert not acknowledged or has(int(acknowledged[-1]))

    with TemporaryDirectory() as runs:
        crash_test("echo > file", "test -e .", runs=runs)  # This finishes the imports.
        seconds, resident = sum(os.times()[:4]), _kibibytes("VmRSS")
        result = crash_test(run, check, states=1_000_000, runs=runs)
    assert result.passed, str(result)
    peak = max(_kibibytes("VmHWM"), resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)
    return Cost(result.states, sum(os.times()[:4]) - seconds, peak / 1024, (peak - resident) / 1024)


def _kibibytes(field: str) -> int:
    """Return a size of this process. Its own `ru_maxrss` would include its parent's."""
    return int(Path("/proc/self/status").read_text("utf-8").partition(f"{field}:")[2].split()[0])


@click.command(context_settings={"show_default": True})
@click.option(
    "--steps", type=click.IntRange(min=1), default=10, help="Length of the short recording."
)
@click.option(
    "--rounds", type=click.IntRange(min=1), default=3, help="Pairs of tests for each program."
)
def bench(steps: int, rounds: int) -> None:
    """Print the median costs of both recordings, and the ratios of their costs per state."""
    if (why := why_unavailable()) is not None:
        raise SystemExit(why)
    print("| Program | States | CPU, s | Peak, MiB | Added, MiB | CPU ratio | Peak ratio |")
    print("|--|--|--|--|--|--|--|")
    with ProcessPoolExecutor(1, get_context("spawn"), max_tasks_per_child=1) as pool:
        for program in _PROGRAMS:
            costs = [
                pool.submit(measure, program, n).result() for n in (steps, 10 * steps) * rounds
            ]
            short, long = (Cost(*map(median, zip(*costs[i::2], strict=True))) for i in (0, 1))
            growth = long.states / short.states
            print(
                f"| {program} | {short.states:,.0f} and {long.states:,.0f} "
                f"| {short.seconds:.1f} and {long.seconds:.1f} "
                f"| {short.peak:.0f} and {long.peak:.0f} | {short.added:.1f} and {long.added:.1f} "
                f"| {long.seconds / short.seconds / growth:.2f} "
                f"| {long.peak / short.peak / growth:.2f} |",
                flush=True,
            )


if __name__ == "__main__":
    bench()
