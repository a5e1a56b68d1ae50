"""A node does not depend on the task or the thread that opened it, and reports its halt."""

import asyncio
import gc
import pickle
import subprocess
import sys
import threading
from contextlib import AsyncExitStack, nullcontext, suppress
from itertools import count

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft import MemoryCluster, MemoryDisk, RaftStore
from huffleraft.errors import (
    Contradicted,
    DataDirLocked,
    Halted,
    MemberRemoved,
    OutcomeUnknown,
    StorageFailed,
)
from tests.huffleraft.raftstore.stores import TIMEOUT

# ruff: noqa: PT012  # the block raises as it exits


def halt(store):
    store._node.end_because(StorageFailed("the disk is gone"))


async def until_closed(disk):
    while disk.locked:
        await checkpoint()


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited", "ignore::ResourceWarning")
@pytest.mark.parametrize("whom", ["caller", "all"])
@pytest.mark.parametrize("kind", ["node", "cluster"])
def test_asyncio_may_cancel_at_every_iteration_of_the_loop(kind, whom):
    async def use(disk):
        async with (
            RaftStore.open(disk, listen="127.0.0.1:0", create=True)
            if kind == "node"
            else MemoryCluster.of_stores(1)
        ):
            pass

    async def cancel_after(iterations):
        caller = asyncio.create_task(use(disk := MemoryDisk()))
        for _ in range(iterations):
            await checkpoint()
        if caller.done() or iterations == 100:  # by then, a cluster only waits for a timer
            await caller
            return False
        me = {asyncio.current_task()}
        for task in [caller] if whom == "caller" else asyncio.all_tasks() - me:
            task.cancel()
        await asyncio.wait([caller], timeout=TIMEOUT)
        assert caller.cancelled(), iterations
        assert not disk.locked, iterations
        assert asyncio.all_tasks() == me, iterations
        return True

    assert next(number for number in count() if not asyncio.run(cancel_after(number))) > 10
    gc.collect()  # anyio drops the coroutine of a task that is cancelled before it starts


@pytest.mark.parametrize("elsewhere", ["open", "close"])
def test_another_asyncio_task_can_open_or_close_a_node(elsewhere):
    async def main():
        stack, disk = AsyncExitStack(), MemoryDisk()
        opening = stack.enter_async_context(RaftStore.open(disk, listen="127.0.0.1:0", create=True))
        store = await (asyncio.create_task(opening) if elsewhere == "open" else opening)
        await store.set("k", b"v")
        await (asyncio.create_task(stack.aclose()) if elsewhere == "close" else stack.aclose())
        async with RaftStore.open(disk, listen="127.0.0.1:0", create=True) as store:
            return await store.get("k")

    assert asyncio.run(main())


def test_another_trio_task_closes_the_node_and_gets_a_clear_error():
    async def close(stack):
        with pytest.raises(RuntimeError, match="on trio, the task that enters"):
            await stack.aclose()

    async def main():
        stack = AsyncExitStack()
        await stack.enter_async_context(RaftStore.open(disk := MemoryDisk()))
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(close, stack)
        assert not disk.locked

    anyio.run(main, backend="trio")


@pytest.mark.anyio
async def test_a_halt_cancels_the_body_but_not_its_shielded_part():
    steps = []
    with anyio.fail_after(TIMEOUT), pytest.raises(StorageFailed, match="is gone"):
        async with RaftStore.open(disk := MemoryDisk()) as store:
            with anyio.CancelScope(shield=True):
                halt(store)
                await until_closed(disk)
                steps.append("shielded")
            await checkpoint()
            steps.append("unshielded")
    assert steps == ["shielded"]


@pytest.mark.anyio
async def test_a_halt_cancels_the_body_after_an_outer_node_has_closed():
    outer = AsyncExitStack()
    with anyio.fail_after(TIMEOUT), pytest.raises(StorageFailed):
        await outer.enter_async_context(RaftStore.open(MemoryDisk()))
        async with RaftStore.open(MemoryDisk()) as store:
            await outer.aclose()
            halt(store)
            await anyio.sleep_forever()


@pytest.mark.parametrize("cause", [StorageFailed("the disk is gone"), MemberRemoved("n1")])
def test_a_blocking_node_that_halts_logs_why_and_gives_up_its_role(cause, caplog):
    with (
        pytest.raises(type(cause)),
        RaftStore.open(
            disk := MemoryDisk(), node_id="n1", listen="127.0.0.1:0", create=True
        ) as store,
    ):
        store.set("k", b"v")
        address = store.address
        halt_and_wait(store, disk, cause)
        assert store.address == address
        status = store.status()
        assert (status["role"], status["leader"], status["ready"]) == ("follower", None, False)
        assert store.members().leader is store.server.leader is None
        with pytest.raises(Halted):
            store.get("k")
    assert caplog.messages.count(f"n1 has halted: {cause}") == 1


def halt_and_wait(store, disk, cause):
    store._portal.call(store._node._node.end_because, cause)
    store._portal.call(until_closed, disk)


@pytest.mark.parametrize("cause", [StorageFailed("gone"), MemberRemoved("n1"), Contradicted("x")])
def test_a_request_after_a_halt_leaves_the_block_as_both_halted_and_the_cause(cause):
    with pytest.raises(type(cause)) as raised, RaftStore.open(disk := MemoryDisk()) as store:
        halt_and_wait(store, disk, cause)
        store.get("k")
    for error in (raised.value, pickle.loads(pickle.dumps(raised.value))):
        assert isinstance(error, Halted)
        assert (str(error), error.exit_code) == (str(cause), cause.exit_code)
        assert vars(error).items() >= vars(cause).items()


@pytest.mark.parametrize("error", [KeyError(), SystemExit(0), Halted("another node has halted")])
def test_another_exception_of_the_body_wins_over_a_halt(error):
    with pytest.raises(type(error)) as raised, RaftStore.open(disk := MemoryDisk()) as store:
        halt_and_wait(store, disk, MemberRemoved("n1"))
        raise error
    assert raised.value is error


@pytest.mark.anyio
async def test_a_closed_node_does_not_lead():
    async with RaftStore.open(MemoryDisk()) as store:
        await store.set("k", b"v")
    assert (await store.status())["role"] == "follower"


def test_a_block_can_be_entered_again_and_left_in_another_thread():
    block = RaftStore.open(disk := MemoryDisk())
    for boot in (1, 2):
        assert block.__enter__().boot == boot
        with pytest.raises(DataDirLocked):
            block.__enter__()
        thread = threading.Thread(target=block.__exit__, args=(None, None, None))
        thread.start()
        thread.join()
        assert not disk.locked


@pytest.mark.parametrize("has_body", [True, False])
def test_an_exit_in_the_main_loop_of_a_node_ends_an_asyncio_program(has_body):
    async def main():
        async with AsyncExitStack() as stack:
            opening = stack.enter_async_context(
                RaftStore.open(disk, listen="127.0.0.1:0", create=True)
            )
            store = await (opening if has_body else asyncio.create_task(opening))
            await store.set("k", b"v")
            store._node._loop._write_and_apply = lambda: sys.exit(3)
            with nullcontext() if has_body else suppress(OutcomeUnknown):
                await store.set("k", b"v")
            await asyncio.wait_for(asyncio.Future(), TIMEOUT)

    disk = MemoryDisk()
    with pytest.raises(SystemExit, match="3"):
        asyncio.run(main())
    assert not disk.locked


def test_another_event_loop_cannot_close_a_node():
    block = RaftStore.open(disk := MemoryDisk())
    with asyncio.Runner() as runner:
        runner.run(block.__aenter__())
        with pytest.raises(RuntimeError, match="event loop that opened it"):
            asyncio.run(block.__aexit__(None, None, None))
    assert not disk.locked


@pytest.mark.parametrize("theirs", ["asyncio", "trio"])
@pytest.mark.parametrize("ours", ["asyncio", "trio"])
def test_a_call_from_another_event_loop_is_refused_and_not_applied(ours, theirs):
    async def misuse(store):
        for call in (
            lambda: store.add("k"),
            lambda: store.get("k", consistency="stale"),
            lambda: store.lock("k").__aenter__(),
            lambda: anext(store.watch("k", after=0)),
            lambda: store.remove("n2"),
            *(store.joined, store.ready, store.status, store.leader_known, store.take_snapshot),
        ):
            with anyio.fail_after(TIMEOUT), pytest.raises(RuntimeError, match="that opened it"):
                await call()

    async def main():
        async with RaftStore.open(MemoryDisk()) as store:
            await store.add("k")
            await anyio.to_thread.run_sync(lambda: anyio.run(misuse, store, backend=theirs))
            assert await store.add("k") == 2

    anyio.run(main, backend=ours)


def test_the_body_may_cancel_and_await_all_other_asyncio_tasks():
    async def main():
        async with RaftStore.open(disk := MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
            await store.set("k", b"v")
            for task in (others := asyncio.all_tasks() - {asyncio.current_task()}):
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)
        return disk

    assert not asyncio.run(main()).locked


EXIT_HANDLERS = """
import atexit
atexit.register(lambda: print(disk.locked))
import huffleraft
atexit.register(lambda: print(store.add("exits", timeout=30)))
store = huffleraft.RaftStore.open(disk := huffleraft.MemoryDisk()).__enter__()
"""


@pytest.mark.long
def test_a_node_closes_after_the_exit_handlers_that_follow_the_import_of_the_package():
    printed = subprocess.check_output([sys.executable, "-c", EXIT_HANDLERS], text=True)
    assert printed.split() == ["1", "False"]
