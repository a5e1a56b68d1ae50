"""The targets for the services in `ordinary`. They describe the nodes, and change no timeout.

To try one:

    jepsen-lite run --target benchmarks.detection.ordinary_targets:Cache --option bug=fill-race
"""

# ruff: noqa: D102  # The methods of a target and its client are documented in docs/jepsen-lite/.

import sys
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from benchmarks.detection.cases import CASES
from benchmarks.detection.target import Client, Connection
from jepsen_lite import Node, Role, Target, TargetError


class _CounterClient(Connection):
    def increment(self, amount: int) -> None:
        self.call("increment", amount)

    def count(self) -> Any:
        return self.call("count")


class _LedgerClient(_CounterClient):
    def open_accounts(self, balances: dict[int, int]) -> None:
        self.call("open_accounts", balances)

    def transfer(self, source: int, destination: int, amount: int) -> Any:
        return self.call("transfer", source, destination, amount)

    def balances(self) -> dict[int, int]:
        return {int(account): balance for account, balance in self.call("balances").items()}


class _CacheClient(Connection):
    def read(self, key: str) -> Any:
        return self.call("read", key)

    def write(self, key: str, value: str) -> None:
        self.call("write", key, value)


class _JobsClient(Connection):
    def enqueue(self, value: int) -> None:
        self.call("enqueue", value)

    def receive(self) -> Any:
        delivery = self.call("receive")
        return delivery and tuple(delivery)

    def acknowledge(self, receipt: str) -> None:
        self.call("acknowledge", receipt)


class _PairClient(Connection):
    def add(self, element: int) -> None:
        self.call("add", element)

    def elements(self) -> Any:
        return self.call("elements")


class _IdsClient(Connection):
    def generate_id(self) -> Any:
        return self.call("generate_id")


class _ShopClient(_CounterClient, _PairClient, _IdsClient):
    pass


class _WorkersClient(Connection):
    def submit(self, job: int) -> None:
        self.call("submit", job)

    def finished(self) -> Any:
        return self.call("finished")

    def pending(self) -> Any:
        return self.call("pending")


class _Ordinary(Target):
    """A service with one *bug*, or none."""

    ports = ("peer", "client")
    _service: str
    _client: type[Connection]

    def __init__(self, bug: str = "none") -> None:
        bugs = [case.name for case in CASES if case.service == self._service]
        if bug not in {"none", *bugs}:
            raise TargetError(f"there is no bug {bug!a}; choose from {', '.join(bugs)}")
        self._flags = [] if bug == "none" else [f"--bug={bug}"]

    def commands(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        command = [sys.executable, "-S", "-m", "benchmarks.detection.ordinary"]
        command += [self._service, me.role, f"--name={me.name}", *self._flags]
        command += [f"--port={me.listen[port]}" for port in self.ports]
        for one in nodes:
            if one.name != me.name:
                command += ["--peer", one.name, one.role, str(one.public["peer"])]
        return [command]

    def environment(self, me: Node) -> dict[str, str]:  # noqa: ARG002  # all nodes get the same
        return {"PYTHONPATH": str(Path(__file__).resolve().parents[2])}

    def client(self, node: Node) -> Connection:
        return self._client(node)


class Ledger(_Ordinary):
    """Two application servers and a database."""

    _service, _client = "ledger", _LedgerClient
    workload = "bank"
    roles = (Role("app", nodes=2), Role("database", clients=False, failover=False))


class Cache(_Ordinary):
    """Two application servers with caches, and a database. A write needs all three."""

    _service, _client = "cache", _CacheClient
    workload = "register"
    roles = (Role("app", nodes=2, failover=False), Role("database", clients=False, failover=False))


class Jobs(_Ordinary):
    """Two gateways and a broker."""

    _service, _client = "jobs", _JobsClient
    workload = "queue"
    roles = (Role("gateway", nodes=2), Role("broker", clients=False, failover=False))


class Pair(_Ordinary):
    """A primary, a backup and a monitor."""

    _service, _client = "pair", _PairClient
    workload = "set-full"
    roles = (Role("replica", nodes=2), Role("monitor", clients=False, failover=False))

    def leader(self, nodes: Sequence[Node]) -> Node | None:
        primaries = {}
        for node in nodes:
            if node.role == "replica":
                with suppress(OSError), closing(Connection(node, timeout=1)) as connection:
                    epoch, primary, _ = connection.call("view")
                    if primary == node.name:
                        primaries[epoch] = node
        return primaries[max(primaries)] if primaries else None


class Ids(_Ordinary):
    """Two servers that never contact each other, so that a partition would have no effect."""

    _service, _client = "ids", _IdsClient
    workload = "unique-ids"
    faults = ("kill", "pause", "kill-all", "crash", "lost-response", "late-request")
    roles = (Role("generator", nodes=2),)


class Shop(_Ordinary):
    """Two application servers and a store. The client supports three workloads."""

    _service, _client = "shop", _ShopClient
    workload = "counter"
    roles = (Role("app", nodes=2), Role("store", clients=False, failover=False))


class Feed(_Ordinary):
    """Two application servers whose caches may lag, and a database."""

    _service, _client = "feed", _CacheClient
    workload = "eventual-register"
    roles = (Role("app", nodes=2), Role("database", clients=False, failover=False))


class Workers(_Ordinary):
    """Two workers and a broker."""

    _service, _client = "workers", _WorkersClient
    workload = "jobs"
    roles = (Role("worker", nodes=2, clients=False, after="broker"), Role("broker", failover=False))


class Profiles(_Ordinary):
    """Two application servers with bounded pools, and a database."""

    _service, _client = "profiles", Client
    workload = "register"
    roles = (Role("app", nodes=2), Role("database", clients=False, failover=False))
