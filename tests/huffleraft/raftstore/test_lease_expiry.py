"""Expiry keeps up with any number of writers, and does not starve other requests."""

from itertools import count
from unittest.mock import Mock

import anyio
import pytest

from huffleraft import MemoryCluster, MemoryDisk, RaftStore
from huffleraft.errors import Overloaded
from huffleraft.raftstore import Grant
from huffleraft.raftstore.lifecycle import lease_expiry
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio


@pytest.fixture
async def store(monkeypatch):
    """A node whose rounds of expiry take 0.2 s, and have two spare leases."""
    monkeypatch.setattr(lease_expiry, "_AT_ONCE", 1)
    monkeypatch.setattr(lease_expiry, "_SPARE_ENTRIES", 2)
    async with RaftStore.open(MemoryDisk(), listen=None) as store:
        write = store._node.api.write

        async def slowly(*arguments, **options):
            await anyio.sleep(0.2)
            return await write(*arguments, **options)

        store._node.api.write = slowly
        yield store


async def test_writers_cannot_outrun_expiry(store):
    ids = count(1)
    for _ in range(60):
        await store.transact(*(Grant(1, next(ids)) for _ in range(8)))
        await anyio.sleep(0.2)

    assert len(store._opened.machine.leases) <= 8 * 20  # those of the last four seconds


async def test_a_backlog_of_leases_expires_in_rounds(store):
    leases, sizes = store._opened.machine.leases, set()
    await store.transact(*(Grant(1, lease) for lease in range(1, 7)))
    while leases:
        sizes.add(len(leases))
        await anyio.sleep(0.07)

    assert sizes >= {6, 4, 2}


async def test_an_entry_that_is_refused_does_not_hold_up_the_others(store):
    write, busy = store._node.api.write, anyio.Lock()

    async def one_at_a_time(command):
        if busy.locked():
            raise Overloaded(60)
        async with busy:
            return await write(command)

    await store.transact(*(Grant(1, lease) for lease in range(1, 9)))
    store._node.api.write = one_at_a_time
    await anyio.sleep(4)

    assert not store._opened.machine.leases


async def test_a_leader_that_returns_between_two_checks_forgets_which_leases_had_expired():
    async with MemoryCluster.of_stores() as cluster:
        first = await cluster.leader()
        second = next(one for one in cluster.nodes if one is not first)
        await first.transact(Grant(1, 7))
        first._node.api.write = Mock(side_effect=Overloaded(1))  # it cannot end the lease
        while not first._node.api.write.called:  # noqa: ASYNC110
            await anyio.sleep(0.01)
        assert await first.renew(7) is None
        for leader in (second, first):
            await first.transfer_leadership(leader.node_id)
            assert await leader.renew(7) == 1
