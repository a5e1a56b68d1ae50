"""Measure how much CPU time the sensitivity test adds to the check of a history.

    .venv/bin/python -m benchmarks.sensitivity
    .venv/bin/python -m benchmarks.sensitivity --workload bank --timeouts 0.1

Each workload runs against a correct server in memory, in virtual time, with an outage every 1.7 s.
The check is the time from the history's file to the model's verdict.
"""

from __future__ import annotations

import gc
import json
import tempfile
import time
from pathlib import Path
from typing import Annotated

import typer

from jepsen_lite import Workload
from jepsen_lite.checkers import check_history, load_history
from jepsen_lite.checkers.sensitivity.score import measure_sensitivity
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.workload.catalogue.servers import METHODS, Correct
from tests.jepsen_lite.workload.catalogue.test_broken_servers import KINDS
from tests.jepsen_lite.workload.catalogue.virtual_runs import Network, history_of_run


def bench(
    workload: Annotated[list[str] | None, typer.Option(help="Measure only this one.")] = None,
    outages: Annotated[int, typer.Option(min=0, help="Length of each run.")] = 50,
    timeouts: Annotated[float, typer.Option(min=0, max=0.5, help="Share that times out.")] = 0.01,
    seed: Annotated[int, typer.Option(help="Seed for the runs.")] = 1,
) -> None:
    """Print the times in milliseconds, and the ratio of the check with the test to that without."""
    if not set(workload or ()) <= KINDS.keys():
        raise typer.BadParameter(f"choose a workload from {', '.join(KINDS)}")
    print(f"{'workload':27} operations  read model  test ratio  noticed")
    for name in workload or KINDS:
        methods = METHODS - {"dequeue"} if name.endswith("two-steps") else METHODS
        network = Network(timeouts=timeouts)
        events = history_of_run(KINDS[name], Correct(), network, seed, methods, outages).events  # type: ignore[no-untyped-call]
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder) / "history.jsonl"
            path.write_text("".join(json.dumps(one.to_json()) + "\n" for one in events))
            del events
            print(f"{name:27} {_measure(path, KINDS[name])}", flush=True)


def _measure(path: Path, kind: type[Workload]) -> str:
    model, options = kind.model, kind.options
    gc.collect()
    gc.freeze()  # A collection of everything would be charged to whichever step it falls into.
    began = time.process_time()
    history = load_history(path, model)
    read = time.process_time()
    if check_history(history, model, **options).valid is not Verdict.TRUE:
        return "The history did not pass, so a run would skip the test."
    checked = time.process_time()
    score = measure_sensitivity(history, model, options)
    tested = time.process_time()
    assert score is not None
    times = "".join(
        f"{1000 * one:6.0f}" for one in (read - began, checked - read, tested - checked)
    )
    counts = " ".join(f"{score.noticed[kind]}/{all_}" for kind, all_ in score.planted.items())
    ratio = (tested - began) / (checked - began)
    return f"{len(history.operations):10,}{times}{ratio:6.2f}{score.share:6.0%} {counts}"


if __name__ == "__main__":
    typer.run(bench)
