"""Measure the CPU time and the memory of `jepsen-lite check`, from the file to the verdict.

    .venv/bin/python -m benchmarks.history_file --beside 2a13f0a
    .venv/bin/python -m benchmarks.history_file --operations 1000000

The histories come from always-busy clients of one linearizable register. Half of the operations are
reads, and each value is written once. The second history also has 100 writes with an unknown
outcome, and one stale read 90% of the way through. Each figure is for a whole process, including
Python's start, and is the least of several runs. `--beside` also measures an earlier commit, in
turns with the working tree.
"""

from __future__ import annotations

import compileall
import json
import os
import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from benchmarks.checker import with_unknown
from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.history.models import Read, Write
from tests.jepsen_lite.checkers.closed_loop import Load, closed_loop, with_stale_read

_ROOT = Path(__file__).parents[1]
_INDEFINITE = 100
_EXIT_CODES = {"clean": 0, "stale": 1}


@click.command(context_settings={"show_default": True})
@click.option(
    "--operations", type=click.IntRange(min=1_000), default=100_000, help="Length of each history."
)
@click.option(
    "--clients", type=click.IntRange(min=1), default=10, help="Number of concurrent clients."
)
@click.option("--beside", help="A commit to measure too.")
@click.option("--runs", type=click.IntRange(min=1), default=3, help="How often to run each check.")
def bench(operations: int, clients: int, beside: str | None, runs: int) -> None:
    """Check a clean history and one with a stale read, and print what each check costs."""
    with TemporaryDirectory() as temporary:
        folder = Path(temporary)
        # A child's peak memory includes its parent's, so another process generates the histories.
        with ProcessPoolExecutor(1) as pool:
            pool.submit(write_histories, folder, operations, clients).result()
        trees = {"working tree": _ROOT}
        if beside is not None:
            trees[beside] = _checkout(beside, folder / "beside")
        for tree in trees.values():  # An installed package has its bytecode.
            compileall.compile_dir(tree / "jepsen_lite", quiet=1)
        for history, code in _EXIT_CODES.items():
            costs: dict[str, list[tuple[float, float]]] = {name: [] for name in trees}
            for _ in range(runs):
                for name, tree in trees.items():
                    costs[name].append(measure(tree, folder / f"{history}.jsonl", code))
            for name, measured in costs.items():
                seconds, megabytes = min(measured)
                ratio = seconds / min(costs["working tree"])[0]
                print(f"{history:6} {name:13} {seconds:6.2f} s {megabytes:6.0f} MB {ratio:5.1f}x")


def write_histories(folder: Path, operations: int, clients: int) -> None:
    """Write clean.jsonl and stale.jsonl to *folder*."""
    calls = closed_loop(Load(calls=operations, clients=clients), seed=1)
    _write(folder / "clean.jsonl", calls)
    stale = with_stale_read(with_unknown(calls, _INDEFINITE), lag=20 * clients)
    _write(folder / "stale.jsonl", stale)


def _write(path: Path, calls: Sequence[Call]) -> None:
    moments = [(call.invoked, at) for at, call in enumerate(calls)]
    moments += [(call.returned, at) for at, call in enumerate(calls) if call.returned is not None]
    idle: list[int] = []
    busy: dict[int, int] = {}
    with path.open("w") as file:
        for moment, at in sorted(moments):
            action = calls[at].action
            assert isinstance(action, Read | Write), "the clients only read and write"
            f = "read" if isinstance(action, Read) else "write"
            if at in busy:
                process, kind, value = busy.pop(at), "ok", action.value
                idle.append(process)
            else:
                process = busy[at] = idle.pop() if idle else len(busy)
                kind, value = "invoke", None if f == "read" else action.value
            event = {"process": process, "type": kind, "f": f, "key": "x", "value": value}
            print(json.dumps(event | {"time": 1000 * moment}), file=file)


def _checkout(commit: str, folder: Path) -> Path:
    folder.mkdir()
    archive = ["git", "archive", commit, "huffleraft", "jepsen_lite"]
    packed = subprocess.run(archive, cwd=_ROOT, check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(["tar", "-x"], cwd=folder, input=packed, check=True)
    return folder


def measure(tree: Path, history: Path, expected_code: int) -> tuple[float, float]:
    """Check *history* with the code in *tree*. Return the CPU seconds and the peak megabytes."""
    command = [sys.executable, "-m", "jepsen_lite", "check", "--model", "kv", str(history)]
    with subprocess.Popen(command, cwd=tree, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if (code := os.waitstatus_to_exitcode(status)) != expected_code:
        raise SystemExit(f"the check of {history.name} in {tree} exited with {code}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


if __name__ == "__main__":
    bench()
