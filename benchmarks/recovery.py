"""What happens around a load, beside etcd: a leader dies, a node comes back, a cluster starts.

    .venv/bin/python -m benchmarks.recovery
    .venv/bin/python -m benchmarks.recovery --rounds 3 --keys 10000 --json

Three nodes each, by turns, with the settings that both have by themselves; both sync every write.
A leader is killed, and the others are asked in turn to set a key, until one acknowledges it.  Then
new clusters are written to while a follower is down, one with new keys and one with as many sets of
10,000 keys.  Told are how long the follower takes to have it all, from the start of its process;
the memory of a node with the new keys (the resident set, which for etcd includes what it maps of
its database); and how long all three take, stopped in good order and started at once, until one
answers a linearizable read.
"""

from __future__ import annotations

import json
import random
import time
from statistics import median
from typing import Annotated

import typer
from rich.console import Console
from rich.table import Table

from benchmarks.beside import by_turns, fresh, machine_since, tracked
from benchmarks.catch_up import caught_up, kill_a_follower
from benchmarks.compare import KEYS, Store
from benchmarks.failover import failover
from benchmarks.nodes import Node, stop
from benchmarks.probing import seconds_until
from benchmarks.sets import reference_ms


def bench(
    rounds: Annotated[int, typer.Option(min=1, help="How many leaders of each die.")] = 10,
    fills: Annotated[int, typer.Option(min=1, help="How many clusters of each are filled.")] = 3,
    keys: Annotated[int, typer.Option(min=1, max=1_000_000, help="With so many keys.")] = 100_000,
    seed: Annotated[int, typer.Option(help="Draws the values.")] = 1,
    as_json: Annotated[bool, typer.Option("--json", help="Print the figures as JSON.")] = False,
) -> None:
    """Kill, fill and start clusters of huffleraft and of etcd, and print how long each takes."""
    reference = reference_ms()
    with fresh(0) as ours, fresh(1) as theirs:
        kills = by_turns(lambda which: failover((ours, theirs)[which]), rounds)
        seen = {"s without a set, leader killed": list(tracked(kills, "killing leaders", rounds))}
    filled = by_turns(lambda which: _filled(which, keys, random.Random(seed)), fills)
    for pair in tracked(filled, "filling clusters", fills):
        for name in pair[0]:
            seen.setdefault(name, []).append((pair[0][name], pair[1][name]))
    medians = {name: _medians(pairs) for name, pairs in seen.items()}
    if as_json:
        print(json.dumps(medians | {"reference_ms": round(reference, 1)}))
        return
    table = Table(title=f"medians of {rounds} kills, and of {fills} clusters with {keys:,} keys")
    for title in ("", "huffleraft", "etcd", "ratio"):
        table.add_column(title, justify="right" if title else "left")
    for name, figures in medians.items():
        table.add_row(name, *(f"{one:.2f}" for one in figures.values()))
    console = Console()
    console.print(table)
    console.print(machine_since(reference))


def _filled(which: int, keys: int, dice: random.Random) -> dict[str, float]:
    """What becomes of new clusters that are given *keys* sets while a follower is down."""
    with fresh(which) as nodes:
        missed_sets = _catching_up(nodes, keys, KEYS, dice)
    with fresh(which) as nodes:
        return {
            "s until a node has the sets it missed": missed_sets,
            "s until a node has the keys it missed": _catching_up(nodes, keys, keys, dice),
            "MB of memory of a node": median(node.memory() for node in nodes) / 1e6,
            "s until a started cluster is read": restarted(nodes),
        }


def _catching_up(nodes: list[Node], sets: int, keys: int, dice: random.Random) -> float:
    """Seconds until a follower that was down during so many *sets* of so many *keys* has them."""
    leader, place = kill_a_follower(nodes)
    others = Store.at_leader([node for node in nodes if node is not nodes[place]])
    for done in range(0, sets, keys):
        others.fill(dice, min(keys, sets - done))
    goal = leader.status()["commit_index"]
    begun = time.perf_counter()
    nodes[place] = nodes[place].started_again()
    return caught_up(nodes[place], goal, begun)


def restarted(nodes: list[Node]) -> float:
    """Seconds until *nodes*, stopped and started at once, answer a read."""
    stop(nodes)
    begun = time.perf_counter()
    nodes[:] = [node.spawned_again() for node in nodes]
    return seconds_until(lambda node: node.answers_a_read(), nodes, begun)


def _medians(pairs: list[tuple[float, float]]) -> dict[str, float]:
    ours, theirs = (median(one) for one in zip(*pairs, strict=True))
    told = {"huffleraft": ours, "etcd": theirs, "ratio": ours / theirs}
    return {name: round(figure, 3) for name, figure in told.items()}


if __name__ == "__main__":
    typer.run(bench)
