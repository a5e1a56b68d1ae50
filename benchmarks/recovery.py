"""Compare a large store with etcd's: sets, catching up, restarting and memory.

    .venv/bin/python -m benchmarks.recovery
    .venv/bin/python -m benchmarks.recovery --keys 1000000 --rounds 1 --json

Each system has three nodes with default settings. While one follower is down, 64 clients set
`--keys` keys in random order, and the cluster is stopped. The systems then take turns. Each round
starts from a copy of the stopped cluster, and measures in this order:

- The time from the start of the follower's process until it has installed a snapshot.
- The rate at which 64 clients overwrite keys that are chosen at random.
- The time from the start of a follower's process until it has applied 20,000 sets that it missed.
- The largest resident memory of a node. For etcd, this includes the mapped pages of its database.
- The time from starting all three nodes, after a clean stop, until one serves a linearizable read.
"""

from __future__ import annotations

import json
import os
import random
import shutil
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Final

import click
from rich.console import Console

from benchmarks.beside import (
    alternate,
    describe_machine,
    medians_of,
    medians_table,
    started,
    tracked,
)
from benchmarks.compare import Shape, Store
from benchmarks.nodes import Node, running, stop
from benchmarks.probing import caught_up, kill_a_follower, seconds_until
from benchmarks.sets import reference_ms

_SETS_MIN: Final = 110_000
"""After this many sets, both systems have compacted their logs, and must send a snapshot."""

_MISSED_SETS: Final = 20_000
_LOAD_SECONDS: Final = 5.0


@click.command(context_settings={"show_default": True})
@click.option(
    "--keys", type=click.IntRange(min=1, max=1_000_000), default=100_000, help="Number of keys."
)
@click.option("--rounds", type=click.IntRange(min=1), default=3, help="Rounds for each system.")
@click.option("--seed", type=int, default=1, help="Seed for the random keys and values.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(*, keys: int, rounds: int, seed: int, as_json: bool) -> None:
    """Fill a cluster of huffleraft and one of etcd, and compare them."""
    reference, rng = reference_ms(), random.Random(seed)
    with tempfile.TemporaryDirectory(prefix="huffleraft-beside-") as folder:
        filled = [
            _filled(which, Path(folder, str(which)), keys, rng)
            for which in tracked((0, 1), "filling clusters", 2)
        ]
        turns = alternate(lambda which: _round(filled[which], keys, rng), rounds)
        pairs = list(tracked(turns, "measuring", rounds))
    medians = {f"{keys:,} keys": medians_of(pairs)}
    if as_json:
        print(json.dumps(medians))
        return
    table = medians_table(
        medians, {name: name for name in pairs[0][0]}, f"medians of {rounds} rounds"
    )
    Console().print(table, describe_machine(reference))


def _filled(which: int, folder: Path, keys: int, rng: random.Random) -> list[Node]:
    """Fill a cluster in *folder*, and return its stopped nodes. The last one missed every set."""
    folder.mkdir()
    with started(which, folder) as nodes:
        _, place = kill_a_follower(nodes)
        others = [node for node in nodes if node is not nodes[place]]
        store, sets = Store.at_leader(others), max(keys, _SETS_MIN)
        store.fill(rng, keys)
        store.set_each(rng, rng.choices(range(keys), k=sets - keys))
    folder.rename(folder.with_suffix(".filled"))
    return [*others, nodes[place]]


def _round(filled: list[Node], keys: int, rng: random.Random) -> dict[str, float]:
    """Measure a copy of the cluster that `_filled` left."""
    folder = filled[0].data_dir.parent
    shutil.copytree(folder.with_suffix(".filled"), folder)
    os.sync()
    seen, shape = {}, Shape("set", 64)
    with running([node.respawn() for node in filled[:2]]) as nodes:
        seconds_until(lambda node: node.accepts_set(), nodes, time.perf_counter())
        seen["catching up by snapshot, s"] = rejoin(nodes, filled[2])
        store = Store.at_leader(nodes)
        with closing(store.load(shape, rng, keys)) as load:
            seen["sets a second"] = store.measure(load, shape, _LOAD_SECONDS).per_second
        killed = nodes.pop(kill_a_follower(nodes)[1])
        Store.at_leader(nodes).set_each(rng, rng.choices(range(keys), k=_MISSED_SETS))
        seen[f"catching up on {_MISSED_SETS:,} sets, s"] = rejoin(nodes, killed)
        seen["memory of a node, MB"] = max(node.memory() for node in nodes) / 1e6
        seen["restarting all nodes, s"] = restarted(nodes)
    shutil.rmtree(folder)
    return seen


def rejoin(nodes: list[Node], stopped: Node) -> float:
    """Start *stopped* and add it to *nodes*. Return the seconds that it takes to catch up."""
    goal = max(node.status()["commit_index"] for node in nodes)
    begun = time.perf_counter()
    nodes.append(stopped.respawn())
    nodes[-1].await_listening()
    return caught_up(nodes[-1], goal, begun)


def restarted(nodes: list[Node]) -> float:
    """Stop *nodes*, start them together, and return the seconds until one serves a read."""
    stop(nodes)
    begun = time.perf_counter()
    nodes[:] = [node.respawn() for node in nodes]
    return seconds_until(lambda node: node.serves_read(), nodes, begun)


if __name__ == "__main__":
    bench()
