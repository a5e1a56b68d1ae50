"""Measure the CPU time from a file of list-append transactions to its verdict.

    .venv/bin/python -m benchmarks.transactions
    .venv/bin/python -m benchmarks.transactions --transactions 10000 --json

Each history is written to a file, and then read and checked against strict-serializable, which
includes the real-time order. Most come from ten clients of a simulated database. In the one named
all-reads-empty, each transaction reads the same key as empty and then appends to it. Each of them
then depends on all the others, so they form one strongly connected component.
"""

from __future__ import annotations

import gc
import json
import resource
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import Final

import click
from rich.console import Console
from rich.table import Table

from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.history import Event, EventType, read_history
from tests.jepsen_lite.checkers.transactions.database import simulate

DATABASES: Final = {
    "strict-serializable": "strict-serializable",
    "no-isolation": "none",
    "stale-snapshots": "snapshot-isolation",
    "all-reads-empty": None,
}
"""The isolation level of each database, or None for the one that is not simulated."""


@click.command(context_settings={"show_default": True})
@click.option(
    "--transactions", type=click.IntRange(min=1), default=100_000, help="Length of each history."
)
@click.option("--database", multiple=True, help=f"Measure only this one of {', '.join(DATABASES)}.")
@click.option("--seed", type=int, default=1, help="Seed for the random histories.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(*, transactions: int, database: tuple[str, ...], seed: int, as_json: bool) -> None:
    """Check a history of each database, and print the time and the memory that it took."""
    if unknown := set(database) - DATABASES.keys():
        raise click.BadParameter(f"there is no database named {min(unknown)}")
    rows = []
    # Each step gets a new process, so that the peak memory is that of one check. Garbage
    # collection is off, as in `jepsen-lite check`.
    with (
        ProcessPoolExecutor(1, get_context("spawn"), gc.disable, max_tasks_per_child=1) as pool,
        tempfile.TemporaryDirectory() as folder,
    ):
        path = Path(folder, "history.jsonl")
        for name in database or DATABASES:
            with Console(stderr=True).status(f"Measuring {name}"):
                pool.submit(write_history, path, name, transactions, seed).result()
                rows.append({"database": name, **pool.submit(measure, path).result()})
    if as_json:
        print(json.dumps(rows))
        return
    table = Table(*rows[0], title=f"{transactions:,} transactions")
    for row in rows:
        table.add_row(*map(str, row.values()))
    Console().print(table)


def write_history(path: Path, database: str, transactions: int, seed: int) -> None:
    """Simulate *database*, and write its history to *path*."""
    if level := DATABASES[database]:
        events = simulate(level, transactions, seed, clients=10, lag=200, timeouts=0.002)
    else:
        events = [
            Event(process=0, type=kind, f="txn", value=[["r", 0, []], ["append", 0, n]], time=0)
            for n in range(transactions)
            for kind in (EventType.INVOKE, EventType.OK)
        ]
    path.write_text("".join(f"{json.dumps(event.to_json())}\n" for event in events))


def measure(path: Path) -> dict[str, object]:
    """Read and check the history in *path*, and return the figures."""
    began = time.process_time()
    history = read_history(path, model_named("list-append"))
    read = time.process_time()
    check = check_history(history, "list-append")
    checked = time.process_time()
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return {
        "committed": check.details["committed"],
        "verdict": check.valid.value,
        "anomalies": ", ".join(finding.kind for finding in check.findings),
        "read CPU s": round(read - began, 1),
        "check CPU s": round(checked - read, 1),
        "peak MB": peak // (1_000_000 if sys.platform == "darwin" else 1_000),
    }


if __name__ == "__main__":
    bench()
