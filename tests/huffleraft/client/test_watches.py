"""When a watch starts and stops, and how many watches affect a client's other requests."""

import threading
from contextlib import aclosing
from functools import partial

import anyio
import pytest

from huffleraft import Client, RaftStore, SyncClient
from huffleraft.client import Patience, Put, async_transport, long_polls, sync_transport
from huffleraft.errors import InvalidKey
from huffleraft.node.http import change_streams
from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.node.http.test_watch_stream import watches_of
from tests.huffleraft.raftstore.stores import TIMEOUT

LONG_RETRIES = Patience(total=TIMEOUT)


@pytest.fixture(params=["client", "store"])
async def watcher(request):
    async with (
        RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
        Client(store.address, patience=LONG_RETRIES) as client,
    ):
        await store.set("k", b"before")
        yield client if request.param == "client" else store


@pytest.mark.long
@pytest.mark.parametrize("embedded", [False, True])
@pytest.mark.parametrize("keys", [{"key": "k"}, {"prefix": "k"}, {}], ids=str)
def test_a_sync_watch_starts_before_it_returns(embedded, keys):
    with (
        RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
        SyncClient(store.address) as client,
    ):
        store.set("k", b"before")
        changes = (store if embedded else client).watch(**keys)
        store.set("k", b"first")
        late = threading.Timer(TIMEOUT, store.set, ("k", b"too late"))
        late.start()
        try:
            assert next(changes).keys[0].value == b"first"
        finally:
            late.cancel()
        changes.close()


@pytest.mark.anyio
async def test_an_async_watch_starts_on_entry_and_ends_on_exit(watcher):
    changes = watcher.watch("k")
    assert changes.after is None
    with anyio.fail_after(TIMEOUT):
        async with changes:
            written = await watcher.set("k", b"first")
            assert changes.after < written.index
            assert (await anext(changes)).index == written.index
        assert await anext(changes, None) is None


@pytest.mark.long
@pytest.mark.anyio
async def test_a_cancelled_wait_neither_ends_a_watch_nor_loses_a_change(watcher):
    with anyio.fail_after(TIMEOUT):
        async with watcher.watch("k") as changes:
            seen = []
            for number in range(20):
                await watcher.set("k", b"%d" % number)
                for seconds in (number / 10_000, 0.001):
                    with anyio.move_on_after(seconds):
                        seen.append(await anext(changes))
            while len(seen) < 20:
                seen.append(await anext(changes))
    assert [int(change.keys[0].value) for change in seen] == list(range(20))


@pytest.mark.anyio
async def test_an_async_watch_behaves_as_a_generator(watcher):
    async with aclosing(watcher.watch("k", after=0)) as changes:
        assert (await changes.asend(None)).keys[0].value == b"before"
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(changes.__anext__)
            await anyio.wait_all_tasks_blocked()
            with pytest.raises(RuntimeError):
                await anext(changes)
            tasks.cancel_scope.cancel()
        with pytest.raises(KeyError):
            await changes.athrow(KeyError())
        assert [change async for change in changes] == []


@pytest.mark.anyio
async def test_an_error_ends_an_async_watch():
    async with Client("127.0.0.1:1") as client:
        changes = client.watch("")
        with pytest.raises(InvalidKey):
            await anext(changes)
        assert await anext(changes, None) is None


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("threads", [False, True], ids=["tasks", "threads"])
@pytest.mark.parametrize("client_limit, node_limit", [(12, 12), (5, 12), (12, 5)])
async def test_watches_beyond_every_limit_work_and_delay_no_request(
    monkeypatch, threads, client_limit, node_limit
):
    for transport in (async_transport, sync_transport):
        monkeypatch.setattr(transport, "CONNECTIONS", 2)
    monkeypatch.setattr(long_polls, "POLL_SECONDS", 10 * TIMEOUT)
    monkeypatch.setattr(long_polls, "_INTERVAL", (0.02, 0.05))
    monkeypatch.setattr(long_polls, "_long_polls_allowed", lambda: client_limit)
    monkeypatch.setattr(change_streams, "HttpSettings", partial(HttpSettings, streams=node_limit))
    keys, seen = [f"k{number}" for number in range(12)], []

    async def watch(key):
        changes = client.watch(key, after=0)
        change = await (anyio.to_thread.run_sync(next, changes) if threads else anext(changes))
        seen.append(change.keys[0].key)

    async with (
        RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
        Client(store.address) as task_client,
    ):
        await store.set("other", b"")
        with SyncClient(store.address) as thread_client, anyio.fail_after(TIMEOUT):
            client = thread_client if threads else task_client
            write = partial(client.transact, *(Put(key, b"") for key in keys))
            async with anyio.create_task_group() as tasks:
                for key in keys:
                    tasks.start_soon(watch, key)
                while watches_of(store) < min(client_limit, node_limit):
                    await anyio.lowlevel.checkpoint()
                await (anyio.to_thread.run_sync(write) if threads else write())
    assert sorted(seen) == sorted(keys)
    assert not long_polls._in_flight
