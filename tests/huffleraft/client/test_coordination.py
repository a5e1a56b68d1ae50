"""Transactions, watches, leases and locks, through both clients and through an embedded node."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import aclosing
from itertools import chain, repeat
from pathlib import Path

import anyio
import pytest

from huffleraft import Client, RaftStore, SyncClient
from huffleraft.client import Add, Change, Compare, Delete, End, Get, Put, Transaction
from huffleraft.errors import HistoryGone, LockLost, TransactionRefused
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore import SyncRaftStore
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, stores


@pytest.fixture(scope="module")
def store() -> Iterator[SyncRaftStore]:
    with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as opened:
        yield opened


@pytest.fixture
def client(store: SyncRaftStore) -> Iterator[SyncClient]:
    with SyncClient(store.address) as client:
        yield client


@pytest.fixture(params=["store", "client"])
def api(
    store: SyncRaftStore, client: SyncClient, request: pytest.FixtureRequest
) -> SyncRaftStore | SyncClient:
    return store if request.param == "store" else client


def test_a_transaction_is_applied_completely_or_not_at_all(api: SyncRaftStore | SyncClient) -> None:
    api.set("a", b"1")
    done = api.transact(Put("b", b"x"), Get("a"), when=[Compare("a", to=b"1")])
    assert done
    assert done.steps[1].keys[0].value == b"1"
    assert not api.transact(Delete("b"), when=[Compare("a", to=b"2")], otherwise=[Add("n")])
    with pytest.raises(TransactionRefused, match="not hold a decimal number"):
        api.transact(Delete("a"), Add("b"))
    assert [api.get(key).value for key in ("a", "b", "n")] == [b"1", b"x", b"1"]
    api.transact(Delete(prefix=""))


def test_a_read_only_transaction_registers_no_session(client: SyncClient) -> None:
    inside = Transaction(when=(Compare("a", of="version", to=0),), then=(Get("a"),))
    client.transact(Get(prefix=""), inside)
    assert client._state.borrow_session(client._state.cluster) is None
    client.transact(Get(prefix=""), Delete("a"))
    assert client._state.borrow_session(client._state.cluster) is not None


def test_a_watch_continues_from_the_index_of_a_read(api: SyncRaftStore | SyncClient) -> None:
    api.set("w/1", b"1")
    page = api.page("w/")
    index = page.index
    api.transact(Put("w/2", b"2"), Put("other", b""), Delete("w/1"))
    api.set("w/3", b"3")
    watched = api.watch(prefix="w/", after=index)
    first, second = next(watched), next(watched)
    assert [(one.key, one.value) for one in first.keys] == [("w/2", b"2"), ("w/1", None)]
    assert [one.value for one in second.keys] == [b"3"]
    assert next(api.watch("w/3", after=index)) == second


def test_a_watch_from_before_the_retained_history_raises_history_gone(
    client: SyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("huffleraft.node.kv.history.HISTORY_BYTES", 1)
    monkeypatch.setattr("huffleraft.node.kv.history._PART_BYTES", 1)
    client.set("a", b"")
    client.set("a", b"")
    with pytest.raises(HistoryGone):
        next(client.watch(after=0))


def test_a_lock_has_one_holder_at_a_time_and_its_fencing_tokens_increase(
    store: SyncRaftStore,
) -> None:
    numbers: list[int] = []
    inside = threading.Lock()

    def work() -> None:
        with SyncClient(store.address) as client, client.lock("lock") as lock:
            assert inside.acquire(blocking=False)
            numbers.append(lock.number)
            lock.transact(Add("count"))
            inside.release()

    workers = [threading.Thread(target=work) for _ in range(6)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join(TIMEOUT)
    assert len(numbers) == 6
    assert numbers == sorted(numbers)
    assert store.get("count").value == b"6"


def test_a_client_that_lost_its_lock_cannot_write_through_it(client: SyncClient) -> None:
    def lose() -> None:
        with client.lock("lost") as lock:
            client.transact(End(client.transact(Get("lost")).steps[0].keys[0].lease))
            with pytest.raises(LockLost):
                lock.transact(Put("guarded", b""))
            assert not lock.is_held

    with pytest.raises(LockLost):
        lose()
    assert client.get("guarded").value is None
    with client.lock("free"), pytest.raises(TimeoutError), client.lock("free", timeout=0.01):
        pass


def test_a_lock_whose_grant_arrives_after_its_ttl_is_acquired_again(
    client: SyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    times = chain([0.0], repeat(11.0))  # the machine slept until the response came
    monkeypatch.setattr("huffleraft.client.locking.locks._now", lambda: next(times))
    with client.lock("late", ttl=10) as lock:
        assert lock.is_held
        assert client.get("late").version == 1


def test_a_lock_whose_grant_arrives_too_late_is_not_retried_beyond_the_timeout(
    client: SyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    times = chain([0.0, 0.0], repeat(11.0))
    monkeypatch.setattr("huffleraft.client.locking.locks._now", lambda: next(times))
    with pytest.raises(TimeoutError), client.lock("late", ttl=10, timeout=5):
        pass
    assert client.get("late").value is None


@pytest.mark.long
@pytest.mark.anyio
async def test_a_dead_holders_lock_is_freed_and_a_task_that_loses_its_lock_gets_an_error() -> None:
    async with (
        RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
        Client(store.address) as client,
    ):
        seen: list[Change] = []
        await client.transact(Put("dead", b"", ttl=1))  # a dead holder, which never renews
        with anyio.fail_after(TIMEOUT):
            watched = store.watch("dead", after=0)
            async with client.lock("dead") as lock, aclosing(watched):
                async for change in watched:
                    seen.append(change)
                    if change.index == lock.number:
                        break
            with pytest.raises(LockLost):
                await lose(client)
        assert [one.keys[0].value for one in seen] == [b"", None, b""]


async def lose(client: Client) -> None:
    async with client.lock("ended", ttl=1):
        (held,) = (await client.transact(Get("ended"))).steps[0].keys
        await client.transact(End(held.lease))
        await anyio.sleep_forever()


@pytest.mark.long
@pytest.mark.anyio
async def test_leases_and_watches_outlive_their_leader(tmp_path: Path) -> None:
    async with stores(tmp_path, settings=FAST) as cluster:
        leader = await cluster.leader()
        follower = (await cluster.followers())[0]
        done = await follower.transact(Put("kept", b"", ttl=60))
        lease = done.steps[0].lease
        changes: list[Change] = []

        async def watch() -> None:
            async with aclosing(follower.watch(after=0)) as watched:
                async for change in watched:
                    changes.append(change)
                    if change.keys[0].value is None:
                        return

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(watch)
            await cluster.close(leader.node_id)
            with anyio.fail_after(TIMEOUT):
                assert (await follower.local_api.forwarding.renew_lease(lease, timeout=9)).result
                await follower.transact(End(lease))
        assert [change.index for change in changes] == sorted({change.index for change in changes})
        assert not await follower.get("kept")
