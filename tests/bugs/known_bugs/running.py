"""Runs each kind of test on each planted bug in a separate process, and saves the results.

The processes are forked from a server that has already imported the libraries, because many bugs
are killed in a tenth of the time that those imports take.
"""

from __future__ import annotations

import math
import os
import signal
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import suppress
from multiprocessing import active_children, get_context
from multiprocessing.process import BaseProcess

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from tests.bugs.known_bugs import digests
from tests.bugs.known_bugs.one import try_out
from tests.bugs.known_bugs.outcome import Verdict
from tests.bugs.known_bugs.results import Result, Results

_PROCESSES = get_context("forkserver")
_PROCESSES.set_forkserver_preload(["hypothesis.stateful", "httpx2", "pytest", "rich.progress"])


def run_all(
    pairs: Iterable[tuple[str, str]],
    results: Results,
    *,
    limit: float,
    jobs: int,
    enough: Callable[[str], bool] = lambda _: False,
) -> int:
    """Run each (bug, kind of test) pair that has no up-to-date result.

    Return the number of runs that broke without a verdict. For each bug, the kinds of test that
    caught it fastest last time run first, and the rest are skipped once `enough(bug)` is true.
    """
    outdated = [pair for pair in pairs if not results.suffices(*pair, limit)]
    missing: dict[str, list[str]] = {}
    for row, layer in sorted(outdated, key=lambda pair: results.seconds_to_kill(*pair)):
        missing.setdefault(row, []).append(layer)
    results.forget(outdated)
    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn())
    console, broken = Console(stderr=True), 0
    pool = ThreadPoolExecutor(jobs)
    with Progress(*columns, TimeElapsedColumn(), console=console, transient=True) as progress:
        task = progress.add_task("mutants", total=sum(map(len, missing.values())))

        def run(row: str) -> int:
            broken = 0
            if enough(row):
                return broken
            for one in run_layers(row, missing[row], limit):
                results.add(one)
                say(one)
                progress.update(task, advance=1, description=f"{one.row} {one.layer}")
                broken += one.verdict == Verdict.BROKEN.value
                if enough(row):
                    break
            return broken

        futures = [pool.submit(run, row) for row in missing]
        try:
            broken = sum(future.result() for future in as_completed(futures))
        finally:
            pool.shutdown(wait=False, cancel_futures=True)
            for process in active_children():
                _end(process)
    return broken


def say(one: Result) -> None:
    """Print one result as a line."""
    how = f" by {one.by}" if one.by else ""
    how += f" with seed {one.seed}" if one.seed is not None else ""
    sys.stdout.write(
        f"{one.row:5} {one.layer:10} {one.verdict}{how}"
        f" ({one.steps:,} steps, {one.seconds:.1f} s of CPU)\n"
    )
    sys.stdout.flush()


def run_layers(
    row: str,
    layers: Sequence[str],
    seconds: float = math.inf,
    steps: float = math.inf,
    first_seed: int | None = None,
) -> Iterator[Result]:
    """Run each kind of test in *layers* on one bug, and yield the results.

    *row* is the bug's id. *seconds* and *steps* limit each run.
    """
    answers, end = _PROCESSES.Pipe(duplex=False)
    arguments = (row, layers, seconds, steps, first_seed, end)
    process = _PROCESSES.Process(target=try_out, args=arguments, daemon=True)
    process.start()
    end.close()
    silent = list(layers)
    try:
        with suppress(EOFError):
            while True:
                layer, *outcome = answers.recv()
                silent.remove(layer)
                yield _result(row, layer, seconds, *outcome)
    finally:
        _end(process)  # the caller may have stopped early
    for layer in silent:
        yield _result(row, layer, seconds, Verdict.BROKEN.value, "a process that died", 0, 0.0)


def _end(process: BaseProcess) -> None:
    """Kill *process* and its forks."""
    assert process.pid, "it was started"
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.kill()
    process.join()


def _result(
    row: str,
    layer: str,
    limit: float,
    verdict: str,
    by: str,
    steps: int,
    seconds: float,
    seed: int | None = None,
) -> Result:
    core, tests, commit = digests.of_core(), digests.of_tests(row, layer), digests.commit()
    return Result(row, layer, core, tests, limit, verdict, by, steps, seconds, seed, commit)
