"""Runs clusters of one or three nodes as real processes, and sends them HTTP requests."""

import signal
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from huffleraft.cli.dev.layout import Layout, lay_out
from tests.support.ports import free_addresses, reserve_ports
from tests.support.processes import TIMEOUT, Running, serving

(NOWHERE,) = free_addresses(1)
"""An address to advertise. Nothing ever listens on it."""

ALONE = ("--id", "n1", "--bootstrap", f"n1={NOWHERE}", "--listen", "127.0.0.1:0", "--create")
FAST = ("--heartbeat-ms", "60", "--election-ms", "400-800")


def make_layout(size: int, directory: Path) -> Layout:
    """Call `lay_out` with reserved ports."""
    return lay_out(size, directory, reserve_ports(size)[0])


def first_port(size: int) -> str:
    """Reserve ports for *size* nodes, and return the option that gives them to `huffleraft dev`."""
    return f"--first-port={reserve_ports(size)[0]}"


def ask(method: str, url: str, body: bytes | None = None) -> tuple[int, bytes]:
    """Send an HTTP request, and return the status and the body of the response."""
    request = urllib.request.Request(url, body, method=method)
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read()


def knows_a_leader(line: str) -> bool:
    """Whether a node's log line reports a leader."""
    return " leads in term " in line or " follows n" in line


@contextmanager
def alone(data_dir: Path, *options: str) -> Iterator[tuple[Running, str]]:
    """Run a cluster of one node, and yield it with its address once it is the leader."""
    with serving("--data-dir", data_dir, *ALONE, *FAST, *options) as running:
        running.line(knows_a_leader)
        yield running, running.ready()["listen"]


def stop(running: Running, signum: signal.Signals = signal.SIGTERM) -> None:
    running.send(signum)
    assert running.end() == 0, running.report()
    assert "Traceback" not in running.report()


@contextmanager
def three_with_one_leader(directory: Path) -> Iterator[dict[str, Running]]:
    """Run three nodes that log every step, and yield them once each knows the leader."""
    layout = make_layout(3, directory)
    with ExitStack() as stack:
        nodes = {
            node: stack.enter_context(
                Running(
                    *("serve", "--id", node, "--listen", address),
                    *("--data-dir", directory / node, "--bootstrap", layout.bootstrap),
                    *("--request-timeout", "60", "--log-level", "debug", *FAST),
                )
            )
            for node, address in layout.addresses.items()
        }
        for running in nodes.values():
            running.line(knows_a_leader)
        yield nodes
