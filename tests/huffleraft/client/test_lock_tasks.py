"""Locks in `Client`: cancellation, forks, callers limited to a prefix, and the waiters' route."""

import asyncio
import json
import subprocess
import sys
from contextlib import aclosing, suppress
from itertools import count

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft import Client, OperationFailed
from huffleraft.client import Grant, Patience, Put
from huffleraft.client.locking import locks
from huffleraft.client.locking.locks import Deadline
from huffleraft.client.retries import Wait
from huffleraft.errors import LockLost
from huffleraft.node.http.limits import HttpSettings
from tests.huffleraft.node.http.access.test_revocation import TOKEN, change, rules
from tests.huffleraft.node.http.access.wire import Call, exchange, open_node
from tests.huffleraft.raftstore.stores import TIMEOUT

pytestmark = pytest.mark.anyio

TTL = 600
NO_WATCHES = HttpSettings(streams=0)


def connect(node, **more):
    return Client(node.address, patience=Patience(total=TIMEOUT), **more)


def queue(node, key):
    return node._opened.machine.lease_table.queue(key)


async def until_queued(node, key, length):
    while len(queue(node, key)) != length:
        await checkpoint()


async def is_free(client, key):
    with suppress(TimeoutError):
        async with client.lock(key, timeout=0):
            return True
    return False


async def use(client, key, served=None, name=None, ttl=TTL):
    async with client.lock(key, ttl=ttl):
        if served is not None:
            served.append(name)


async def cancel_scope_after(iterations, work):
    """Cancel *work* after this many loop iterations, and return whether it had finished."""
    finished = []

    async def run():
        await work()
        finished.append(True)

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(run)
        for _ in range(iterations):
            await checkpoint()
        tasks.cancel_scope.cancel()
        return bool(finished)


async def cancel_task_after(iterations, work):
    """Do the same with `Task.cancel`, which is repeated until the task has finished."""
    task = asyncio.ensure_future(work())
    for _ in range(iterations):
        await checkpoint()
    had_finished = task.done()
    while task.cancel():
        await checkpoint()
    assert task.cancelled() != had_finished
    return had_finished


@pytest.mark.long
@pytest.mark.parametrize("cancel_after", [cancel_scope_after, cancel_task_after])
async def test_cancellation_at_any_moment_leaves_the_lock_free(cancel_after, anyio_backend_name):
    if cancel_after is cancel_task_after and anyio_backend_name != "asyncio":
        pytest.skip("only asyncio cancels tasks")
    async with open_node(None) as node, connect(node) as client:
        for iterations in count():
            had_finished = await cancel_after(iterations, lambda: use(client, "job"))
            assert await is_free(client, "job"), iterations
            if had_finished:
                break


@pytest.mark.long
@pytest.mark.parametrize("is_embedded", [False, True], ids=["client", "node"])
@pytest.mark.parametrize("is_renewing", [False, True], ids=["idle", "renewing"])
async def test_the_block_is_cancelled_after_a_suspend(monkeypatch, is_embedded, is_renewing):
    """Only the lock's clock advances. A renewal that is in flight gets no response."""
    now, renewing = 0, anyio.Event()

    def hang(*_, **_options):
        renewing.set()
        yield Wait(TTL)

    monkeypatch.setattr(locks, "_now", lambda: now)
    monkeypatch.setattr(locks, "_SLEEP_SECONDS_MAX", 0.005)
    monkeypatch.setattr(locks, "refresh", hang)
    async with open_node(None) as node, connect(node) as client:
        with anyio.fail_after(TIMEOUT), pytest.raises(LockLost):  # noqa: PT012
            async with (node if is_embedded else client).lock("job", ttl=TTL):
                await anyio.wait_all_tasks_blocked()
                if is_renewing:
                    now = TTL / 2
                    await renewing.wait()
                now = 2 * TTL
                await anyio.sleep_forever()


async def test_a_cancelled_waiter_makes_way_for_the_next_one():
    served = []
    async with open_node(None) as node, connect(node) as client:
        async with anyio.create_task_group() as tasks, client.lock("job", ttl=TTL):
            async with anyio.create_task_group() as cancelled:
                cancelled.start_soon(use, client, "job", served, "first")
                await until_queued(node, "job", 1)
                tasks.start_soon(use, client, "job", served, "second")
                await until_queued(node, "job", 2)
                cancelled.cancel_scope.cancel()
            assert len(queue(node, "job")) == 1
        assert served == ["second"]


async def test_the_block_is_cancelled_when_the_key_is_deleted():
    async with open_node(None) as node, connect(node) as client:
        with pytest.raises(LockLost):  # noqa: PT012
            async with client.lock("job", ttl=1):
                await client.delete("job")
                await anyio.sleep_forever()


async def test_errors_are_not_wrapped_in_a_group():
    async with open_node(None) as node, connect(node) as client:
        with pytest.raises(KeyError):
            async with client.lock("job", ttl=TTL):
                raise KeyError
        assert await is_free(client, "job")


FORKING_HOLDER = """
import os, sys, anyio
from huffleraft import Client
from huffleraft.client import Patience

async def main():
    async with Client(sys.argv[1]) as client:
        try:
            async with client.lock("job", ttl=600) as lock:
                if (child := os.fork()) == 0:
                    sys.exit(0)
                assert os.waitpid(child, 0)[1] == 0
                await lock.transact()
                print("held")
        except SystemExit:
            os._exit(0)  # closing the event loop here would break the parent's

anyio.run(main, backend=sys.argv[2])
"""


@pytest.mark.full
async def test_a_forked_child_leaves_the_lock_to_its_parent(anyio_backend_name):
    async with open_node(None) as node:
        command = [sys.executable, "-c", FORKING_HOLDER, node.address, anyio_backend_name]
        done = await anyio.run_process(command, stderr=subprocess.DEVNULL)
        assert done.stdout == b"held\n"


async def serve_waiters(node, client, size, key="job"):
    """Queue *size* waiters one after the other, and check that they are served in that order."""
    served = []
    async with anyio.create_task_group() as tasks, client.lock(key, ttl=TTL):
        for number in range(size):
            tasks.start_soon(use, client, key, served, number)
            await until_queued(node, key, number + 1)
        await client.set(key + "/other", b"")
    assert served == list(range(size))


@pytest.mark.full
@pytest.mark.timeout(600)  # it needs about 15 s of CPU, which a busy machine spreads over minutes
async def test_a_thousand_waiters_share_one_client():
    async with open_node(None, seconds=550) as node, connect(node) as client:
        await serve_waiters(node, client, 1000)


@pytest.mark.long
async def test_only_the_first_waiters_of_a_client_hold_connections(monkeypatch):
    monkeypatch.setattr("huffleraft.client.locking.queue.POLLING_WAITERS", 3)
    async with open_node(None) as node, connect(node) as client:
        ask, polls, most = client._http.ask, [], 0

        async def count_polls(send):
            nonlocal most
            polls.append(send)
            most = max(most, sum(one.is_long_poll for one in polls))
            try:
                return await ask(send)
            finally:
                polls.remove(send)

        client._http.ask = count_polls
        await serve_waiters(node, client, 12)
        assert most == 3


@pytest.mark.full
async def test_waiters_keep_their_places_for_longer_than_their_ttl(monkeypatch):
    monkeypatch.setattr("huffleraft.client.locking.queue.POLLING_WAITERS", 1)
    async with open_node(None) as node, connect(node) as client:
        await client.transact(Put("job", b"", ttl=6))
        async with anyio.create_task_group() as tasks:
            for number in range(2):
                tasks.start_soon(use, client, "job", None, None, 3)
                await until_queued(node, "job", number + 1)
            leases = [lease for _, lease in queue(node, "job")]
        changes = node.watch("job", after=0)
        async with aclosing(changes):
            keys = [(await anext(changes)).keys[0] for _ in range(5)]
        assert [key.lease for key in keys[2::2]] == leases


async def test_a_holder_does_not_wait_for_the_connections_of_other_requests():
    async with open_node(None) as node, connect(node) as client:
        async with client.lock("job", ttl=TTL) as lock:
            (pool,) = client._http._pools.values()
            pool._slots[node.address, False] = anyio.Semaphore(0)
            lock._claim.expiry = due = Deadline(TTL / 2)
            while lock._claim.expiry is due:
                await checkpoint()
        assert not await node.get("job")


@pytest.mark.long
async def test_waiters_beyond_the_limit_on_watches_keep_their_order(monkeypatch):
    monkeypatch.setattr("huffleraft.node.http.limits.clients_allowed", lambda: 40)
    monkeypatch.setattr("huffleraft.client.long_polls._INTERVAL", (0.05, 0.1))
    async with open_node(None) as node, connect(node) as client:
        await serve_waiters(node, client, 23)


async def test_a_caller_limited_to_a_prefix_queues_until_its_token_is_revoked(tmp_path):
    file = tmp_path / "access.toml"
    file.write_text(rules())
    async with open_node(file) as node, connect(node, token=TOKEN) as client:
        await serve_waiters(node, client, 3, "shop/job")
        async with exchange(node, Call("POST", "/v1/locks/wait?key=job&lease=1"), TOKEN) as wait:
            assert await wait.read_head() == 403

        async def revoke():
            await until_queued(node, "shop/job", 1)
            await change(node, file, "")

        await node.set("shop/job", b"")
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(revoke)
            with pytest.raises(OperationFailed, match="unauthenticated"):
                await use(client, "shop/job")


@pytest.mark.long
@pytest.mark.parametrize(
    "query, status, code",
    [
        ("key=job&lease=7", 200, None),
        ("key=job&lease=8", 404, "lease-over"),
        ("key=job", 400, "bad-request"),
        ("lease=7", 400, "bad-request"),
        ("key=job&lease=x", 400, "bad-request"),
        (f"key=job&lease={2**63}", 400, "bad-request"),
        (f"key={'k' * 4097}&lease=7", 400, "invalid-key"),
        ("key=job&lease=7&timeout=1", 503, "too-many-watches"),
    ],
    ids=lambda value: str(value)[:30],
)
async def test_the_route_for_waiters_checks_its_input(monkeypatch, query, status, code):
    monkeypatch.setattr("huffleraft.node.http.change_streams.HttpSettings", lambda: NO_WATCHES)
    async with open_node(None) as node:
        await node.transact(Grant(TTL, 7))
        async with exchange(node, Call("POST", f"/v1/locks/wait?{query}")) as wait:
            assert await wait.read_head() == status
            assert json.loads(await wait.read()).get("code") == code
