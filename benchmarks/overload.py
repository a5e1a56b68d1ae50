"""Measure the goodput with ten times as many clients as it takes to saturate a cluster.

    .venv/bin/python -m benchmarks.overload
    .venv/bin/python -m benchmarks.overload --many 1000 --value-bytes 1000 --json

Three nodes run on this machine. Runs with few and with many clients alternate. Each client writes
large values to the leader, one at a time. For both loads, the output shows the goodput (successful
sets per second), the latencies, the number of elections, and the errors by code. It ends with the
median ratio of the two goodputs, which should be at least 0.9, with no elections.
"""

from __future__ import annotations

import json
import statistics
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any

import click

from benchmarks.nodes import cluster, wait_for_leader
from benchmarks.writers import OK, Responses, Writers


@click.command(context_settings={"show_default": True})
@click.option("--few", type=click.IntRange(min=1), default=30, help="Clients for the normal load.")
@click.option("--many", type=click.IntRange(min=1), default=300, help="Clients for the overload.")
@click.option(
    "--value-bytes",
    type=click.IntRange(min=0, max=1 << 20),
    default=100_000,
    help="Size of each value.",
)
@click.option(
    "--keys", type=click.IntRange(min=1, max=1_000_000), default=1_000, help="Number of keys."
)
@click.option(
    "--rounds", type=click.IntRange(min=1), default=3, help="Number of runs of each load."
)
@click.option("--seconds", type=click.FloatRange(min=1), default=20.0, help="Length of each run.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(
    *, few: int, many: int, value_bytes: int, keys: int, rounds: int, seconds: float, as_json: bool
) -> None:
    """Alternate between a normal load and an overload, and print the results of both."""
    responses: dict[int, list[Responses]] = {few: [], many: []}
    elections: Counter[int] = Counter()
    cpu = {few: 0.0, many: 0.0}
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), 3, backend="asyncio") as running,
    ):
        for _ in range(rounds):
            for clients in (few, many):
                leader, term = wait_for_leader(running)
                addresses = [leader.address, *(one.address for one in running if one != leader)]
                writers = Writers(
                    addresses=addresses, clients=clients, value_bytes=value_bytes, keys=keys
                )
                before = sum(node.cpu() for node in running)
                responses[clients].append(writers.run(seconds))
                cpu[clients] += sum(node.cpu() for node in running) - before
                elections[clients] += wait_for_leader(running)[1] - term
    figures = [
        _figures(clients, responses[clients], elections[clients], cpu[clients])
        for clients in (few, many)
    ]
    ratio = statistics.median(
        more.goodput / less.goodput
        for less, more in zip(responses[few], responses[many], strict=True)
    )
    if as_json:
        print(json.dumps({"crowds": figures, "kept": round(ratio, 3)}))
        return
    for one in figures:
        for name, value in one.items():
            print(f"{name:12} {value}")
        print()
    print(f"{many} clients get {ratio:.0%} of the goodput of {few}")


def _figures(clients: int, rounds: list[Responses], elections: int, cpu: float) -> dict[str, Any]:
    counts = sum((one.answers for one in rounds), Counter[str]())
    return {
        "clients": clients,
        "sets_per_s": [round(one.goodput) for one in rounds],
        "p50_ms": [round(1000 * one.percentile(0.5)) for one in rounds],
        "p99_ms": [round(1000 * one.percentile(0.99)) for one in rounds],
        "cpu_ms": round(1000 * cpu / max(1, counts[OK]), 1),
        "elections": elections,
        "refusals": Responses(0.0, counts).refusals,
    }


if __name__ == "__main__":
    bench()
