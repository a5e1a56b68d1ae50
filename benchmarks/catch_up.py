"""Measure how long a restarted node takes to catch up, and how much that slows clients down.

    .venv/bin/python -m benchmarks.catch_up
    .venv/bin/python -m benchmarks.catch_up --keys 100000 --json

Three nodes run on this machine. One follower is killed, `--keys` keys are written, and the follower
is restarted while the clients keep writing at full speed. The output shows how long the follower
takes to apply everything that was committed before its restart, the CPU time of the nodes, and the
writes per second before and during the catch-up.
"""

from __future__ import annotations

import json
import random
import tempfile
import threading
import time
from dataclasses import asdict, dataclass
from pathlib import Path

import click

from benchmarks.load import Load, Measured, put
from benchmarks.nodes import Node, cluster, wait_for_leader
from benchmarks.probing import seconds_until
from benchmarks.sets import reference_ms

_BEFORE, _SLICE = 5.0, 0.5
"""Seconds of writing before the restart, and the length of each burst of writes after it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """The results of one run."""

    keys: int
    value_bytes: int
    catch_up_seconds: float
    installs: int
    first_index: int
    missed_from: int
    writes_before: float
    """Writes per second while the follower is down."""
    writes_meanwhile: float
    """Writes per second while the follower catches up."""
    node_cpu_seconds: float
    """CPU time of the restarted follower, from the start of its process."""
    others_cpu_seconds: float
    """CPU time of the other two nodes during the catch-up, including the clients' writes."""
    reference_ms: float


@click.command(context_settings={"show_default": True})
@click.option("--keys", type=int, default=50_000, help="Keys to write while a node is down.")
@click.option("--value-bytes", type=int, default=100, help="Size of each value.")
@click.option("--clients", type=int, default=64, help="Clients, each with one request in flight.")
@click.option("--seed", type=int, default=1, help="Seed for the random values.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(*, keys: int, value_bytes: int, clients: int, seed: int, as_json: bool) -> None:
    """Measure how long a restarted follower takes to catch up."""
    rng = random.Random(seed)
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), 3, backend="asyncio") as running,
    ):
        leader, place = kill_a_follower(running)
        missed_from = leader.status()["last_index"] + 1
        host = leader.address
        prepared = [put(host, key, rng.randbytes(value_bytes)) for key in range(keys)]
        load = Load(host, [rng.sample(prepared, 200) for _ in range(clients)])
        load.send_each_once(prepared)
        before = load.run(_BEFORE, body_bytes=None)

        meanwhile = Measured()
        over = threading.Event()
        writing = threading.Thread(target=lambda: _write(load, meanwhile, over))
        goal = leader.status()["commit_index"]
        others = [node for node in running if node is not running[place]]
        others_cpu = sum(node.cpu() for node in others)
        begun = time.perf_counter()
        running[place] = again = running[place].restart()
        writing.start()
        seconds = caught_up(again, goal, begun)
        node_cpu = again.cpu()
        others_cpu = sum(node.cpu() for node in others) - others_cpu
        over.set()
        writing.join()
        load.close()
        status = again.status()
        figures = Figures(
            keys=keys,
            value_bytes=value_bytes,
            catch_up_seconds=round(seconds, 2),
            installs=status["installs"],
            first_index=status["first_index"],
            missed_from=missed_from,
            writes_before=round(before.operations / before.seconds),
            writes_meanwhile=round(meanwhile.operations / meanwhile.seconds),
            node_cpu_seconds=round(node_cpu, 2),
            others_cpu_seconds=round(others_cpu, 2),
            reference_ms=round(reference_ms(), 1),
        )
        lines = [line for node in running for line in _snapshot_log_lines(node)]
    if as_json:
        print(json.dumps(asdict(figures)))
        return
    for name, value in asdict(figures).items():
        print(f"{name:19} {value}")
    print(*lines, sep="\n")


def _write(load: Load, measured: Measured, over: threading.Event) -> None:
    """Run *load* until the event *over* is set, adding the results to *measured*."""
    while not over.is_set():
        done = load.run(_SLICE, body_bytes=None)
        measured.latencies += done.latencies
        measured.seconds += done.seconds


def kill_a_follower(running: list[Node]) -> tuple[Node, int]:
    """Kill a follower. Return the leader and the killed node's position in *running*."""
    leader, _ = wait_for_leader(running)
    place = next(at for at, node in enumerate(running) if node is not leader)
    running[place].process.kill()
    running[place].process.wait()
    return leader, place


def caught_up(node: Node, goal: int, begun: float) -> float:
    """Wait until *node* is ready and has applied index *goal*. Return the seconds since *begun*."""

    def has(node: Node) -> bool:
        status = node.status()
        return bool(status["last_applied"] >= goal and status["ready"])

    return seconds_until(has, [node], begun, pause=0.05)


def _snapshot_log_lines(node: Node) -> list[str]:
    lines = node.log.read_text(encoding="utf-8").splitlines()
    return [line for line in lines if "the snapshot" in line][-6:]


if __name__ == "__main__":
    bench()
