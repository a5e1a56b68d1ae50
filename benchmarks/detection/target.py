"""The Raft service's target. It changes no setting, because the benchmark measures the defaults.

To try it:

    jepsen-lite run --target benchmarks.detection.target:Service --option bug=buffered-log
"""

import json
import socket
import sys
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, get_args

from benchmarks.detection.service.settings import Bug
from jepsen_lite import Node, Refused, Target, TargetError


class Connection:
    """One connection to one node. It never retries."""

    def __init__(self, node: Node, timeout: float = 5) -> None:
        self._socket = socket.create_connection((node.host, node.public["client"]), timeout)
        self._lines = self._socket.makefile("rb")

    def call(self, *command: object) -> Any:
        """Send a request and return its result."""
        self._socket.sendall(json.dumps(command).encode() + b"\n")
        line = self._lines.readline()
        if not line.endswith(b"\n"):
            raise ConnectionError("the node closed the connection")
        outcome, result = json.loads(line)
        if outcome == "refused":
            raise Refused(result)
        if outcome == "unknown":
            raise TimeoutError(result)
        return result

    def close(self) -> None:
        """Close the connection."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # This wakes a thread that waits for a line.
        self._lines.close()
        self._socket.close()


class Client(Connection):
    """A client of the Raft service."""

    def read(self, key: str) -> Any:
        """Return the value of *key*, or None."""
        return self.call("read", key)

    def write(self, key: str, value: str) -> None:
        """Set *key* to *value*."""
        self.call("write", key, value)

    def cas(self, key: str, old: str, new: str) -> bool:
        """Set *key* to *new* if it holds *old*, and return whether it did."""
        return bool(self.call("cas", key, old, new))


class AppendingClient(Client):
    """Also keeps a set and a counter, each as a list of numbers in one key."""

    def add(self, element: int) -> None:
        """Add *element* to the set."""
        self.call("append", "set", f" {element}")

    def elements(self) -> list[int]:
        """Return the set."""
        return self._numbers("set")

    def increment(self, amount: int) -> None:
        """Add *amount* to the counter."""
        self.call("append", "counter", f" {amount}")

    def count(self) -> int:
        """Return the counter."""
        return sum(self._numbers("counter"))

    def _numbers(self, key: str) -> list[int]:
        return [int(word) for word in (self.read(key) or "").split()]


class Service(Target):
    """The service with one *bug*, or none. With *slow_failover*, an election takes 10 seconds."""

    ports = ("peer", "client")

    def __init__(self, bug: str = "none", slow_failover: bool = False) -> None:
        if bug not in {"none", *get_args(Bug)}:
            raise TargetError(f"there is no bug {bug!a}; choose from {', '.join(get_args(Bug))}")
        self._flags = [] if bug == "none" else [f"--bug={bug}"]
        if slow_failover:
            self._flags.append("--slow-failover")

    def commands(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        """Return the command of the node's only process."""
        command = [
            *(sys.executable, "-S", "-m", "benchmarks.detection.service"),
            f"--name={me.name}",
            f"--client-port={me.listen['client']}",
            f"--peer-port={me.listen['peer']}",
            *(f"--peer={one.name}={one.public['peer']}" for one in nodes if one.name != me.name),
            *self._flags,
        ]
        return [command]

    def environment(self, me: Node) -> dict[str, str]:  # noqa: ARG002  # all nodes get the same
        """Let the node import the service."""
        return {"PYTHONPATH": str(Path(__file__).resolve().parents[2])}

    def client(self, node: Node) -> Client:
        """Connect to *node*."""
        return Client(node)

    def leader(self, nodes: Sequence[Node]) -> Node | None:
        """Return the node that claims to lead the highest term."""
        leaders = {}
        for node in nodes:
            with suppress(OSError), closing(Client(node, timeout=1)) as client:
                status = client.call("status")
                if status["leader"] == node.name:
                    leaders[status["term"]] = node
        return leaders[max(leaders)] if leaders else None


class ThreeWorkloads(Service):
    """The same service, with a client for `register`, `set` and `counter`."""

    def client(self, node: Node) -> Client:
        """Connect to *node*."""
        return AppendingClient(node)


class RefusingService(Service):
    """The same service, but its followers refuse requests instead of forwarding them."""

    def commands(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        """Return the command of the node's only process."""
        return [[*command, "--refuse"] for command in super().commands(me, nodes)]

    def ready(self, node: Node) -> bool:
        """Return whether *node* knows a leader."""
        with closing(Client(node, timeout=1)) as client:
            return client.call("status")["leader"] is not None
