"""Measure how much slow clients reduce the throughput of normal clients.

    .venv/bin/python -m benchmarks.slow
    .venv/bin/python -m benchmarks.slow --sockets 900 --pause 0.1 --json

Three nodes run on this machine, and normal clients continuously set keys on the leader. In every
second run, slow clients also hold connections to the leader. Half of them are in the middle of
their HTTP headers, and the rest are in the middle of a body. Each sends one more byte every
`--pause` seconds, at staggered times. A connection that the node closes is reopened.

The output shows the sets per second with and without the slow clients, and their ratio in
consecutive runs. The slow clients run in a separate process, but on the same cores as the nodes. So
the output also shows the nodes' CPU time per set, which counts only the nodes' own work.
"""

from __future__ import annotations

import json
import multiprocessing
import random
import socket
import statistics
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from multiprocessing.connection import Connection
from pathlib import Path

import click

from benchmarks.load import Load, put
from benchmarks.nodes import Node, cluster, wait_for_leader
from benchmarks.sets import reference_ms

_HALF_A_HEAD = b"PUT /v1/kv/slow HTTP/1.1\r\nHost: localhost\r\nX-Slow: "
_PART_OF_A_BODY = b"PUT /v1/kv/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n"

_TICK = 0.01
"""Seconds between checks for connections that are due to send a byte."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """The results. Rates and ratios are medians over the rounds, and counts are totals."""

    sockets: int
    pause: float
    """Seconds between two bytes on one slow connection."""
    rounds: int
    sets_without: float
    """Sets per second without the slow clients."""
    sets_with: float
    kept: float
    """The throughput with slow clients, divided by the throughput without them."""
    nodes_cpu_us_without: float
    """The CPU microseconds of all nodes per set, without the slow clients."""
    nodes_cpu_us_with: float
    kept_a_cpu_second: float
    """Like `kept`, but for sets per second of the nodes' CPU time."""
    slow_clients_cpu: float
    """The number of cores that the slow clients' process used while it ran."""
    bytes_sent: int
    opened_again: int
    reference_ms: float


@dataclass(frozen=True, slots=True)
class _Half:
    """The results of one run, either with or without the slow clients."""

    goodput: float
    cpu_us: float


@dataclass(slots=True)
class _Slow:
    """The totals that the slow clients' process reports when it stops."""

    bytes_sent: int = 0
    opened_again: int = 0
    cpu: float = 0.0


@click.command(context_settings={"show_default": True})
@click.option(
    "--sockets",
    type=click.IntRange(min=1, max=1000),
    default=500,
    help="Number of slow connections.",
)
@click.option(
    "--pause",
    type=click.FloatRange(min=0.01),
    default=1.0,
    help="Seconds between bytes on a slow connection.",
)
@click.option("--clients", type=click.IntRange(min=1), default=64, help="Number of normal clients.")
@click.option(
    "--rounds",
    type=click.IntRange(min=1),
    default=3,
    help="Pairs of runs, with and without slow clients.",
)
@click.option("--seconds", type=click.FloatRange(min=0.5), default=8.0, help="Length of each run.")
@click.option("--seed", type=int, default=1, help="Seed for the random values.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
def bench(
    *,
    sockets: int,
    pause: float,
    clients: int,
    rounds: int,
    seconds: float,
    seed: int,
    as_json: bool,
) -> None:
    """Measure throughput with and without slow clients, and print both."""
    rng = random.Random(seed)
    with (
        tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as folder,
        cluster(Path(folder), 3, backend="asyncio") as running,
    ):
        leader, _ = wait_for_leader(running)
        host = leader.address
        load = Load(
            host,
            [
                [put(host, rng.randrange(1000), rng.randbytes(100)) for _ in range(64)]
                for _ in range(clients)
            ],
        )
        load.run(seconds, body_bytes=None)  # warm up
        halves: list[tuple[_Half, _Half]] = []
        slow = _Slow()
        for _ in range(rounds):
            without = _measured(load, running, seconds)
            with _slow(host, sockets, pause, slow):
                halves.append((without, _measured(load, running, seconds)))
        load.close()
    figures = Figures(
        sockets=sockets,
        pause=pause,
        rounds=rounds,
        sets_without=round(statistics.median(one.goodput for one, _ in halves)),
        sets_with=round(statistics.median(other.goodput for _, other in halves)),
        kept=round(statistics.median(other.goodput / one.goodput for one, other in halves), 3),
        nodes_cpu_us_without=round(statistics.median(one.cpu_us for one, _ in halves), 1),
        nodes_cpu_us_with=round(statistics.median(other.cpu_us for _, other in halves), 1),
        kept_a_cpu_second=round(
            statistics.median(one.cpu_us / other.cpu_us for one, other in halves), 3
        ),
        slow_clients_cpu=round(slow.cpu / (rounds * seconds), 3),
        bytes_sent=slow.bytes_sent,
        opened_again=slow.opened_again,
        reference_ms=round(reference_ms(), 1),
    )
    if as_json:
        print(json.dumps(asdict(figures)))
        return
    for name, value in asdict(figures).items():
        print(f"{name:20} {value}")


def _measured(load: Load, nodes: list[Node], seconds: float) -> _Half:
    before = sum(node.cpu() for node in nodes)
    measured = load.run(seconds, body_bytes=None)
    spent = sum(node.cpu() for node in nodes) - before
    return _Half(measured.operations / measured.seconds, 1e6 * spent / measured.operations)


@contextmanager
def _slow(address: str, count: int, pause: float, totals: _Slow) -> Iterator[None]:
    """Run *count* slow clients for the duration of the block, and add their totals to *totals*."""
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe()
    process = context.Process(target=_dribble, args=(address, count, pause, theirs))
    process.start()
    try:
        ours.recv()  # wait until all slow clients have connected
        yield
        ours.send(None)
        bytes_sent, opened_again, cpu = ours.recv()
    finally:
        process.join(10)
        process.kill()
    totals.bytes_sent += bytes_sent
    totals.opened_again += opened_again
    totals.cpu += cpu


def _dribble(address: str, count: int, pause: float, pipe: Connection) -> None:
    """Send one byte per *pause* seconds on each of *count* connections, until asked to stop."""
    host, _, port = address.rpartition(":")

    def opened(place: int) -> socket.socket:
        connection = socket.create_connection((host, int(port)))
        connection.sendall(_HALF_A_HEAD if place % 2 else _PART_OF_A_BODY)
        return connection

    connections = [opened(place) for place in range(count)]
    opened_again = sent = 0
    pipe.send(None)
    begun, cpu = time.monotonic(), time.process_time()
    while not pipe.poll(_TICK):
        due = int((time.monotonic() - begun) / pause * count)
        while sent < due:
            place = sent % count
            sent += 1
            try:
                connections[place].sendall(b"x")
            except OSError:  # the node closed this connection
                connections[place].close()
                connections[place] = opened(place)
                opened_again += 1
    pipe.send((sent, opened_again, time.process_time() - cpu))
    for connection in connections:
        connection.close()


if __name__ == "__main__":
    bench()
