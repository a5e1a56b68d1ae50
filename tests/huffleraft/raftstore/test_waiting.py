"""`RaftMachine.wait_for` and `read`, in virtual time."""

import itertools
import math
from dataclasses import replace

import anyio
import pytest

from huffleraft.errors import (
    BadRequest,
    Halted,
    LeaseDisabled,
    MethodRaised,
    NoLeader,
    ReadTimedOut,
    Stopping,
)
from tests.huffleraft.raftstore.notebooks import SETTINGS, Notebook, TableNotebook, running
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio
both_kinds = pytest.mark.parametrize("kind", [Notebook, TableNotebook])


async def expect(node, value):
    assert await node.wait_for("get", "a", until=lambda now: now == value) == value


@both_kinds
async def test_a_wait_that_begins_at_any_step_of_a_write_sees_it(kind):
    async def expect_after(steps, node):
        for _ in range(steps):
            await anyio.lowlevel.checkpoint()
        await expect(node, 1)

    async with running(kind) as (cluster, leader, _), anyio.create_task_group() as tasks:
        for steps, node in itertools.product(range(40), cluster.nodes):
            tasks.start_soon(expect_after, steps, node)
        await leader.call("put", "a", 1)


@both_kinds
async def test_a_snapshot_ends_a_wait(kind):
    settings = replace(SETTINGS, limits=replace(SETTINGS.limits, trailing_entries=0))
    async with running(kind, settings=settings) as (cluster, leader, (node, _)):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(expect, node, 5)
            await anyio.sleep(1)
            cluster.isolate(node.node_id)
            await anyio.sleep(6)
            for value in range(6):
                await leader.call("put", "a", value)
            index = (await leader.take_snapshot()).index
            await anyio.sleep(1)
            cluster.heal()
        assert (node._node.report.installs, node._node.applied) == (1, index)


async def test_an_idle_wait_does_not_poll_and_leaves_nothing_behind():
    async with running() as (_, leader, _):
        await leader.call(Notebook.put, "b", 1)  # which puts the initial values into the log
        listeners = len(leader._node.on_apply._listeners)
        with pytest.raises(TimeoutError, match="get did not meet the condition within 10 s"):
            await leader.wait_for(Notebook.get, "a", timeout=10)
        assert sum(leader._node.report.reads_served.values()) == 1
        assert len(leader._node.on_apply._listeners) == listeners


async def test_an_isolated_node_serves_its_old_state_only_to_a_stale_read():
    async with running() as (cluster, leader, (node, _)):
        await leader.call(Notebook.put, "a", 1)
        assert await node.read(Notebook.get, "a") == 1
        cluster.isolate(node.node_id)
        await leader.call(Notebook.put, "a", 2)
        assert await node.read(Notebook.get, "a", consistency="stale") == 1
        with anyio.fail_after(0.6), pytest.raises((NoLeader, ReadTimedOut)):
            await node.read(Notebook.get, "a", timeout=0.5)
        with pytest.raises(TimeoutError, match="could not be read"):
            await node.wait_for(Notebook.get, "a", timeout=3 * SETTINGS.request_timeout)
        cluster.heal()
        assert await node.wait_for(Notebook.get, "a") == 2


@pytest.mark.long
@pytest.mark.parametrize("error", [Stopping, Halted, MethodRaised, ZeroDivisionError])
async def test_a_close_a_halt_and_an_exception_end_a_wait(error):
    async def wait():
        query = "divide_by" if error is MethodRaised else "get"
        with pytest.raises(error):
            await node.wait_for(query, "a", until=lambda now: 0 // (now - 2))

    async with running() as (cluster, leader, (node, _)):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(wait)
            await anyio.sleep(1)
            if error is Stopping:
                await cluster.stop(node.node_id)
            elif error is Halted:
                await leader.remove(node.node_id)
            else:
                await leader.call("put", "a", 0 if error is MethodRaised else 2)
        if error not in (Stopping, Halted):
            await node.call("put", "a", 7)
            await expect(node, 7)


async def test_wrong_arguments_are_refused_and_change_nothing():
    async with running(size=1) as (_, node, _):
        for method in (node.read, node.wait_for):
            with pytest.raises(BadRequest, match="put is a command"):
                await method(Notebook.put, "a", 1)
            for timeout in (0, -1, math.nan):
                with pytest.raises(ValueError, match="the timeout is"):
                    await method(Notebook.get, "a", timeout=timeout)
        with pytest.raises(LeaseDisabled):
            await node.read(Notebook.get, "a", consistency="lease")
        with pytest.raises(TypeError, match="not an async one"):
            await node.wait_for(Notebook.get, "a", until=anyio.sleep)
        assert await node.read(Notebook.get, "a") == 0
