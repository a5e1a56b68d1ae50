"""Compare the time to catch up by snapshot in this checkout with the time in another.

    .venv/bin/python -m benchmarks.snapshots --against ../before --keys 200000

Each checkout fills three nodes through the API while one follower is down. The clusters then take
turns, each time from a copy of their stopped nodes. The time runs from the start of the follower's
process until it has caught up. No client writes meanwhile.
"""

from __future__ import annotations

import os
import random
import shutil
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import click

from benchmarks.beside import alternate
from benchmarks.catch_up import kill_a_follower
from benchmarks.compare import Store
from benchmarks.nodes import Node, cluster, running
from benchmarks.probing import seconds_until
from benchmarks.recovery import rejoin


@click.command(context_settings={"show_default": True})
@click.option(
    "--against",
    type=click.Path(exists=True, file_okay=False, resolve_path=True, path_type=Path),
    required=True,
    help="The checkout to compare with.",
)
@click.option(
    "--keys", type=click.IntRange(70_000, 1_000_000), default=200_000, help="Number of keys."
)
@click.option("--rounds", type=click.IntRange(min=1), default=5, help="Rounds for each checkout.")
def bench(*, against: Path, keys: int, rounds: int) -> None:
    """Print this checkout's time divided by the other's, for each round and as a median."""
    with TemporaryDirectory(prefix="huffleraft-bench-") as folder:
        filled = (
            _filled(Path(__file__).parents[1], Path(folder, "ours"), keys),
            _filled(against, Path(folder, "theirs"), keys),
        )
        ratios = []
        for ours, theirs in alternate(lambda which: _round(filled[which]), rounds):
            ratios.append(ours / theirs)
            print(f"{ours:.2f} s / {theirs:.2f} s = {ratios[-1]:.2f}", flush=True)
    print(f"median ratio with {keys:,} keys: {median(ratios):.2f}")


def _filled(checkout: Path, folder: Path, keys: int) -> list[Node]:
    """Fill a cluster in *folder*, and return its stopped nodes. The last one missed every set."""
    folder.mkdir()
    program = f"import sys; sys.path[0] = {str(checkout)!r}; import huffleraft.cli as c; c.main()"
    with cluster(folder, 3, backend="asyncio", program=("-c", program)) as nodes:
        _, place = kill_a_follower(nodes)
        others = [node for node in nodes if node is not nodes[place]]
        Store.at_leader(others).fill(random.Random(1), keys)
    folder.rename(folder.with_suffix(".filled"))
    return [*others, nodes[place]]


def _round(filled: list[Node]) -> float:
    """Return the seconds of one catch-up, in a copy of the cluster that `_filled` left."""
    folder = filled[0].data_dir.parent
    shutil.copytree(folder.with_suffix(".filled"), folder)
    os.sync()
    with running([node.respawn() for node in filled[:2]]) as nodes:
        seconds_until(lambda node: node.accepts_set(), nodes, time.perf_counter())
        seconds = rejoin(nodes, filled[2])
    shutil.rmtree(folder)
    return seconds


if __name__ == "__main__":
    bench()
