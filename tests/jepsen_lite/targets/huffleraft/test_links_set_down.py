"""Five nodes in five network namespaces, while the links of some are set down and up again.

Clients, polls and the judge are those of `make chaos`. They run in a sixth namespace, whose bridge
joins the others, and know one node by an IPv4 address, two by an IPv6 address, and two by name.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from pathlib import Path

import pytest

from huffleraft.naming import parse_endpoint
from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.history import EventType, HistoryWriter, Operation, read_history
from jepsen_lite.history.models import KV
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.record import HISTORY
from jepsen_lite.support.clock import RunClock
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig, founding
from jepsen_lite.targets.huffleraft.cluster.polling import StatusPoller
from jepsen_lite.targets.huffleraft.cluster.process import NodeProcess
from jepsen_lite.targets.huffleraft.run_checks.run_data import SHARED_HISTORY, shared_operations
from jepsen_lite.targets.huffleraft.shared_keys import Changes, Order
from jepsen_lite.targets.huffleraft.transport import Transport
from jepsen_lite.targets.huffleraft.workload.final import final_reads
from jepsen_lite.targets.huffleraft.workload.places import (
    ROAMERS,
    place_processes,
    process_count,
    shared_count,
)
from jepsen_lite.workload.clients.request import DEADLINE_SECONDS
from jepsen_lite.workload.processes import ClientProcesses, RateLimit
from jepsen_lite.workload.recorder import Recorder
from tests.support.namespaces import ROOT, run_in_namespaces
from tests.support.seed import SEED, seed_on_failure

PATIENCE = 40.0
CHANGES = 40
"""So many have to be acknowledged before, during and after each fault."""

IPS = {"n1": "10.77.0.1", "n2": "fd77::2", "n3": "10.77.0.3", "n4": "fd77::4", "n5": "fd77::5"}
HOSTS = {"n1.example": IPS["n1"], "n2.example": IPS["n2"]}
ADDRESSES = {
    "n1": "n1.example:7201",
    "n2": "n2.example:7201",
    "n3": "10.77.0.3:7201",
    "n4": "[fd77::4]:7201",
    "n5": "[fd77::5]:7201",
}

LINKS = """
ip link add bridge type bridge mcast_snooping 0
ip address add 10.77.0.100/24 dev bridge
ip address add fd77::100/64 dev bridge nodad
ip link set bridge up
for number in 1 2 3 4 5; do
    node=n$number
    ip netns add $node
    ip link add $node type veth peer name eth0 netns $node
    ip link set $node master bridge up
    ip -n $node link set lo up
    ip -n $node address add 10.77.0.$number/24 dev eth0
    ip -n $node address add fd77::$number/64 dev eth0 nodad
    ip -n $node link set eth0 up
done
"""


@pytest.mark.full
def test_nodes_in_namespaces_stay_linearizable_while_links_are_down(tmp_path: Path) -> None:
    again = f".venv/bin/python -m pytest -s {Path(__file__).relative_to(ROOT)}"
    itself = (
        "-m",
        "tests.jepsen_lite.targets.huffleraft.test_links_set_down",
        str(tmp_path),
        str(SEED),
    )
    with seed_on_failure(again):
        told = run_in_namespaces(*itself, setup=LINKS, hosts=HOSTS)
    print(told)  # noqa: T201  # what happened, for who wants to see it


class Cluster:
    """The nodes, and what is seen of them and of their clients' changes."""

    def __init__(self, folder: Path, history: HistoryWriter, shared: HistoryWriter) -> None:
        self.now = RunClock().now
        self.config = ClusterConfig().suited(slowness=2.0, rate=100.0)
        self.transport = Transport.secured(folder)
        self.recorder = Recorder(history, self.now, process_count(len(ADDRESSES)), shared)
        self.lost: list[object] = []
        """Nodes that ended by themselves, or not in good order."""
        self.nodes = {
            node: NodeProcess(
                node,
                partial(self._command, node),
                folder / node,
                now=self.now,
                tell=lambda _: None,
                lost=self.lost.append,
            )
            for node in ADDRESSES
        }
        self.poller = StatusPoller(
            self.nodes,
            self.now,
            lambda _: None,
            hash_every=None,
            slowness=self.config.slowness,
            transport=self.transport,
        )

    def _command(self, node: str, data_dir: Path) -> tuple[str, ...]:
        address = ADDRESSES[node]
        listening = self.config.command(node, address, data_dir, founding(ADDRESSES), address)
        hosts = {parse_endpoint(address).host, IPS[node]}
        command = self.transport.command(node, listening, hosts)
        return ("nsenter", f"--net=/run/netns/{node}", *command)

    @asynccontextmanager
    async def at_work(self) -> AsyncIterator[None]:
        """All nodes run and are polled while the block lasts."""
        try:
            await asyncio.gather(*(node.start(PATIENCE) for node in self.nodes.values()))
            for node in self.nodes:
                self.poller.follow(node)
            yield
        finally:
            await self.poller.stop()
            await asyncio.gather(*(node.stop() for node in self.nodes.values()))

    def tell(self, what: str) -> None:
        acknowledged = f"{self.recorder.changes} changes acknowledged"
        print(f"{self.now() / 1e9:5.1f} s, {acknowledged}: {what}")  # noqa: T201  # to be told by the test

    async def until(self, true: Callable[[], bool], what: str) -> None:
        latest = self.poller.latest
        assert await self.poller.until(true, PATIENCE), f"not {what} in {PATIENCE} s: {latest}"

    async def gets_on(self) -> None:
        """Clients' changes are acknowledged from now on."""
        goal = self.recorder.changes + CHANGES
        await self.until(lambda: self.recorder.changes >= goal, f"{CHANGES} changes")

    async def is_whole(self) -> None:
        """Every node answers, follows one leader or is it, and changes are acknowledged."""
        since = self.now()
        await self.until(lambda: self.poller.all_ready(since), "ready")
        await self.gets_on()

    async def is_cut_off(self, nodes: Collection[str]) -> None:
        """None of *nodes* can be reached any more, and the others get on under a leader."""
        since = self.now()

        def is_silent(node: str) -> bool:
            sample = self.poller.latest[node]
            return sample.begin_ns >= since and sample.status is None

        await self.until(lambda: all(map(is_silent, nodes)), f"silent: {nodes}")
        await self.until(lambda: self.leader() not in {None, *nodes}, "led by one of the others")
        await self.gets_on()

    def leader(self) -> str | None:
        sample = self.poller.leader()
        return None if sample is None else sample.node

    async def hashes(self) -> dict[str, tuple[int | None, str | None]]:
        """The index and the hash of each node's state, once all are at one index."""
        async with asyncio.timeout(PATIENCE):
            while True:
                asked = (self.poller.poll_now(one, with_hash=True) for one in self.nodes.values())
                told = {one.node: one.status for one in await asyncio.gather(*asked)}
                states = {node: (one.hash_index, one.hash) for node, one in told.items() if one}
                if len(states) == len(told) and len({index for index, _ in states.values()}) == 1:
                    return states


@contextmanager
def links_down(nodes: Iterable[str]) -> Iterator[None]:
    """The links of *nodes* carry nothing while the block lasts."""
    try:
        for node in nodes:
            subprocess.run(("ip", "link", "set", node, "down"), check=True)
        yield
    finally:
        for node in nodes:
            subprocess.run(("ip", "link", "set", node, "up"), check=True)


async def run(folder: Path, seed: int) -> None:
    """Three faults under load; raises unless all holds that the test claims."""
    rolls = derive_rng(seed, "links")
    with (
        HistoryWriter(folder / HISTORY) as history,
        HistoryWriter(folder / SHARED_HISTORY) as shared,
    ):
        cluster = Cluster(folder, history, shared)
        deadline = DEADLINE_SECONDS * cluster.config.slowness
        asked = {"seed": seed, "deadline": deadline, "transport": cluster.transport}
        placed = place_processes(ADDRESSES, places=len(ADDRESSES), **asked)
        clients = ClientProcesses(cluster.recorder, placed, RateLimit(cluster.config.rate))
        async with cluster.at_work():
            async with clients.at_work():
                await cluster.is_whole()
                for fault in rolls.sample(("one", "leader", "two"), 3):
                    leader = cluster.leader()
                    assert leader is not None
                    one, two = rolls.sample([node for node in ADDRESSES if node != leader], 2)
                    down = {"one": [one], "leader": [leader], "two": [leader, two]}[fault]
                    cluster.tell(f"links down: {', '.join(down)}")
                    with links_down(down):
                        await cluster.is_cut_off(down)
                    await cluster.is_whole()
            unread = await final_reads(cluster.recorder, ADDRESSES, within=PATIENCE, **asked)
            assert not unread, unread
            states = await cluster.hashes()
            assert len(set(states.values())) == 1, states
        assert not cluster.lost, cluster.lost
    seen = read_history(folder / HISTORY, KV)
    assert any(is_ok_by_token(one, cluster.recorder.processes) for one in seen.operations)
    judged = search_history(seen)
    cluster.tell(judged.message)
    assert judged.valid is Verdict.TRUE, judged
    asked_of_shared = shared_operations(folder) or ()
    order = Order(asked_of_shared, Changes(asked_of_shared))
    assert not order.faults, order.faults


def is_ok_by_token(operation: Operation, processes: int) -> bool:
    """Whether the first of the roaming clients was served, which alone shows a token."""
    ended = operation.completion
    is_ok = ended is not None and ended.type is EventType.OK
    first = processes - shared_count(len(ADDRESSES)) - ROAMERS
    return is_ok and operation.process % processes == first


if __name__ == "__main__":
    asyncio.run(run(Path(sys.argv[1]), int(sys.argv[2])))
