"""Check whether ten times the size costs more than ten times as much.

    .venv/bin/python -m benchmarks.scale
    .venv/bin/python -m benchmarks.scale --keys 10000

Two clusters are measured, one after the other. In each, keys are created while a follower is down.
The second cluster gets ten times as many keys, then ten times as many clients, and then values that
are ten times as large.
"""

from __future__ import annotations

import random
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Final

import click
from rich.console import Console
from rich.table import Table

from benchmarks.beside import describe_machine, tracked
from benchmarks.catch_up import caught_up, kill_a_follower
from benchmarks.load import Load, put
from benchmarks.nodes import Node, cluster, wait_for_leader
from benchmarks.recovery import restarted
from benchmarks.sets import reference_ms
from huffleraft.client import Patience, Put, SyncClient
from huffleraft.node.http.limits import raise_limit

_AT_ONCE: Final = 100
"""The number of keys created by each transaction."""


@click.command(context_settings={"show_default": True})
@click.option(
    "--keys", type=click.IntRange(min=1_000), default=100_000, help="Keys in the smaller cluster."
)
def bench(keys: int) -> None:
    """Measure the usual size and ten times that size, and print the ratios of the costs."""
    raise_limit()
    reference = reference_ms()
    usual, large = (_measured(keys * times, times) for times in (1, 10))
    table = Table("", "usual", "ten times", "ratio", title=f"the usual size is {keys:,} keys")
    for name, figure in usual.items():
        table.add_row(name, *(f"{one:.1f}" for one in (figure, large[name], large[name] / figure)))
    Console().print(table, describe_machine(reference))


def _measured(keys: int, times: int) -> dict[str, float]:
    seen = {}
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), 3, backend="asyncio") as nodes,
    ):
        leader, place = kill_a_follower(nodes)
        before = leader.cpu()
        _fill(leader.address, keys)
        seen["leader's CPU to create the keys, s"] = leader.cpu() - before
        goal, begun = leader.status()["commit_index"], time.perf_counter()
        nodes[place] = nodes[place].restart()
        seen["time for a node to catch up, s"] = caught_up(nodes[place], goal, begun)
        seen["memory of the leader, MB"] = leader.memory() / 1e6
        seen["time to start three nodes, s"] = restarted(nodes)
        clients = 100 * times
        seen["CPU for one set by each of 100 clients, ms"] = clients * _set(
            nodes, keys, clients, 100, 20_000
        )
        seen["CPU for one set of 100 KB, ms"] = _set(
            nodes, keys, 4, 100_000 * times, 2_000 // times
        )
    return seen


def _fill(address: str, keys: int) -> None:
    def make(first: int) -> None:
        made = range(first, first + _AT_ONCE)
        client.transact(*(Put(f"bench/{key:06d}", random.randbytes(100)) for key in made))

    firsts = range(0, keys, _AT_ONCE)
    with SyncClient(address, patience=Patience(total=60)) as client, ThreadPoolExecutor(4) as pool:
        list(tracked(pool.map(make, firsts), f"creating {keys:,} keys", len(firsts)))


def _set(nodes: list[Node], keys: int, clients: int, size: int, count: int) -> float:
    """Send *count* sets of random keys, and return all nodes' CPU milliseconds per set."""
    address, rng = wait_for_leader(nodes)[0].address, random.Random(1)
    requests = [put(address, rng.randrange(keys), rng.randbytes(size)) for _ in range(count)]
    with closing(Load(address, [[put(address, 0, b"")]] * clients)) as load:
        before = sum(node.cpu() for node in nodes)
        load.send_each_once(requests)
        return 1e3 * (sum(node.cpu() for node in nodes) - before) / count


if __name__ == "__main__":
    bench()
