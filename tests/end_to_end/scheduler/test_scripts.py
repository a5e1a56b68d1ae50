"""Scripted faults in virtual time, which the example survives and its wrong variants do not."""

import re
import runpy
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace

import anyio
import pytest

from examples.scheduler.scheduler import JOB_SECONDS, TICK_SECONDS
from huffleraft import MemoryCluster, MemoryHub, NodeSettings
from huffleraft.core import AppendEntriesRequest
from tests.end_to_end.scheduler.variants import write_variant
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

SETTINGS = NodeSettings(heartbeat=0.25, election_min=1.0, election_max=2.0)


@pytest.fixture
def mistake():
    return "none"


@pytest.fixture
def example(mistake, tmp_path):
    example = SimpleNamespace(**runpy.run_path(str(write_variant(mistake, tmp_path))))
    example.run_periodically.__defaults__ = (anyio.current_time,)  # its clock
    return example


@asynccontextmanager
async def running(example):
    """Yield a cluster, and a task group that is cancelled before the cluster closes."""
    async with MemoryCluster.of_machines(example.Jobs, settings=SETTINGS) as cluster:
        with anyio.fail_after(120):
            async with anyio.create_task_group() as tasks:
                yield cluster, tasks
                tasks.cancel_scope.cancel()


async def first_ticks(node, count):
    """Return the first ticks that were scheduled. Without workers, all stay in the queue."""
    names = await node.wait_for("unfinished", until=lambda names: len(names) >= count)
    return [int(name.removeprefix("tick ")) for name in names[:count]]


class Stalling:
    """Wraps a node, or its leadership, and awaits *stall* before it sends tick 2.

    That call is shielded, like one in a thread. Otherwise the cancellation at the end of the
    leadership would hide a missing fence.
    """

    def __init__(self, wrapped, stall):
        self._wrapped, self._stall = wrapped, stall

    def __getattr__(self, name):
        return getattr(self._wrapped, name)

    @asynccontextmanager
    async def leadership(self):
        async with self._wrapped.leadership() as lead:
            yield Stalling(lead, self._stall)

    async def call(self, method, *args):
        if args != (2,):
            return await self._wrapped.call(method, *args)
        with anyio.fail_after(60, shield=True):
            await self._stall()
            return await self._wrapped.call(method, *args)


@pytest.mark.long
@pytest.mark.parametrize(
    "mistake,ticks", [("none", [1, 2, 3]), ("status", [1, 2, 2]), ("no-fence", [1, 2, 2])]
)
async def test_only_the_fence_stops_the_late_tick_of_a_deposed_leader(example, ticks):
    async with running(example) as (cluster, tasks):
        old = await cluster.leader()
        new = next(node for node in cluster.nodes if node is not old)

        async def let_the_successor_overtake():
            await old.transfer_leadership(new.node_id)
            await first_ticks(new, 2)

        tasks.start_soon(example.schedule, Stalling(old, let_the_successor_overtake))
        tasks.start_soon(example.schedule, new)

        assert await first_ticks(new, 3) == ticks


async def test_a_successor_does_not_repeat_a_tick_that_was_never_acknowledged(example, capsys):
    async with running(example) as (cluster, tasks):
        old = await cluster.leader()
        others = [node for node in cluster.nodes if node is not old]

        async def drop_the_responses():
            for node in others:
                cluster.cut(node.node_id, old.node_id)

        for node in (Stalling(old, drop_the_responses), *others):
            tasks.start_soon(example.schedule, node)

        assert await first_ticks(others[0], 4) == [1, 2, 3, 4]
        assert re.findall(r"tick (\d)", capsys.readouterr().out)[:2] == ["1", "3"]


async def test_a_leader_does_not_repeat_its_own_tick_that_is_committed_late(example, monkeypatch):
    async with running(example) as (cluster, tasks):
        leader = await cluster.leader()
        term = leader.server.current_term
        is_stalled = anyio.Event()
        deliver = MemoryHub.deliver

        def deliver_without_entries(hub, source, to, message):
            if isinstance(message, AppendEntriesRequest):
                message = replace(message, entries=())
            return deliver(hub, source, to, message)

        async def drop_the_entries():
            monkeypatch.setattr(MemoryHub, "deliver", deliver_without_entries)
            is_stalled.set()

        tasks.start_soon(example.schedule, Stalling(leader, drop_the_entries))
        await is_stalled.wait()
        # Reads succeed meanwhile, but tick 2 times out in the leader's log.
        await anyio.sleep(SETTINGS.request_timeout + 5 * TICK_SECONDS)
        assert await leader.call("unfinished") == ["tick 1"]
        monkeypatch.undo()

        assert await first_ticks(leader, 3) == [1, 2, 3]
        assert leader.server.current_term == term


async def test_idle_workers_wake_before_their_timeout_and_run_each_job_once(example, capsys):
    async with running(example) as (cluster, tasks):
        for node in cluster.nodes:
            tasks.start_soon(example.work, node)
        await anyio.sleep(JOB_SECONDS / 4)

        for name in "abcd":
            await cluster["n1"].call("put", name)
        await anyio.sleep(JOB_SECONDS / 2)

        assert sorted(re.findall(r"\((.)\) is finished", capsys.readouterr().out)) == list("abcd")
        assert await cluster["n1"].call("unfinished") == []


@pytest.mark.long
@pytest.mark.parametrize("mistake,runs", [("none", 1), ("no-timeout", 0), ("no-redelivery", 0)])
async def test_an_abandoned_job_is_run_although_no_command_follows(example, runs, capsys):
    async with running(example) as (cluster, tasks):
        await cluster["n1"].call("put", "sweep")
        await cluster["n1"].call("take")

        tasks.start_soon(example.work, cluster["n2"])
        await anyio.sleep(2.5 * JOB_SECONDS)

        assert capsys.readouterr().out.count("(sweep) is finished") == runs
