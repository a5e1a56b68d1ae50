"""Measure what a rolling restart and the leader's removal cost clients, beside etcd.

    .venv/bin/python -m benchmarks.maintenance --pairs 3

Each run starts three nodes with their default settings, restarts each with SIGTERM, and then
removes the leader. Two clients of each node keep sending puts through etcd's JSON API, which both
systems serve. They never retry, and leave a node before it is stopped or removed, as a load
balancer would. The pause is the longest time in which no put was acknowledged.
"""

from __future__ import annotations

import json
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from http.client import HTTPConnection, HTTPException
from itertools import pairwise
from pathlib import Path
from typing import Final
from urllib.request import Request, urlopen

import click

from benchmarks.etcd import EtcdNode, etcd_cluster, is_installed
from benchmarks.nodes import Node, cluster, wait_for_leader
from benchmarks.probing import seconds_until

_PUT: Final = b'{"key": "YmVuY2gvMDAwMDAw", "value": "eA=="}'
"""Sets the key that `Node.serves_read` reads."""

_TIMEOUT: Final = 5.0
_INTERVAL: Final = 0.005
_SETTLE: Final = 6.0
"""etcd refuses to remove a member until the others have been connected for five seconds."""


class Load:
    """The puts of one measurement."""

    def __init__(self) -> None:
        self.acknowledged: list[float] = []
        self.failed: list[float] = []
        self.absent: str | None = None
        """The address of the node that gets no requests."""
        self.done = threading.Event()

    def write(self, address: str) -> None:
        """Keep sending puts to *address*, until `done` is set."""
        with closing(HTTPConnection(address, timeout=_TIMEOUT)) as connection:
            while not self.done.wait(_INTERVAL):
                if address == self.absent:
                    connection.close()
                else:
                    (self.acknowledged if _put(connection) else self.failed).append(
                        time.monotonic()
                    )

    def leave(self, node: Node) -> None:
        """Stop using *node*, and give its requests time to finish."""
        self.absent = node.address
        time.sleep(0.5)

    @property
    def longest_pause(self) -> float:
        """The longest time between two acknowledgements, in seconds."""
        return max(later - earlier for earlier, later in pairwise(sorted(self.acknowledged)))


def _put(connection: HTTPConnection) -> bool:
    try:
        connection.request("POST", "/v3/kv/put", _PUT)
        response = connection.getresponse()
        response.read()
    except (OSError, HTTPException):
        connection.close()
        return False
    return response.status == 200


def _measure(change: Callable[[list[Node], Load], None], nodes: list[Node]) -> Load:
    load = Load()
    with ThreadPoolExecutor(2 * len(nodes)) as threads:
        clients = [threads.submit(load.write, node.address) for node in 2 * nodes]
        try:
            change(nodes, load)
            time.sleep(0.5)
            count = len(load.acknowledged)
            seconds_until(lambda _: len(load.acknowledged) > count, nodes, time.perf_counter())
        finally:
            load.done.set()
    for client in clients:
        client.result()
    return load


def _restart_each(nodes: list[Node], load: Load) -> None:
    for place, node in enumerate(nodes):
        load.leave(node)
        node.process.terminate()
        node.process.wait(30)
        nodes[place] = node.restart()
        seconds_until(lambda one: one.serves_read(), [nodes[place]], time.perf_counter())


def _remove_leader(nodes: list[Node], load: Load) -> None:
    leader, _ = wait_for_leader(nodes)
    load.leave(leader)
    if isinstance(leader, EtcdNode):
        body = json.dumps({"ID": leader.status()["id"]}).encode()
        request = Request(f"http://{leader.address}/v3/cluster/member/remove", body)
    else:
        request = Request(f"http://{leader.address}/v1/members/{leader.id}", method="DELETE")
    urlopen(request, timeout=30).close()  # noqa: S310  # a local node
    leader.process.wait(30)


@click.command(context_settings={"show_default": True})
@click.option("--pairs", type=click.IntRange(min=1), default=3, help="Runs of each system.")
def bench(pairs: int) -> None:
    """Alternate between the systems, and print the longest pause and the failed puts of each."""
    if not is_installed():
        raise SystemExit("etcd is not on the PATH; install it")
    results = defaultdict[str, list[Load]](list)
    for system in pairs * ["huffleraft", "etcd"]:
        start = etcd_cluster if system == "etcd" else partial(cluster, backend="asyncio")
        with tempfile.TemporaryDirectory() as folder, start(Path(folder), 3) as nodes:
            wait_for_leader(nodes)
            results[f"rolling restart, {system}"].append(_measure(_restart_each, nodes))
            time.sleep(_SETTLE if system == "etcd" else 0)
            results[f"leader's removal, {system}"].append(_measure(_remove_leader, nodes))
    for name, loads in sorted(results.items()):
        pauses = ", ".join(f"{load.longest_pause:.2f}" for load in loads)
        failed = sum(len(load.failed) for load in loads)
        total = failed + sum(len(load.acknowledged) for load in loads)
        print(f"{name:30} longest pause {pauses} s; {failed} of {total} puts failed")


if __name__ == "__main__":
    bench()
