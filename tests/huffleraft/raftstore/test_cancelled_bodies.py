"""Runs the same asyncio and trio bodies in every kind of block that cancels its body.

`Client.lock` runs the same function as `RaftStore.lock`, which needs no sockets.
"""

import asyncio
from collections.abc import Callable
from contextlib import AsyncExitStack, asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass
from importlib.metadata import version

import anyio
import pytest
import trio
from trio.testing import MockClock

from huffleraft import MemoryCluster, MemoryDisk, RaftMachine, RaftStore, command
from huffleraft.errors import HuffleraftError, LeadershipLost, LockLost, StorageFailed
from huffleraft.system.body_scope import BodyScope
from tests.support.virtual_time import InstantLoop, virtual_clock  # noqa: F401

FOREVER = 60
"""Virtual seconds that outlast every block."""


class Idle:
    @command
    def nothing(self) -> None:
        pass


@dataclass
class Block:
    """A context manager that is lost soon after it is entered, and what it then raises."""

    enter: Callable
    error: type[Exception]


@asynccontextmanager
async def node():
    disk, opened, stores = MemoryDisk(), anyio.Event(), []

    async def halt():
        await opened.wait()
        await anyio.sleep(0.1)
        disk.failure = "the disk is broken"
        with suppress(HuffleraftError):
            await stores[0].set("key", b"")

    @asynccontextmanager
    async def enter():
        async with RaftStore.open(disk, listen=None) as store:
            stores.append(store)
            opened.set()
            yield

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(halt)
        yield Block(enter, StorageFailed)


@asynccontextmanager
async def leadership():
    @asynccontextmanager
    async def enter():
        leader = await cluster.leader()
        async with leader.leadership():
            cluster.isolate(leader.node_id)
            yield

    async with MemoryCluster.of_machines(Idle, 2) as cluster:
        yield Block(enter, LeadershipLost)


@asynccontextmanager
async def lock():
    @asynccontextmanager
    async def enter():
        async with cluster["n1"].lock("key", ttl=2):
            await cluster["n1"].delete("key")
            yield

    async with MemoryCluster.of_stores(1) as cluster:
        yield Block(enter, LockLost)


@asynccontextmanager
async def lock_in_leadership():
    @asynccontextmanager
    async def enter():
        async with outer.enter(), cluster["n1"].lock("key"):
            yield

    async with MemoryCluster.of_stores(1) as cluster, leadership() as outer:
        yield Block(enter, outer.error)


every_block = pytest.mark.parametrize("setup", [node, leadership, lock, lock_in_leadership])


def run(backend, setup, test):
    async def main():
        async with setup() as block:
            await test(block)

    if backend == "trio":
        anyio.run(main, backend="trio", backend_options={"clock": MockClock(autojump_threshold=0)})
    else:
        anyio.run(main, backend_options={"loop_factory": InstantLoop})


async def sleep():
    await anyio.sleep(FOREVER)
    pytest.fail("the body was not cancelled")


async def fail():
    raise KeyError


async def fail_in_cleanup():
    try:
        await sleep()
    finally:
        await fail()


async def shielded_cleanup():
    try:
        await sleep()
    finally:
        with anyio.CancelScope(shield=True):
            await anyio.sleep(0.1)


async def swallow():
    with suppress(anyio.get_cancelled_exc_class()):
        await sleep()


async def anyio_group(child=sleep):
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(child)


async def gather(child=sleep):
    await asyncio.gather(child(), asyncio.sleep(0))


async def gather_exceptions(child=sleep):
    await asyncio.gather(child(), asyncio.sleep(0), return_exceptions=True)


async def task_group(child=sleep):
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(child())


async def after_a_failed_task_group(child=sleep):
    """Before Python 3.13, this leaves `Task.cancelling` raised."""
    with suppress(ExceptionGroup):
        await task_group(fail)
    await child()


async def await_task(child=sleep):
    await asyncio.create_task(child())


async def wait_for(child=sleep):
    await asyncio.wait_for(child(), 2 * FOREVER)


async def timeout(child=sleep):
    async with asyncio.timeout(2 * FOREVER):
        await child()


async def condition():
    async with (changed := asyncio.Condition()):
        await changed.wait()


async def nursery(child=sleep):
    async with trio.open_nursery() as tasks:
        tasks.start_soon(child)
        tasks.start_soon(sleep)


async def nested_nurseries(child=sleep):
    await nursery(lambda: nursery(child))


def on(backend, *bodies):
    return [(backend, body) for body in bodies]


PORTABLE = (sleep, shielded_cleanup, swallow, anyio_group)
ASYNCIO = (gather, gather_exceptions, task_group, after_a_failed_task_group, await_task, timeout)
TRIO = (nursery, nested_nurseries)


@every_block
@pytest.mark.parametrize(
    "backend,body",
    on("asyncio", *PORTABLE, *ASYNCIO, wait_for, condition) + on("trio", *PORTABLE, *TRIO),
)
def test_a_lost_block_raises_its_error_and_the_task_continues(setup, backend, body):
    async def test(block):
        with pytest.raises(block.error):
            async with block.enter():
                await body()
        await anyio.sleep(0.01)

    run(backend, setup, test)


@pytest.mark.parametrize("setup", [node, leadership, lock])
@pytest.mark.parametrize("child", [fail, fail_in_cleanup])
@pytest.mark.parametrize("backend,body", on("asyncio", task_group) + on("trio", nursery))
def test_the_error_of_a_child_leaves_the_block_without_a_cancellation(setup, backend, body, child):
    async def test(block):
        with pytest.raises(ExceptionGroup) as caught:
            async with block.enter():
                await body(child)
        assert [type(error) for error in caught.value.exceptions] == [KeyError]

    run(backend, setup, test)


@every_block
@pytest.mark.parametrize("backend,body", on("asyncio", task_group) + on("trio", nursery))
def test_an_enclosing_scope_gets_its_own_cancellation(setup, backend, body):
    async def test(block):
        with anyio.CancelScope() as scope:
            async with block.enter():
                scope.cancel()
                await body()
        assert scope.cancelled_caught

    run(backend, setup, test)


@pytest.mark.parametrize("setup", [leadership, lock])
@pytest.mark.parametrize("body", [one for one in ASYNCIO if one is not task_group])
@pytest.mark.skipif(
    [int(part) for part in version("anyio").split(".")[:2]] < [4, 16], reason="needs anyio 4.16"
)
def test_a_cancelled_task_stays_cancelled_if_its_block_is_lost_during_the_cleanup(setup, body):
    """An older anyio can mistake `Task.cancel` for the cancellation of its own scope."""

    async def test(block):
        async def cancel_and_clean_up():
            try:
                await anyio.sleep(0.01)
                task.cancel()
                await sleep()
            finally:
                await sleep()

        async def hold():
            async with block.enter():
                await body(cancel_and_clean_up)

        task = asyncio.create_task(hold())
        await asyncio.wait([task])
        assert task.cancelled()

    run("asyncio", setup, test)


@every_block
def test_a_block_in_the_cleanup_of_a_cancelled_task_raises_its_error(setup):
    async def test(block):
        asyncio.current_task().cancel()
        try:
            await sleep()
        except asyncio.CancelledError:
            with pytest.raises(block.error):
                async with block.enter():
                    await gather_exceptions()
        assert asyncio.current_task().uncancel() == 0

    run("asyncio", setup, test)


@pytest.mark.parametrize("setup", [leadership, lock])
def test_a_block_works_in_a_task_whose_node_another_task_has_closed(setup):
    async def test(block):
        stack = AsyncExitStack()
        await stack.enter_async_context(RaftStore.open(MemoryDisk(), listen=None))
        await asyncio.create_task(stack.aclose())
        with pytest.raises(block.error):
            async with block.enter():
                await sleep()

    run("asyncio", setup, test)


def test_the_outer_of_two_cancelled_scopes_catches_the_cancellation():
    async def main():
        with BodyScope() as outer:
            with BodyScope() as inner:
                for scope in (outer, inner):
                    asyncio.get_running_loop().call_soon(scope.cancel)
                await sleep()
            pytest.fail("the inner scope has caught it")

    asyncio.run(main())


@pytest.mark.parametrize(
    "backend,body,ignored",
    [(*case, HuffleraftError) for case in on("asyncio", *ASYNCIO) + on("trio", *TRIO)]
    + [(*case, ()) for case in on("asyncio", timeout, await_task)],
)
def test_a_halt_of_a_leader_raises_its_cause_from_the_block_of_the_node(backend, body, ignored):
    async def test(disk):
        async def halt():
            disk.failure = "the disk is broken"
            with suppress(ignored):
                await machine.call(Idle.nothing)
            await sleep()

        with pytest.raises(StorageFailed):
            async with RaftMachine.open(Idle, disk, listen=None) as machine, machine.leadership():
                await body(halt)

    run(backend, lambda: nullcontext(MemoryDisk()), test)
