"""Measure how long a cluster accepts no writes after its leader is killed.

    .venv/bin/python -m benchmarks.failover
    .venv/bin/python -m benchmarks.failover --kills 10 --nodes 5 --json

The nodes run on this machine with the default settings of `huffleraft serve`. The leader is killed
with SIGKILL. A probe then sends a set to each remaining node in turn, without following redirects,
until one acknowledges it. The result is the time from the kill to that response. The probe retries
quickly, so that the result reflects the cluster and not a client's retry policy.

The killed node is restarted, and the next leader is killed once all nodes agree on it.
"""

from __future__ import annotations

import json
import statistics
import tempfile
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

import click
from rich.console import Console
from rich.progress import track

from benchmarks.nodes import Node, cluster, wait_for_leader
from benchmarks.probing import seconds_until
from benchmarks.sets import reference_ms
from huffleraft.node.settings import NodeSettings


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """The results. Times are in seconds from the kill to the first acknowledged write."""

    nodes: int
    kills: int
    median: float
    p90: float
    worst: float
    election_timeout_min: float
    election_timeout_max: float
    median_in_timeouts: float
    """The median, as a multiple of the minimum election timeout."""
    worst_in_timeouts: float
    reference_ms: float


@click.command(context_settings={"show_default": True})
@click.option("--kills", type=click.IntRange(min=2), default=50, help="Number of leaders to kill.")
@click.option("--nodes", type=click.IntRange(min=3, max=9), default=3, help="Number of nodes.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(*, kills: int, nodes: int, as_json: bool) -> None:
    """Kill the leader repeatedly and print how long no write was acknowledged."""
    console = Console(stderr=True)
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), nodes, backend="asyncio") as running,
    ):
        taken = [
            failover(running)
            for _ in track(range(kills), "kills", console=console, disable=not console.is_terminal)
        ]
    results = asdict(_figures(nodes, taken))
    if as_json:
        print(json.dumps(results))
        return
    for name, value in results.items():
        print(f"{name:20} {value}")


def failover(running: list[Node]) -> float:
    """Kill and restart the leader of *running*. Return the seconds until a write succeeded."""
    leader, _ = wait_for_leader(running)
    place = running.index(leader)
    others = [node for node in running if node is not leader]
    leader.process.kill()
    begun = time.perf_counter()
    seconds = seconds_until(lambda node: node.accepts_set(), others, begun)
    leader.process.wait()
    running[place] = leader.restart()
    return seconds


def _figures(nodes: int, taken: Sequence[float]) -> Figures:
    settings = NodeSettings()
    median, worst = statistics.median(taken), max(taken)
    return Figures(
        nodes=nodes,
        kills=len(taken),
        median=round(median, 3),
        p90=round(statistics.quantiles(taken, n=10, method="inclusive")[-1], 3),
        worst=round(worst, 3),
        election_timeout_min=settings.election_min,
        election_timeout_max=settings.election_max,
        median_in_timeouts=round(median / settings.election_min, 2),
        worst_in_timeouts=round(worst / settings.election_min, 2),
        reference_ms=round(reference_ms(), 1),
    )


if __name__ == "__main__":
    bench()
