"""Measure how much a copy of a large state slows the writers, in huffleraft or in etcd.

    .venv/bin/python -m benchmarks.copies
    .venv/bin/python -m benchmarks.copies --etcd
    .venv/bin/python -m benchmarks.copies --checkout ../before

Two of three nodes are filled with values of 100 kB. Then 16 clients write as fast as they can, and
never retry. Nine in ten writes have 100 bytes, and the others replace a large value at random. The
third node starts and catches up. Two nodes make a backup, all hash their state, and finally one
cannot write to its disk. Each rate is divided by the mean of two, from three healthy nodes before
and after the backups and hashes.

etcd is called through its JSON gateway. It gets a quota that fits, and compacts its log early
enough to send a snapshot. huffleraft gets a `--retained-mib` that covers the writes of a transfer.
"""

from __future__ import annotations

import json
import os
import random
import resource
import subprocess
import sys
import tempfile
import time
from base64 import b64encode
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from http.client import HTTPConnection, HTTPException
from itertools import pairwise
from pathlib import Path
from threading import Event
from typing import Final

import click

from benchmarks.beside import describe_machine, started
from benchmarks.etcd import EtcdNode
from benchmarks.nodes import Node, cluster, program_of, wait_for_leader
from benchmarks.probing import caught_up, kill_a_follower
from benchmarks.sets import reference_ms

_CLIENTS, _SMALL, _LARGE = 16, 100, 100_000
_SECONDS: Final = 8.0
"""The length of a measurement without a copy."""

_SETTINGS: Final = {
    "HUFFLERAFT_RETAINED_MIB": "1024",
    "ETCD_QUOTA_BACKEND_BYTES": str(8 << 30),
    "ETCD_SNAPSHOT_COUNT": "2000",
}


class Writers:
    """The clients of *leader*, which has *keys* large values."""

    def __init__(self, leader: Node, keys: int) -> None:
        self._leader, self._keys = leader, keys
        self._data = random.Random(1).randbytes(_LARGE)
        self._responses: list[tuple[float, str]] = []

    def fill(self) -> None:
        """Write every large value once."""

        def write(first: int) -> None:
            with closing(HTTPConnection(self._leader.address, timeout=60)) as connection:
                for key in range(first, self._keys, _CLIENTS):
                    if (code := self._put(connection, f"large{key}", _LARGE)) != "ok":
                        raise SystemExit(f"the store could not be filled: {code}")

        with ThreadPoolExecutor(_CLIENTS) as pool:
            list(pool.map(write, range(_CLIENTS)))

    @contextmanager
    def running(self) -> Iterator[None]:
        """Write for the duration of the block."""

        def write(seed: int) -> None:
            rng = random.Random(seed)
            with closing(HTTPConnection(self._leader.address, timeout=60)) as connection:
                while not is_over.is_set():
                    name, size = ("large", _LARGE) if rng.random() < 0.1 else ("small", _SMALL)
                    code = self._put(connection, f"{name}{rng.randrange(self._keys)}", size)
                    self._responses.append((time.perf_counter(), code))

        is_over = Event()
        with ThreadPoolExecutor(_CLIENTS) as pool:
            writing = pool.map(write, range(_CLIENTS))
            try:
                yield
            finally:
                is_over.set()
            list(writing)

    def _put(self, connection: HTTPConnection, key: str, size: int) -> str:
        try:
            if isinstance(self._leader, EtcdNode):
                fields = b64encode(key.encode()), b64encode(self._data[:size])
                connection.request("POST", "/v3/kv/put", b'{"key": "%b", "value": "%b"}' % fields)
            else:
                connection.request("PUT", f"/v1/kv/{key}?leader=forward", self._data[:size])
            body = (response := connection.getresponse()).read()
        except (OSError, HTTPException) as error:
            connection.close()
            return type(error).__name__
        return "ok" if response.status == 200 else str(json.loads(body)["code"])

    def during(self, work: Callable[[], object]) -> tuple[float, str]:
        """Run *work*. Return the writes a second meanwhile, and the other figures as text."""
        first, began = len(self._responses), time.perf_counter()
        work()
        responses, ended = self._responses[first:], time.perf_counter()
        written = sorted(at for at, code in responses if code == "ok")
        pause = max(later - earlier for earlier, later in pairwise([began, *written, ended]))
        failed = dict(Counter(code for _, code in responses if code != "ok")) or "none"
        figures = f"{ended - began:5.1f} s, longest pause {pause:.2f} s, failed writes: {failed}"
        return len(written) / (ended - began), figures


def _post(node: Node, path: str) -> None:
    with closing(HTTPConnection(node.address, timeout=600)) as connection:
        connection.request("POST", path, b"{}" if isinstance(node, EtcdNode) else None)
        if (response := connection.getresponse()).status != 200:
            raise SystemExit(f"{path} failed on {node.id}: {response.read()!r}")
        while response.read(1 << 20):
            pass


def _back_up(node: Node) -> None:
    _post(node, "/v3/maintenance/snapshot" if isinstance(node, EtcdNode) else "/v1/backup")


def _verify(nodes: list[Node]) -> None:
    if isinstance(nodes[0], EtcdNode):
        with ThreadPoolExecutor() as pool:
            list(pool.map(partial(_post, path="/v3/maintenance/hash"), nodes))
        return
    command = [sys.executable, "-m", "huffleraft", "cluster", "verify", "--timeout", "300"]
    endpoints = ",".join(node.address for node in nodes)
    subprocess.run([*command, "--endpoints", endpoints], check=True, stdout=subprocess.DEVNULL)


def _catch_up(node: Node, leader: Node) -> None:
    """Wait until *node* has what *leader* has now, and then what was written meanwhile."""
    for _ in range(2):
        caught_up(node, leader.status()["commit_index"], time.perf_counter())


def _measure(nodes: list[Node], keys: int, full_seconds: float) -> None:
    leader, place = kill_a_follower(nodes)
    writers, rest = Writers(leader, keys), partial(time.sleep, _SECONDS)
    writers.fill()

    def join() -> None:
        nodes[place] = nodes[place].restart()
        _catch_up(nodes[place], leader)

    def back_up_follower() -> None:
        _back_up(nodes[place])
        _catch_up(nodes[place], leader)

    def fill_disk() -> None:  # No file may be written beyond 1 MiB. etcd exits.
        resource.prlimit(nodes[place].process.pid, resource.RLIMIT_FSIZE, (1 << 20, -1))
        time.sleep(full_seconds)

    events: dict[str, Callable[[], object]] = {
        "a member catches up": join,
        "before": rest,
        "backup on the leader": lambda: _back_up(leader),
        "backup on a follower": back_up_follower,
        "hash on all members": lambda: _verify(nodes),
        "after": rest,
        "a follower's disk is full": fill_disk,
    }
    seen, term = {}, leader.status()["term"]
    with writers.running():
        for name, event in events.items():
            if name == "a follower's disk is full":
                _, last_term = wait_for_leader(nodes)
                installs = [node.status().get("installs") for node in nodes]
                print(f"elections: {last_term - term}; snapshots installed: {installs}")
            seen[name] = writers.during(event)
            print(f"{name:26} {seen[name][0]:5.0f} writes a second, {seen[name][1]}", flush=True)
    usual = (seen.pop("before")[0] + seen.pop("after")[0]) / 2
    for name, (rate, _) in seen.items():
        print(f"{name:26} {rate / usual:.2f} of the usual rate")


@click.command(context_settings={"show_default": True})
@click.option("--mb", type=click.IntRange(min=1), default=1_000, help="Size of the state.")
@click.option("--full-seconds", type=float, default=40.0, help="How long a disk stays full.")
@click.option("--etcd", is_flag=True, help="Measure etcd.")
@click.option(
    "--checkout",
    type=click.Path(exists=True, path_type=Path),
    default=Path(__file__).parents[1],
    help="The checkout to measure.",
)
def bench(*, mb: int, full_seconds: float, etcd: bool, checkout: Path) -> None:
    """Measure the writers' rate during each kind of copy."""
    reference = reference_ms()
    os.environ.update(_SETTINGS)
    with tempfile.TemporaryDirectory(prefix="huffleraft-bench-") as name:
        ours = cluster(Path(name), 3, backend="asyncio", program=program_of(checkout))
        with started(1, Path(name)) if etcd else ours as nodes:
            _measure(nodes, mb * 1_000_000 // _LARGE, full_seconds)
    print(describe_machine(reference))


if __name__ == "__main__":
    bench()
