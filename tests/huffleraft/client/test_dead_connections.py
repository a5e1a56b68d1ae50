"""One dead idle connection costs at most one call, and a cancelled wait costs only its own."""

import signal
import threading
import time
from contextlib import contextmanager
from dataclasses import replace

import anyio
import pytest

from huffleraft import Client, OperationFailed, RaftStore, SyncClient
from huffleraft.client import idle_connections, retries
from huffleraft.client.idle_connections import IdleConnections
from huffleraft.client.messages import Request, connection_lost
from huffleraft.client.pipelining import Batch
from huffleraft.client.retries import Send
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.client.both_clients import FAST_RETRIES, ThreadClient
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.test_credentials import tls as tls_files
from tests.huffleraft.raftstore.stores import TIMEOUT
from tests.support.forgetful_proxy import ForgetfulProxy

POOL = 8
ONE_TRY = replace(FAST_RETRIES, retries=False)


@contextmanager
def node_behind_proxy(tls=None):
    with (
        RaftStore.open(MemoryDisk(), tls=tls, listen="127.0.0.1:0", create=True) as store,
        ForgetfulProxy(store.address) as proxy,
    ):
        store.set("key", b"value")
        yield store, proxy


@pytest.fixture
def proxy():
    with node_behind_proxy() as (_, proxy):
        yield proxy


async def at_once(count, call):
    async with anyio.create_task_group() as tasks:
        for _ in range(count):
            tasks.start_soon(call)


async def fill_pool(client, proxy):
    proxy.gather(POOL)
    await at_once(POOL, client.status)


async def until(condition):
    with anyio.fail_after(TIMEOUT):
        while not condition():  # noqa: ASYNC110  # the proxy runs in threads
            await anyio.sleep(0.002)


async def cancel_when(condition, call, seconds=0.0):
    """Run *call*, and cancel it *seconds* after *condition* has become true."""
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(call)
        await until(condition)
        await anyio.sleep(seconds)
        tasks.cancel_scope.cancel()


async def assert_no_dead_connection_is_used(client, proxy):
    await fill_pool(client, proxy)  # which fails unless every call opens a new connection
    await until(lambda: min(proxy.open) > POOL)


@pytest.mark.anyio
@pytest.mark.parametrize(
    "resets, tls",
    [
        (True, False),
        pytest.param(False, False, marks=pytest.mark.long),
        pytest.param(False, True, marks=pytest.mark.long),
    ],
    ids=["reset", "silence", "silence with TLS"],
)
async def test_a_failed_call_discards_the_idle_connections(connect, resets, tls):
    node_files = tls_files(certificates.node()) if tls else None
    files = tls_files(certificates.client()) if tls else None
    with node_behind_proxy(node_files) as (_, proxy):
        async with connect(proxy.address, patience=ONE_TRY, tls=files) as client:
            await fill_pool(client, proxy)
            proxy.forget(resets=resets)
            client.state.patience = ONE_TRY if resets else replace(ONE_TRY, total=1.0)
            with pytest.raises(OperationFailed):
                await client.get("key")
            client.state.patience = ONE_TRY
            await assert_no_dead_connection_is_used(client, proxy)


@pytest.mark.anyio
@pytest.mark.parametrize("callers", [1, pytest.param(32, marks=pytest.mark.long)])
async def test_a_cancelled_call_discards_the_idle_connections(proxy, callers):
    async with Client(proxy.address, patience=FAST_RETRIES) as client:
        await fill_pool(client, proxy)
        proxy.forget()
        calls = lambda: at_once(callers, lambda: client.get("key"))  # noqa: E731
        await cancel_when(proxy.swallowed.is_set, calls, 2 * retries._SILENT_AFTER)
        await assert_no_dead_connection_is_used(client, proxy)


@pytest.mark.long
@pytest.mark.skipif(not hasattr(signal, "pthread_kill"), reason="needs signals")
def test_ctrl_c_discards_the_idle_connections(proxy):
    def interrupt():
        proxy.swallowed.wait(TIMEOUT)
        time.sleep(2 * retries._SILENT_AFTER)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    client = ThreadClient(proxy.address, patience=FAST_RETRIES)
    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    try:
        blocking: SyncClient = client._client
        with blocking:
            anyio.run(fill_pool, client, proxy)
            proxy.forget()
            threading.Thread(target=interrupt).start()
            with pytest.raises(KeyboardInterrupt):
                blocking.get("key")
            anyio.run(assert_no_dead_connection_is_used, client, proxy)
    finally:
        signal.signal(signal.SIGUSR1, previous)


@pytest.mark.anyio
async def test_a_watch_that_is_always_cancelled_early_meets_one_dead_connection(proxy):
    async with Client(proxy.address, patience=FAST_RETRIES) as client:
        await fill_pool(client, proxy)
        proxy.forget()
        client._state.confirmed_at = float("inf")  # so that the watch sends only long polls
        changes = client.watch("key", after=0)
        await cancel_when(proxy.swallowed.is_set, changes.__anext__)

        proxy.swallowed.clear()
        assert (await anext(changes)).keys[0].value == b"value"
        assert not proxy.swallowed.is_set()


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("wait", ["watch", "lock"])
async def test_waits_that_are_cancelled_on_a_healthy_node_leave_the_pool_full(monkeypatch, wait):
    monkeypatch.setattr(retries, "_WAIT_SILENT_AFTER", TIMEOUT)  # the machine may be busy

    async def watch():
        await client.changes("other")

    async def lock():
        async with client.lock("lock"):
            pytest.fail("the lock is taken")

    call = watch if wait == "watch" else lock
    with node_behind_proxy() as (store, proxy), store.lock("lock", ttl=600):
        async with Client(proxy.address, patience=FAST_RETRIES) as client:
            await fill_pool(client, proxy)
            for number in range(3 * POOL):
                with anyio.move_on_after(number**2 / 10_000):
                    await call()
            (pool,) = client._http._pools.values()
            assert not pool._idle._discarded
            assert len(pool._idle._idle[proxy.address]) >= POOL - 2  # the last waits' own


class Clock:
    now = 0.0

    def monotonic(self):
        return self.now


@pytest.mark.parametrize(
    "sent_at, place, responses, failure, expected",
    [
        (None, 0, 0, None, ["new", "old"]),
        (0.5, 0, 1, None, ["new", "old"]),
        (0.5, 0, 0, None, ["new", None]),
        (0.5, 1, 0, None, ["new", None]),
        (2.9, 0, 0, None, [None, "new"]),
        (2.9, 1, 0, None, ["new", "old"]),
        (2.9, 0, 0, OSError(), [None, None]),
        (2.9, 1, 1, OSError(), ["new", "old"]),
    ],
    ids=[
        "never sent",
        "answered",
        "overdue",
        "overdue in another caller's batch",
        "given up early",
        "given up early in another caller's batch",
        "broken",
        "closed after a response",
    ],
)
def test_what_the_pool_offers_after_a_request(
    monkeypatch, sent_at, place, responses, failure, expected
):
    monkeypatch.setattr(idle_connections, "time", clock := Clock())
    idle = IdleConnections()
    idle.add("b:1", "elsewhere")
    idle.add("a:1", "old")
    clock.now = 2.0
    idle.add("a:1", "new")
    send = Send("a:1", Request("GET", "/"), 5.0, silent_after=1.0)
    batch = Batch(send, None, None)
    batch.sent_at, batch.responses = sent_at, [None] * responses
    batch.failure = failure and connection_lost("a:1", failure)

    clock.now = 3.0
    idle.note_end(send, batch, place)

    offered = [idle.take("a:1"), idle.take("a:1")]
    assert offered == expected
    assert {*offered, *idle.take_all()} - {None} == {"new", "old", "elsewhere"}
