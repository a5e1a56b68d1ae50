"""A follower that needs long to apply its log leaves the lead to one that is current."""

from contextlib import asynccontextmanager

import anyio
import pytest

from huffleraft.errors import TransferRefused
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.runtime.memory_network import MemoryHub
from tests.huffleraft.raftstore.stores import FAST, stores, write_keys
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

ENTRY_SECONDS = 0.1
ENTRIES = 80


@pytest.fixture
def slow_machines(monkeypatch):
    """Return a set. Each state machine in it needs `ENTRY_SECONDS` for an entry."""
    slow, apply, at_once = set(), KvStateMachine.apply, KvStateMachine.apply_at_once

    async def apply_slowly(machine, entries, _bytes_max):
        results = []
        for entry in entries:
            if machine in slow:
                await anyio.sleep(ENTRY_SECONDS)
            results += await apply(machine, [entry])
        return results

    def apply_unless_slow(machine, entries, _bytes_max):
        return None if machine in slow else at_once(machine, entries)

    monkeypatch.setattr(KvStateMachine, "apply", apply_slowly)
    monkeypatch.setattr(KvStateMachine, "apply_at_once", apply_unless_slow)
    return slow


@asynccontextmanager
async def with_backlogs(slow_machines, count, *, size=3):
    """Yield a cluster, its hub, its leader and its followers. The first *count* have a backlog."""
    hub = MemoryHub()
    async with stores(None, size, hub=hub) as cluster:
        leader, followers = await cluster.leader(), await cluster.followers()
        await anyio.sleep(FAST.election_max)  # in virtual time; they distrust their first messages
        slow_machines.update(one._opened.machine for one in followers[:count])
        await write_keys(leader, ENTRIES)
        await anyio.sleep(FAST.election_min)  # the followers measure their speed
        try:
            yield cluster, hub, leader, followers
        finally:
            slow_machines.clear()


async def successor(cluster, hub, leader, ending):
    """End the term of *leader*. Return the next leader, and the seconds until it was elected."""
    began = anyio.current_time()
    if ending == "hangs":
        hub.isolate(leader.node_id)
    elif ending == "dies":
        hub.detach(leader.node_id)
    else:
        cluster._runs[leader.node_id].close.set()
    await cluster.until(lambda: cluster._leader() not in (None, leader))
    return cluster._leader(), anyio.current_time() - began


@pytest.mark.long
@pytest.mark.parametrize("ending", ["stops", "dies", "hangs"])
async def test_the_current_follower_takes_over(slow_machines, ending):
    async with with_backlogs(slow_machines, 3, size=5) as (cluster, hub, leader, followers):
        elected, _ = await successor(cluster, hub, leader, ending)

        assert elected is followers[3]


@pytest.mark.long
@pytest.mark.parametrize(
    "ending, limit", [("stops", FAST.heartbeat), ("dies", FAST.election_min), ("hangs", 1.0)]
)
async def test_if_all_followers_have_a_backlog_one_is_elected_without_delay(
    slow_machines, ending, limit
):
    async with with_backlogs(slow_machines, 2) as (cluster, hub, leader, _):
        _, seconds = await successor(cluster, hub, leader, ending)

        assert seconds < limit


async def test_a_follower_that_has_fallen_silent_does_not_count_as_current(slow_machines):
    async with with_backlogs(slow_machines, 3, size=5) as (cluster, hub, leader, followers):
        hub.isolate(followers[3].node_id)
        await anyio.sleep(FAST.election_max + FAST.heartbeat)

        _, seconds = await successor(cluster, hub, leader, "stops")

        assert seconds < FAST.heartbeat


async def test_a_follower_that_lacks_the_log_does_not_count_as_current(slow_machines):
    async with with_backlogs(slow_machines, 1) as (_, hub, leader, (slow, lagging)):
        hub.cut(leader.node_id, lagging.node_id)
        await anyio.sleep(2 * FAST.election_max + FAST.heartbeat)

        await leader.transfer_leadership(slow.node_id)


async def test_a_transfer_to_it_is_refused_until_it_has_caught_up(slow_machines):
    async with with_backlogs(slow_machines, 1) as (_, _, leader, (slow, _)):
        with pytest.raises(TransferRefused):
            await leader.transfer_leadership(slow.node_id)
        await anyio.sleep(ENTRIES * ENTRY_SECONDS)

        await leader.transfer_leadership(slow.node_id)


async def test_it_stays_ready_and_reports_what_it_has_applied(slow_machines):
    async with with_backlogs(slow_machines, 1) as (_, _, _, (slow, _)):
        status = await slow.status()

        assert status["last_applied"] == slow._opened.machine.last_applied < ENTRIES / 2
        assert status["commit_index"] > ENTRIES
        assert status["ready"]
        assert await slow.ready()


async def test_a_leader_does_not_give_way_because_of_its_backlog(slow_machines):
    async with with_backlogs(slow_machines, 0) as (cluster, _, leader, _):
        term = leader.server.current_term
        slow_machines.add(leader._opened.machine)

        async with anyio.create_task_group() as writers:
            for number in range(40):
                writers.start_soon(leader.set, f"key{number}", b"")

        assert (await cluster.leader(), leader.server.current_term) == (leader, term)
