"""Break down the CPU time of a set and of a get by part of the program.

    .venv/bin/python -m benchmarks.profile
    .venv/bin/python -m benchmarks.profile --clients 256 --functions 20

Three nodes run on this machine under the load of `benchmarks.sets`, each with the sampling profiler
from `benchmarks.sampling`. The output shows microseconds of CPU per operation, for the leader and
for one follower. The profiler's own cost is excluded from the samples, but included in the total
that the operating system reports.
"""

from __future__ import annotations

import json
import random
import signal
import tempfile
import time
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

import click
from rich.console import Console
from rich.table import Table

from benchmarks.load import Load, get, put
from benchmarks.nodes import Node, cluster, wait_for_leader
from benchmarks.sampling import dump_path
from benchmarks.sets import reference_ms

_TIMEOUT = 10.0
_KEYS, _PREPARED, _VALUE_BYTES = 10_000, 64, 100


@dataclass(frozen=True, slots=True)
class Seen:
    """The CPU time that one node used during a run, in microseconds per operation."""

    parts: dict[str, float]
    functions: dict[str, float]
    used: float
    """The total that the operating system reports, including the profiler's own cost."""


@click.command(context_settings={"show_default": True})
@click.option("--clients", type=click.IntRange(min=1), default=64, help="Number of clients.")
@click.option(
    "--seconds", type=click.FloatRange(min=0.5), default=10.0, help="How long each load runs."
)
@click.option(
    "--functions", type=click.IntRange(min=0), default=12, help="Number of functions to list."
)
@click.option("--seed", type=int, default=1, help="Seed for the random keys and values.")
def bench(clients: int, seconds: float, functions: int, seed: int) -> None:
    """Profile sets and gets, and print where the CPU went."""
    rng = random.Random(seed)
    with tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as made:
        folder = Path(made)
        program = ("-m", "benchmarks.sampling", made, "--")
        with cluster(folder, 3, backend="asyncio", program=program) as running:
            leader, term = wait_for_leader(running)
            follower = next(node for node in running if node is not leader)
            host = leader.address

            def some(kind: str) -> list[bytes]:
                keys = [rng.randrange(_KEYS) for _ in range(_PREPARED)]
                if kind == "get":
                    return [get(host, key) for key in keys]
                return [put(host, key, rng.randbytes(_VALUE_BYTES)) for key in keys]

            every = Load(host, [[put(host, n, b"x")] for n in range(clients)])
            every.send_each_once([put(host, n, rng.randbytes(_VALUE_BYTES)) for n in range(_KEYS)])
            every.close()
            seen: dict[tuple[str, str], Seen] = {}
            dumps = 0
            for kind in ("set", "get"):
                load = Load(host, [some(kind) for _ in range(clients)])
                load.run(seconds / 4, body_bytes=None)  # warm up
                for node in (leader, follower):
                    _collect_samples(folder, node, dumps + 1)
                before = [node.cpu() for node in (leader, follower)]
                operations = load.run(seconds, body_bytes=None).operations
                used = [node.cpu() for node in (leader, follower)]
                for at, (name, node) in enumerate((("leader", leader), ("follower", follower))):
                    rows = _collect_samples(folder, node, dumps + 2)
                    each = 1e6 * (used[at] - before[at]) / operations
                    seen[kind, name] = _seen(rows, operations, each)
                dumps += 2
                load.close()
            if wait_for_leader(running) != (leader, term):
                raise SystemExit("the leader changed during the run, so the results are invalid")
    _print_results(seen, clients, functions)


def _collect_samples(folder: Path, node: Node, number: int) -> list[tuple[str, str, str, float]]:
    """Make *node* write dump *number*, and return the samples since its previous dump."""
    node.process.send_signal(signal.SIGUSR1)
    dump = dump_path(folder, node.process.pid, number)
    deadline = time.monotonic() + _TIMEOUT
    while not dump.exists():
        if time.monotonic() > deadline:
            raise SystemExit(f"{node.id} did not write its samples; see its log")
        time.sleep(0.01)
    rows: list[tuple[str, str, str, float]] = json.loads(dump.read_text(encoding="utf-8"))
    return rows


def _seen(rows: list[tuple[str, str, str, float]], operations: int, used: float) -> Seen:
    parts: defaultdict[str, float] = defaultdict(float)
    functions: defaultdict[str, float] = defaultdict(float)
    for thread, part, function, spent in rows:
        each = 1e6 * spent / operations
        parts[part if thread == "main" else f"{part}, in threads"] += each
        functions[function or part] += each
    return Seen(parts, functions, used)


def _print_results(seen: dict[tuple[str, str], Seen], clients: int, functions: int) -> None:
    console = Console()
    table = Table(title=f"microseconds of CPU per operation, {clients} clients")
    table.add_column("part")
    for kind, name in seen:
        table.add_column(f"{kind}\n{name}", justify="right")
    parts = {part for one in seen.values() for part in one.parts}
    for part in sorted(
        parts, key=lambda part: -sum(one.parts.get(part, 0) for one in seen.values())
    ):
        table.add_row(part, *(f"{one.parts.get(part, 0):.1f}" for one in seen.values()))
    table.add_row("total sampled", *(f"{sum(one.parts.values()):.1f}" for one in seen.values()))
    table.add_row("total reported by the OS", *(f"{one.used:.1f}" for one in seen.values()))
    console.print(table)
    for (kind, name), one in seen.items():
        if functions:
            console.print(f"\n{kind}, {name}:", highlight=False)
        most = sorted(one.functions.items(), key=lambda item: -item[1])
        for function, spent in most[:functions]:
            console.print(f"  {spent:6.1f}  {function}", highlight=False)
    console.print(f"reference loop {reference_ms():.1f} ms of CPU")


if __name__ == "__main__":
    bench()
