"""One `Client` in several event loops, and in a forked child."""

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor

import anyio
import pytest

from huffleraft import Client, RaftStore
from huffleraft.client import Patience
from huffleraft.client.idle_connections import IdleConnections
from huffleraft.client.messages import CONNECTIONS
from huffleraft.client.state import ClientState, Session
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.client.model_cluster import stepping
from tests.huffleraft.node.store.test_fork_safety import forked
from tests.huffleraft.raftstore.stores import TIMEOUT

BACKENDS = ["asyncio", "trio"]


@pytest.fixture
def client():
    with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
        yield Client(store.address, patience=Patience(total=TIMEOUT))


async def use(client, name):
    """Write and read from enough tasks to share connections; nothing may need a second request."""

    async def work(key):
        written = await client.set(key, key.encode())
        read = await client.get(key)
        assert read.value == key.encode()
        assert not written.replayed
        assert [one.code for one in written.attempts + read.attempts if one.code] == []

    async with anyio.create_task_group() as tasks:
        for number in range(8):
            tasks.start_soon(work, f"{name}/{number}")


def in_child(work):
    """Run *work* in a forked child, and assert that it succeeded."""

    def report():
        work()
        os._exit(7)

    assert os.waitstatus_to_exitcode(os.waitpid(forked(report), 0)[1]) == 7


@pytest.mark.long
def test_consecutive_event_loops_leave_no_connections_open(client):
    for number, backend in enumerate(["asyncio", "asyncio", "trio", "trio", "asyncio"]):
        anyio.run(use, client, number, backend=backend)
        (pool,) = client._http._pools.values()
        assert pool._idle.take_all() == []


@pytest.mark.parametrize("steps", [1, 2, 3])
def test_a_cancelled_close_still_closes_every_connection(client, steps):
    async def main():
        endpoint = (await client.get("key")).attempts[0].endpoint
        (pool,) = client._http._pools.values()
        connections = [await pool._connection(endpoint) for _ in range(3)]
        for connection in connections:
            pool._idle.add(endpoint, connection)

        closing = asyncio.create_task(client.aclose())
        for _ in range(steps):
            await anyio.lowlevel.checkpoint()
        closing.cancel()

        with pytest.raises(asyncio.CancelledError):
            await closing
        assert [connection.is_open for connection in connections] == [False] * 3

    asyncio.run(main())


@pytest.mark.long
def test_event_loops_in_several_threads_can_share_a_client(client):
    def run(number):
        anyio.run(use, client, number, backend=BACKENDS[number % 2])

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(run, range(8)))


@pytest.mark.long
@pytest.mark.parametrize("backend", BACKENDS)
def test_a_child_that_is_forked_in_a_running_loop_leaves_the_parent_alone(client, backend):
    def child():
        with ThreadPoolExecutor(1) as thread:  # this one still counts as running the parent's loop
            thread.submit(anyio.run, use, client, "child", backend=backend).result()

    async def parent():
        await use(client, "before")
        in_child(child)
        await use(client, "after")

    anyio.run(parent, backend=backend)


def test_a_child_that_shuts_down_the_inherited_loop_leaves_the_parent_alone(client):
    def shut_down():
        (pool,) = pools
        runner.get_loop().run_until_complete(pool.lifetime.aclose())

    with asyncio.Runner() as runner:
        runner.run(use(client, "before"))
        pools = list(client._http._pools.values())
        in_child(shut_down)
        runner.run(use(client, "after"))


@pytest.mark.long
def test_a_child_can_close_the_client_as_it_leaves_the_parents_loop(client):
    def child():
        with pytest.raises(StopIteration):
            client.aclose().send(None)

    async def parent():
        await use(client, "before")
        in_child(child)
        await use(client, "after")

    asyncio.run(parent())


def test_a_child_does_not_get_the_session_of_a_write_that_was_in_flight():
    state = ClientState("127.0.0.1:1", None, None)
    state.return_session(Session(1))
    write = stepping(state).set("k", b"")
    write.send(None)

    def child():
        write.close()
        assert state.free_sessions == ()

    in_child(child)
    write.close()
    assert state.free_sessions == (1,)


def test_surplus_idle_connections_to_one_node_are_evicted_oldest_first():
    idle = IdleConnections()
    idle.add("b:1", "other")
    for number in range(CONNECTIONS + 1):
        idle.add("a:1", number)
    assert [idle.take_surplus() for _ in range(3)] == [0, 1, None]
