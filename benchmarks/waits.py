"""Compare what users wait for with another checkout: commands, starts, backups and snapshots.

    git worktree add ../before COMMIT
    .venv/bin/python -m benchmarks.waits --against ../before --keys 200000

Each checkout fills a cluster while one follower is down. They then take turns, and each round
starts from a copy of the stopped cluster. A backup counts the CPU time of the command and of the
nodes. Catching up is wall time, from the start of the follower's process.
"""

from __future__ import annotations

import os
import random
import resource
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import click

from benchmarks.beside import alternate, describe_machine, tracked
from benchmarks.compare import Store
from benchmarks.history_file import write_histories
from benchmarks.nodes import Node, cluster, running
from benchmarks.probing import kill_a_follower, seconds_until
from benchmarks.recovery import rejoin
from benchmarks.sets import reference_ms

_OPERATIONS, _CLIENTS = 1_000, 5


@click.command(context_settings={"show_default": True})
@click.option(
    "--against",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    required=True,
    help="The other checkout.",
)
@click.option(
    "--keys", type=click.IntRange(110_000, 1_000_000), default=200_000, help="Number of keys."
)
@click.option("--rounds", type=click.IntRange(min=1), default=7, help="Rounds for each checkout.")
def bench(against: Path, keys: int, rounds: int) -> None:
    """Print the median seconds of each checkout, and the median of their ratios."""
    reference, paths = reference_ms(), (Path(__file__).parents[1], against.resolve())
    with TemporaryDirectory(prefix="huffleraft-bench-") as top:
        both = [_Checkout(path, Path(top, str(at))) for at, path in enumerate(paths)]
        filled = [one.fill(keys) for one in tracked(both, "filling clusters", 2)]
        turns = alternate(lambda which: both[which].measure(filled[which]), rounds)
        pairs = list(tracked(turns, "measuring", rounds))
    print(f"{f'{keys:,} keys':<32}{'here':>8}{'there':>8}{'ratio':>8}")
    for name in pairs[0][0]:
        rows = [(ours[name], theirs[name], ours[name] / theirs[name]) for ours, theirs in pairs]
        print(f"{name:<32}", *(f"{median(one):8.2f}" for one in zip(*rows, strict=True)), sep="")
    print(describe_machine(reference))


@dataclass(frozen=True)
class _Checkout:
    """The code in *path*, which keeps its files in *folder*."""

    path: Path
    folder: Path

    def fill(self, keys: int) -> list[Node]:
        """Return the stopped nodes of a cluster with *keys* keys. The last one missed them all."""
        (nodes_folder := self.folder / "nodes").mkdir(parents=True)
        write_histories(self.folder, _OPERATIONS, _CLIENTS)
        program = self._program("huffleraft")
        with cluster(nodes_folder, 3, backend="asyncio", program=program) as nodes:
            _, place = kill_a_follower(nodes)
            others = [node for node in nodes if node is not nodes[place]]
            Store.at_leader(others).fill(random.Random(1), keys)
        nodes_folder.rename(self.folder / "filled")
        return [*others, nodes[place]]

    def measure(self, filled: list[Node]) -> dict[str, float]:
        """Measure a copy of the cluster that `fill` left."""
        seen, folder = {}, self.folder / "nodes"
        shutil.copytree(self.folder / "filled", folder)
        os.sync()
        checking = "check", "--model=kv", self.folder / "clean.jsonl"
        seen["CPU of check"] = self._run("jepsen_lite", *checking)
        (folder / "empty").mkdir()
        program = self._program("huffleraft")
        with cluster(folder / "empty", 2, backend="asyncio", program=program) as empty:
            seen["CPU of an empty node's start"] = median(map(Node.cpu, empty))
        with running([filled[0].respawn()]) as nodes:
            seen["CPU of a restart"] = nodes[0].cpu()
            nodes.append(filled[1].restart())
            seconds_until(lambda node: node.accepts_set(), nodes, time.perf_counter())
            seen["catching up by snapshot"] = rejoin(nodes, filled[2])
            endpoint = f"--endpoints={nodes[0].address}"
            seen["CPU of kv get"] = self._run("huffleraft", "kv", "get", "bench/000000", endpoint)
            before = sum(map(Node.cpu, nodes))
            own = self._run("huffleraft", "cluster", "backup", folder / "backup", endpoint)
            seen["CPU of a backup"] = own + sum(map(Node.cpu, nodes)) - before
        shutil.rmtree(folder)
        return seen

    def _program(self, package: str) -> tuple[str, str]:
        start = f"import sys; sys.path[0] = {str(self.path)!r}"
        return "-c", f"{start}; from {package}.cli import main; main()"

    def _run(self, package: str, *arguments: str | Path) -> float:
        """Run the command of *package*, and return its CPU seconds."""
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        command = [sys.executable, *self._program(package), *arguments]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


if __name__ == "__main__":
    bench()
