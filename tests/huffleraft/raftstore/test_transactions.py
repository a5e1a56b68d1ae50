"""Transactions and leases on a running node, at their real limits."""

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft import MemoryDisk, RaftStore, SessionStamp
from huffleraft.client import Add, Compare, End, Get, Grant, Put, Transaction
from huffleraft.errors import BadRequest, TransactionRefused
from huffleraft.node.kv.limits import KEY_BYTES_MAX, LEASE_KEYS_AT_ONCE, VALUE_BYTES_MAX
from huffleraft.node.kv.transactions import Acquire
from tests.huffleraft.raftstore.stores import TIMEOUT

pytestmark = pytest.mark.anyio


@pytest.fixture
async def store():
    async with RaftStore.open(MemoryDisk()) as opened:
        yield opened


async def test_a_number_condition_compares_numbers_and_a_value_condition_compares_bytes(store):
    await store.transact(Add("stock", 10))
    assert not await store.transact(when=[Compare("stock", is_=">", to=b"2")])
    enough = Compare("stock", of="number", is_=">=", to=3)
    sales = [bool(await store.transact(Add("stock", -3), when=[enough])) for _ in range(4)]
    assert sales == [True, True, True, False]
    assert await store.transact(when=[Compare("missing", of="number", is_=">", to=-1)])
    await store.set("stock", b"many")
    with pytest.raises(TransactionRefused, match="'stock' does not hold a decimal number"):
        await store.transact(when=[enough])
    with pytest.raises(BadRequest, match='use of="number"'):
        await store.transact(when=[Compare("stock", is_=">", to=2)])


async def test_the_largest_values_can_be_compared_and_set(store):
    key, old, new = "k" * KEY_BYTES_MAX, b"a" * VALUE_BYTES_MAX, b"b" * VALUE_BYTES_MAX
    await store.set(key, old)
    assert await store.cas(key, old, new)
    assert await store.transact(Put(key, old), when=[Compare(key, to=new)])


async def test_a_sequence_number_of_another_kind_of_request_is_refused(store):
    session = await store.register_session()
    first, second = SessionStamp(session, 1), SessionStamp(session, 2)
    await store.set("a", b"", session=first)
    with pytest.raises(BadRequest, match="another kind of request"):
        await store.local_api.transact(Transaction(), session=first)
    await store.local_api.transact(Transaction(), session=second)
    with pytest.raises(BadRequest, match="another kind of request"):
        await store.delete("a", session=second)


@pytest.mark.long
async def test_a_revoke_returns_only_when_all_its_keys_are_deleted(store):
    await store.transact(Grant(600, 7))
    for start in range(0, 2 * LEASE_KEYS_AT_ONCE + 1, 100):
        await store.transact(*(Put(f"k/{start + one}", b"", lease=7) for one in range(100)))
    await store.transact(Transaction(then=(End(7),)), timeout=TIMEOUT)
    assert (await store.transact(Get(prefix="k/", limit=1))).steps[0].count == 0
    assert await store.transact(Grant(600, 7))


async def let_tasks_run():
    """Unlike `wait_all_tasks_blocked`, this cannot be kept waiting by a node's periodic timers."""
    for _ in range(100):
        await checkpoint()


async def test_a_handover_wakes_the_first_waiter_and_no_other(store):
    api, woken = store.local_api, []
    for lease in (1, 2, 3, 4):
        queued = await store.transact(Grant(600, lease), Acquire("lock", b"", lease))

    async def wait(lease):
        assert await api.wait_for_lock("lock", lease, queued.index, TIMEOUT)
        woken.append(lease)

    async with anyio.create_task_group() as tasks:
        for lease in (4, 3, 2):
            tasks.start_soon(wait, lease)
        await let_tasks_run()
        await store.delete("lock")
        await let_tasks_run()
        assert woken == [2]
        assert not (await store.transact(Acquire("lock", b"", 3))).steps[0].succeeded
        await store.transact(End(2))  # it gives up, so the next waiter is woken
        await let_tasks_run()
        assert woken == [2, 3]
        assert (await store.transact(Acquire("lock", b"", 3))).steps[0].succeeded
        await store.transact(Put("lock", b"a new value", 3))
        await let_tasks_run()
        assert woken == [2, 3]
        await store.transact(End(3))
