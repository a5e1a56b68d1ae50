"""The effect on an embedded node's callers when the node closes or the process forks."""

import os
import signal
import threading
from contextlib import ExitStack, suppress

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft import MemoryCluster, MemoryDisk, OperationFailed, RaftStore
from huffleraft.client import Put
from huffleraft.errors import LockLost, Stopping
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT

pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")


async def until(condition):
    while not condition():
        await checkpoint()


async def expect_stopping(function, *args):
    with pytest.raises(Stopping):
        await function(*args)


async def take_lock(store):
    async with store.lock("lock", ttl=600):
        pass


@pytest.mark.anyio
async def test_closing_wakes_the_tasks_that_watch():
    with anyio.fail_after(TIMEOUT):
        async with anyio.create_task_group() as tasks, RaftStore.open(MemoryDisk()) as store:
            await store.set("a", b"")
            tasks.start_soon(expect_stopping, store.changes, "a")
            tasks.start_soon(expect_stopping, anext, store.watch("a"))
            await until(lambda: len(store._opened.machine.watches) == 2)
        await expect_stopping(lambda: store.changes("a", after=10))


@pytest.mark.anyio
async def test_closing_wakes_a_task_that_waits_for_the_node_to_join():
    with anyio.fail_after(TIMEOUT):
        async with (
            anyio.create_task_group() as tasks,
            RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
        ):
            store.joining.joined = anyio.sleep_forever
            tasks.start_soon(expect_stopping, store.joined)
            await store.set("a", b"")


@pytest.mark.long
@pytest.mark.anyio
async def test_a_waiter_fails_and_leaves_the_queue_when_its_node_closes():
    with anyio.fail_after(TIMEOUT):
        async with MemoryCluster.of_stores(settings=FAST) as cluster:
            leader = await cluster.leader()
            follower = next(node for node in cluster.nodes if node is not leader)
            leases = leader._opened.machine.lease_table
            async with leader.lock("lock", ttl=600):
                before = list(leases.queue("lock"))
                async with anyio.create_task_group() as tasks:
                    tasks.start_soon(expect_stopping, take_lock, follower)
                    await until(lambda: follower._opened.machine._waits.are_any)
                    await cluster.stop(follower.node_id)
                await until(lambda: list(leases.queue("lock")) == before)


@pytest.mark.full
@pytest.mark.anyio
async def test_a_lock_write_that_closing_interrupts_keeps_its_unknown_outcome():
    async with MemoryCluster.of_stores(settings=FAST) as cluster:
        leader = await cluster.leader()

        async def stop(index):
            await until(lambda: leader.server.log.last_index > index)
            await cluster.stop(leader.node_id)

        async with leader.lock("lock", ttl=600) as lock, anyio.create_task_group() as tasks:
            cluster.isolate(leader.node_id)
            tasks.start_soon(stop, leader.server.log.last_index)
            with pytest.raises(OperationFailed) as failure:
                await lock.transact(Put("a", b""))
        assert not failure.value.definite


def test_closing_wakes_a_thread_that_watches():
    errors = []

    def watch():
        try:
            store.changes("a")
        except Stopping as error:
            errors.append(error)

    thread = threading.Thread(target=watch, daemon=True)
    with RaftStore.open(MemoryDisk()) as store:
        store.set("a", b"")
        thread.start()
        store._portal.call(until, lambda: store._node._opened.machine.watches.are_any)
    thread.join(TIMEOUT)
    assert errors


def test_a_lock_stays_taken_when_its_node_closes():
    disk = MemoryDisk()
    with ExitStack() as outer:
        with RaftStore.open(disk) as store:
            lock = outer.enter_context(store.lock("lock", ttl=600))
        for call in (lambda: store.get("a"), lock.transact, store.lock("other").__enter__):
            with pytest.raises(Stopping):
                call()
    with RaftStore.open(disk) as store:
        assert store.get("lock")


@pytest.mark.full
@pytest.mark.anyio
async def test_a_lock_is_lost_at_the_end_of_its_ttl_after_its_node_has_closed():
    async with MemoryCluster.of_stores(1) as cluster:
        with anyio.fail_after(TIMEOUT), pytest.raises(LockLost):  # noqa: PT012
            async with cluster["n1"].lock("lock", ttl=2):
                await cluster.stop("n1")
                await anyio.sleep_forever()


@pytest.mark.long
def test_a_forked_child_cannot_use_the_node_and_leaves_the_lock_alone():
    with ExitStack() as blocks:
        store = blocks.enter_context(RaftStore.open(MemoryDisk()))
        lock = blocks.enter_context(store.lock("lock", ttl=600))
        if not (child := os.fork()):
            with suppress(BaseException):
                signal.signal(signal.SIGALRM, signal.SIG_DFL)
                signal.alarm(int(TIMEOUT))
                for call in (
                    lock.transact,
                    lambda: store.get("a"),
                    lambda: anyio.run(store._node.set, "a", b""),
                ):
                    with pytest.raises(RuntimeError, match="forked child"):
                        call()
                blocks.close()
                os._exit(0)
            os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        assert lock.transact(Put("a", b""))
