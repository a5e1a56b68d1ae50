"""Run `huffleraft serve` processes on loopback, and read their resource usage from the system."""

from __future__ import annotations

import json
import os
import socket
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, Self
from urllib.request import urlopen

from huffleraft.cli.dev.cluster import node_command
from huffleraft.cli.dev.layout import Layout
from huffleraft.node.store.directory import DATABASE

_TIMEOUT = 20.0
"""Seconds to wait for the nodes to agree on a leader."""

_PROBE_TIMEOUT = 0.1
"""The timeout of a probe request, in seconds.

It is short because an etcd follower that has not yet noticed its leader's death forwards a set to
that leader, and then does not respond for a long time.
"""

_TICK = 1 / os.sysconf("SC_CLK_TCK")


@dataclass(frozen=True, slots=True)
class Node:
    """A node running in a subprocess."""

    id: str
    address: str
    data_dir: Path
    process: subprocess.Popen[str]
    command: list[str]

    @property
    def log(self) -> Path:
        """The file that receives the node's standard error."""
        return self.data_dir.with_suffix(".log")

    def respawn(self) -> Self:
        """Restart the node without waiting for it to listen. It appends to the same log file."""
        return replace(self, process=spawn(self.command, self.data_dir))

    def restart(self) -> Self:
        """Restart the node and wait until it listens. It appends to the same log file."""
        again = self.respawn()
        again.await_listening()
        return again

    def await_listening(self) -> None:
        """Wait for the node's `ready` line. Call this only once per process."""
        assert self.process.stdout is not None, "the process was started with stdout=PIPE"
        if not self.process.stdout.readline().startswith("ready "):
            log = self.log.read_text(encoding="utf-8")
            raise SystemExit(f"{self.id} did not start; end of its log: {log[-500:]}")

    def cpu(self) -> float:
        """Return the CPU seconds that all threads of the process have used so far."""
        stat = Path(f"/proc/{self.process.pid}/stat").read_text(encoding="ascii")
        fields = stat.rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) * _TICK

    def written(self) -> int:
        """Return the number of bytes that the process has written to disk so far."""
        for line in Path(f"/proc/{self.process.pid}/io").read_text(encoding="ascii").splitlines():
            if line.startswith("write_bytes:"):
                return int(line.split()[1])
        return 0

    def memory(self) -> int:
        """Return the resident memory of the process, in bytes."""
        for line in Path(f"/proc/{self.process.pid}/status").read_text("ascii").splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) << 10
        return 0

    def disk(self) -> int:
        """Return the size of the node's data directory, in bytes."""
        size = 0
        for path in self.data_dir.rglob("*"):
            with suppress(FileNotFoundError):  # a snapshot file may be deleted during the scan
                size += path.stat().st_size
        return size

    def status(self) -> dict[str, Any]:
        """Return the node's response to `GET /v1/status`."""
        url = f"http://{self.address}/v1/status"
        with urlopen(url, timeout=5) as answer:
            status: dict[str, Any] = json.load(answer)
        return status

    def accepts_set(self) -> bool:
        """Return whether this node acknowledges a set right now. Redirects are not followed."""
        return self.probe("PUT", "/v1/kv/bench%2F000000", b"x")

    def serves_read(self) -> bool:
        """Return whether this node serves a linearizable read of an existing key right now."""
        return self.probe("GET", "/v1/kv/bench%2F000000")

    def probe(self, method: str, path: str, body: bytes | None = None) -> bool:
        """Send a plain HTTP request and return whether the node promptly responds with 200."""
        connection = HTTPConnection(self.address, timeout=_PROBE_TIMEOUT)
        try:
            connection.request(method, path, body)
            return connection.getresponse().status == 200
        except (OSError, HTTPException):
            return False
        finally:
            connection.close()

    def mean_batch(self, first: int) -> float:
        """Return the mean number of entries per log write, from index *first* on.

        Only entries that are still in the log count. The node must have been stopped.
        """
        database = f"file:{self.data_dir / DATABASE}?mode=ro"
        with closing(sqlite3.connect(database, uri=True)) as opened:
            query = "SELECT avg(last_index - first_index + 1) FROM log WHERE first_index >= ?"
            (mean,) = opened.execute(query, (first,)).fetchone()
        return float(mean or 0)


@contextmanager
def cluster(
    folder: Path,
    count: int,
    *,
    backend: str,
    program: Sequence[str] = ("-m", "huffleraft"),
) -> Iterator[list[Node]]:
    """Run a new cluster of *count* nodes for the duration of the block.

    *program* gives the Python arguments that start the command line.
    """
    with running(bootstrap(folder, count, backend=backend, program=program)) as nodes:
        yield nodes


def program_of(checkout: Path) -> tuple[str, str]:
    """Return the Python arguments that start the command line of another *checkout*."""
    path = str(checkout.resolve())
    return "-c", f"import sys; sys.path[0] = {path!r}; from huffleraft.cli import main; main()"


@contextmanager
def running(nodes: list[Node]) -> Iterator[list[Node]]:
    """Wait until all of *nodes* listen, and stop them at the end of the block."""
    try:
        for node in nodes:
            node.await_listening()
        yield nodes
    finally:
        stop(nodes)


def bootstrap(
    folder: Path,
    count: int,
    *,
    backend: str,
    program: Sequence[str] = ("-m", "huffleraft"),
) -> list[Node]:
    """Start the processes of a new cluster without waiting for them. The caller must stop them."""
    ports = free_ports(count)
    members = {f"n{n}": f"127.0.0.1:{port}" for n, port in enumerate(ports, 1)}
    layout = Layout(members, folder)
    return [
        _started(layout, node_id, address, backend, program) for node_id, address in members.items()
    ]


def stop(nodes: list[Node]) -> None:
    """Stop *nodes* with SIGTERM, and kill any that take more than ten seconds to exit."""
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        try:
            node.process.wait(10)
        except subprocess.TimeoutExpired:
            node.process.kill()
            node.process.wait()


def wait_for_leader(nodes: list[Node]) -> tuple[Node, int]:
    """Wait until all *nodes* agree on a leader, and return that leader and its term."""
    deadline = time.monotonic() + _TIMEOUT
    while time.monotonic() < deadline:
        try:
            statuses = [node.status() for node in nodes]
        except OSError:  # a node is too busy to respond
            continue
        (leader, term), *others = {(one["leader"], one["term"]) for one in statuses}
        if leader is not None and not others:
            ids = [one["id"] for one in statuses]
            return nodes[ids.index(leader)], term
        time.sleep(0.05)
    raise SystemExit("the nodes did not agree on a leader; look at their logs")


def _started(
    layout: Layout,
    node_id: str,
    address: str,
    backend: str,
    program: Sequence[str],
) -> Node:
    _, _, _, *options = node_command(layout, node_id, "--backend", backend)
    command = [sys.executable, *program, *options]
    data_dir = layout.data_dir / node_id
    return Node(node_id, address, data_dir, spawn(command, data_dir), command)


def spawn(command: list[str], data_dir: Path) -> subprocess.Popen[str]:
    """Start *command*, appending its standard error to a log file next to *data_dir*."""
    with data_dir.with_suffix(".log").open("a", encoding="utf-8") as log:
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True)


def free_ports(count: int) -> list[int]:
    """Return *count* ports that were free a moment ago."""
    held = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    try:
        return [one.getsockname()[1] for one in held]
    finally:
        for one in held:
            one.close()
