"""Measure the cost of sets and gets on three local nodes with many concurrent clients.

    .venv/bin/python -m benchmarks.sets --clients 256 --seconds 10 --json

The main result is the CPU time of all nodes per operation. On a shared machine, it is more stable
than operations per second. The load generator's CPU time is reported separately.

Writes are durable and reads are linearizable, as in production. The data is stored in the system's
temporary directory. An error response, a value of the wrong length or a leader change makes the
benchmark fail.
"""

from __future__ import annotations

import json
import os
import random
import tempfile
import time
from dataclasses import asdict, dataclass
from pathlib import Path

import click
from rich.console import Console
from rich.table import Table

from benchmarks.load import Load, get, put
from benchmarks.nodes import Node, cluster, stop, wait_for_leader

_GOAL_SET_US = 300
"""The goal for one set, in microseconds of CPU time on all nodes together."""

_PREPARED = 64
"""The number of prepared requests that each client cycles through."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """The results of one load. CPU is in microseconds per operation, latency in milliseconds."""

    operation: str
    clients: int
    operations: int
    per_second: float
    p50_ms: float
    p99_ms: float
    nodes_cpu_us: float
    leader_cpu_us: float
    generator_cpu_us: float
    written_kib: float
    """The KiB that the leader wrote to disk per operation."""


@click.command(context_settings={"show_default": True})
@click.option(
    "--clients",
    type=click.IntRange(min=1),
    default=64,
    help="Clients, each with one request in flight.",
)
@click.option(
    "--seconds", type=click.FloatRange(min=0.5), default=8.0, help="How long each load is measured."
)
@click.option(
    "--value-bytes",
    type=click.IntRange(min=0, max=1 << 20),
    default=100,
    help="Size of each value.",
)
@click.option("--nodes", type=click.IntRange(min=1), default=3, help="Number of nodes.")
@click.option(
    "--keys", type=click.IntRange(min=1, max=1_000_000), default=10_000, help="Number of keys."
)
@click.option("--backend", default="asyncio", help="The nodes' event loop: asyncio or trio.")
@click.option("--seed", type=int, default=1, help="Seed for the random keys and values.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(
    *,
    clients: int,
    seconds: float,
    value_bytes: int,
    nodes: int,
    keys: int,
    backend: str,
    seed: int,
    as_json: bool,
) -> None:
    """Measure sets and gets, and print what they cost."""
    rng = random.Random(seed)
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), nodes, backend=backend) as running,
    ):
        leader, term = wait_for_leader(running)
        host = leader.address

        def some_puts() -> list[bytes]:
            value = rng.randbytes
            return [put(host, rng.randrange(keys), value(value_bytes)) for _ in range(_PREPARED)]

        def some_gets() -> list[bytes]:
            return [get(host, rng.randrange(keys)) for _ in range(_PREPARED)]

        setting = Load(host, [some_puts() for _ in range(clients)])
        setting.send_each_once([put(host, key, rng.randbytes(value_bytes)) for key in range(keys)])
        first = leader.status()["last_index"]
        sets = measured("set", setting, running, leader, seconds, None)
        setting.close()
        getting = Load(host, [some_gets() for _ in range(clients)])
        gets = measured("get", getting, running, leader, seconds, value_bytes)
        getting.close()
        if wait_for_leader(running) != (leader, term):
            raise SystemExit("the leader changed during the run, so the results are invalid")
        stop(running)
        batch = leader.mean_batch(first + 1)
    print_results([sets, gets], batch, reference_ms(), as_json=as_json)


def reference_ms() -> float:
    """Return the CPU milliseconds of a fixed reference loop, as a measure of the machine's speed.

    Other work on the same cores slows everything down. Two runs can be compared directly if their
    reference times are similar. Otherwise, divide each run's results by its reference time.
    """
    taken = []
    for _ in range(5):
        begin = time.process_time()
        sum(range(1_000_000))
        taken.append(time.process_time() - begin)
    return 1000 * sorted(taken)[2]


def measured(
    operation: str, load: Load, nodes: list[Node], leader: Node, seconds: float, body: int | None
) -> Figures:
    """Warm up, then run *load* for *seconds*."""
    load.run(min(2.0, seconds / 2), body_bytes=body)
    before = {node.id: node.cpu() for node in nodes}
    written = leader.written()
    taken = load.run(seconds, body_bytes=body)
    spent = {node.id: node.cpu() - before[node.id] for node in nodes}
    each = 1e6 / taken.operations
    return Figures(
        operation=operation,
        clients=len(load),
        operations=taken.operations,
        per_second=taken.operations / taken.seconds,
        p50_ms=1000 * taken.percentile(0.5),
        p99_ms=1000 * taken.percentile(0.99),
        nodes_cpu_us=each * sum(spent.values()),
        leader_cpu_us=each * spent[leader.id],
        generator_cpu_us=each * taken.generator_cpu,
        written_kib=(leader.written() - written) / taken.operations / 1024,
    )


def print_results(figures: list[Figures], batch: float, reference: float, *, as_json: bool) -> None:
    """Print *figures* as JSON or as a table."""
    load = os.getloadavg()[0]
    if as_json:
        document = [asdict(one) for one in figures]
        results = {"figures": document, "mean_batch": batch}
        print(json.dumps(results | {"reference_ms": reference, "load_average": load}))
        return
    table = Table(title=f"{figures[0].clients} clients, one request in flight each")
    table.add_column("")
    for title in (
        "ops/s",
        "p50 ms",
        "p99 ms",
        "nodes\nCPU us/op",
        "leader\nCPU us/op",
        "generator\nCPU us/op",
        "leader's disk\nKiB/op",
    ):
        table.add_column(title, justify="right")
    for one in figures:
        table.add_row(
            one.operation,
            f"{one.per_second:,.0f}",
            f"{one.p50_ms:.2f}",
            f"{one.p99_ms:.2f}",
            f"{one.nodes_cpu_us:.0f}",
            f"{one.leader_cpu_us:.0f}",
            f"{one.generator_cpu_us:.0f}",
            f"{one.written_kib:.2f}",
        )
    console = Console()
    console.print(table)
    console.print(f"mean batch: {batch:.1f} entries per log write")
    console.print(f"machine: load average {load:.1f}, reference loop {reference:.1f} ms of CPU")
    cost = figures[0].nodes_cpu_us
    verdict = "within" if cost <= _GOAL_SET_US else "ABOVE"
    console.print(f"a set costs {cost:.0f} us of node CPU, {verdict} the goal of {_GOAL_SET_US} us")


if __name__ == "__main__":
    bench()
