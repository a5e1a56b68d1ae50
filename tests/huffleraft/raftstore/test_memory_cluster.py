"""A cluster in memory, used as a user's tests would use it."""

from __future__ import annotations

import asyncio
import threading
from contextlib import AsyncExitStack, ExitStack
from dataclasses import replace
from itertools import permutations
from typing import Any

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft import MemoryCluster, MemoryDisk, MemoryHub, NodeSettings, RaftStore, command, query
from huffleraft.errors import HuffleraftError, MachineMismatch, StorageFailed
from huffleraft.node.runtime.node import Node

QUICK = NodeSettings(heartbeat=0.05, election_min=0.3, election_max=0.4)
MEMBERS = {node: f"{node}.invalid:1" for node in ("n1", "n2", "n3")}


class Counter:
    count: int = 0

    @command
    def add(self, amount: int) -> int:
        self.count += amount
        return self.count

    @query
    def value(self) -> int:
        return self.count


class Other:
    @command
    def nothing(self) -> None:
        pass


def opening(node: str, hub: MemoryHub, disk: MemoryDisk | None = None) -> Any:
    return RaftStore.open(
        disk or MemoryDisk(), node_id=node, bootstrap=MEMBERS, hub=hub, settings=QUICK
    )


@pytest.mark.long
def test_a_crash_flushes_nothing_and_loses_no_acknowledged_write() -> None:
    with MemoryCluster.of_stores(settings=replace(QUICK, flush_interval=3600)) as cluster:
        cluster.leader().set("a", b"1")
        for node in cluster.disks:
            cluster.crash(node)
        assert cluster.nodes == []
        with pytest.raises(KeyError, match="n1 is not running"):
            cluster["n1"]
        assert not any("a" in disk.rows for disk in cluster.disks.values())
        for node in cluster.disks:
            cluster.start(node)

        leader = cluster.leader()
        assert leader.get("a").value == b"1"
        cluster.stop(leader.node_id)
        assert "a" in cluster.disks[leader.node_id].rows


@pytest.mark.long
@pytest.mark.anyio
async def test_an_isolated_leader_is_replaced_and_stays_cut_off_across_restarts() -> None:
    async with MemoryCluster.of_machines(Counter) as cluster:
        old = await cluster.leader()
        down = next(node.node_id for node in cluster.nodes if node is not old)
        await old.call(Counter.add, 1)
        await cluster.crash(down)
        cluster.isolate(old.node_id)
        with pytest.raises(TimeoutError, match="no leader within"):
            await cluster.leader(timeout=0.01)
        await cluster.start(down)

        new = await cluster.leader()
        assert new is not old
        assert await new.call(Counter.add, 1) == 2
        cluster.heal()
        await cluster.leader()
        assert await old.call(Counter.value) == 2


@pytest.mark.anyio
async def test_a_crash_fails_the_requests_in_flight() -> None:
    async with MemoryCluster.of_stores(settings=QUICK) as cluster:
        leader = await cluster.leader()
        cluster.isolate(leader.node_id)

        async def write() -> None:
            with pytest.raises(HuffleraftError):
                await leader.set("a", b"1", timeout=3600)

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(write)
            await checkpoint()
            await cluster.crash(leader.node_id)


def test_mistakes_and_failures_are_raised() -> None:
    with pytest.raises(ValueError, match="at least one node"):
        MemoryCluster.of_stores(0)
    with MemoryCluster.of_machines(Counter, 1) as cluster:
        with pytest.raises(KeyError, match="the ids are n1"):
            cluster.isolate("n2")
        with pytest.raises(ValueError, match="already running"):
            cluster.start("n1")
        cluster.stop("n1")
        with pytest.raises(MachineMismatch):
            cluster.start("n1", kind=Other)
        cluster.start("n1")
        cluster.leader()
        cluster.disks["n1"].failure = "input/output error"
        with pytest.raises(HuffleraftError):
            cluster["n1"].call(Counter.add, 1)
        with pytest.raises(StorageFailed, match="input/output error"):
            cluster.stop("n1")


def test_a_cluster_may_be_entered_in_one_task_and_left_in_another() -> None:
    """As pytest-asyncio does with a fixture."""
    block = MemoryCluster.of_stores(1)
    with asyncio.Runner() as runner:
        cluster = runner.run(block.__aenter__())
        runner.run(cluster["n1"].set("a", b"1"))
        runner.run(block.__aexit__(None, None, None))
        assert not asyncio.all_tasks(runner.get_loop())


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("order", list(permutations(MEMBERS)), ids="-".join)
async def test_nodes_of_one_task_close_in_any_order(order: tuple[str, ...]) -> None:
    hub, disks = MemoryHub(), {node: MemoryDisk() for node in MEMBERS}
    stacks = {node: AsyncExitStack() for node in MEMBERS}
    with anyio.fail_after(30):  # a scope around them all, which must be left last
        for node, stack in stacks.items():
            await stack.enter_async_context(opening(node, hub, disks[node]))
        for node in order:
            await stacks[node].aclose()
            assert not disks[node].locked
            assert not hub.attached(node)
            if node == order[0]:
                async with opening(node, hub, disks[node]):
                    assert hub.attached(node)


@pytest.mark.long
def test_each_node_gets_its_messages_in_its_own_thread(monkeypatch: pytest.MonkeyPatch) -> None:
    threads: dict[str, set[int]] = {node: set() for node in MEMBERS}
    receive = Node.receive

    def recording(node: Node, *message: Any) -> None:
        threads[node.server.id].add(threading.get_ident())
        receive(node, *message)

    monkeypatch.setattr(Node, "receive", recording)
    hub = MemoryHub()

    async def third(first: Any) -> None:
        async with opening("n3", hub) as store:
            await store.leader_known()
            await anyio.to_thread.run_sync(first.leader_known)

    with ExitStack() as one, ExitStack() as other:
        first = one.enter_context(opening("n1", hub))
        second = other.enter_context(opening("n2", hub))
        anyio.run(third, first, backend="trio")
        second.leader_known()
        one.close()

    assert threads["n3"] == {threading.get_ident()}
    assert [len(seen) for seen in threads.values()] == [1, 1, 1]
    assert len(set().union(*threads.values())) == 3
