"""`RaftMachine.leadership`, in virtual time."""

from contextlib import suppress
from dataclasses import replace

import anyio
import pytest

from huffleraft import MemoryHub, SessionStamp
from huffleraft.core import AppendEntriesRequest
from huffleraft.errors import Halted, LeadershipLost, Stopping, StorageFailed
from huffleraft.node.runtime.clock import BoottimeClock
from huffleraft.node.runtime.requests.queue import RequestQueue
from huffleraft.node.service.tenure import Tenure
from tests.huffleraft.raftstore.notebooks import SETTINGS, Notebook, running
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio


async def hold_forever(node, fault):
    async with node.leadership():
        await fault()
        await anyio.sleep_forever()


@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.parametrize("heartbeat", [0.25, 0.5, 0.9])
async def test_only_the_leader_enters_and_it_stays_while_the_cluster_is_healthy(size, heartbeat):
    settings = replace(SETTINGS, heartbeat=heartbeat)
    async with running(size=size, settings=settings) as (_, leader, followers):
        async with leader.leadership(timeout=2) as lead:
            for node in followers:
                with pytest.raises(TimeoutError, match="did not lead within 1 s"):
                    await node.leadership(timeout=1).__aenter__()
            await anyio.sleep(5)
            stamp = SessionStamp(await leader.register_session(), 1)
            await lead.call_once(stamp, Notebook.put, "a", value=1)
            await lead.call_once(stamp, Notebook.put, "a", value=2)
            assert await lead.call(Notebook.get, "a") == 1
            assert (lead.is_held, lead.term) == (True, leader.server.current_term)
        assert not lead.is_held
        with pytest.raises(LeadershipLost):
            await lead.call(Notebook.put, "a", 3)


@pytest.mark.parametrize("fault", ["isolate", "deafen", "transfer", "stop", "crash"])
async def test_a_body_ends_before_its_successor_begins(fault):
    events, second = [], anyio.Event()

    async def serve(node):
        with suppress(LeadershipLost, Stopping):
            async with node.leadership() as lead:
                events.append(("begins", await node.read("get", "a", consistency="stale")))
                if node is not leader:
                    second.set()
                try:
                    await lead.call(Notebook.put, "a", 1)
                    await anyio.sleep_forever()
                finally:
                    events.append("ends")

    async with running() as (cluster, leader, followers), anyio.create_task_group() as tasks:
        for node in cluster.nodes:
            tasks.start_soon(serve, node)
        await leader.wait_for(Notebook.get, "a")
        if fault == "isolate":
            cluster.isolate(leader.node_id)
        elif fault in ("stop", "crash"):
            await getattr(cluster, fault)(leader.node_id)
        else:  # the leader never hears of its successor
            await anyio.sleep(1)
            for node in followers:
                cluster.cut(node.node_id, leader.node_id)
            if fault == "transfer":
                tasks.start_soon(leader.transfer_leadership)
        await second.wait()
        assert events == [("begins", 0), "ends", ("begins", 1)]
        tasks.cancel_scope.cancel()


@pytest.mark.parametrize("other", ["healthy", "closed", "silent"])
async def test_a_follower_whose_connection_has_closed_does_not_count_for_the_quorum(other):
    async with running() as (cluster, leader, (first, second)):
        with suppress(LeadershipLost):
            async with leader.leadership():
                if other == "closed":
                    await cluster.crash(second.node_id)
                elif other == "silent":
                    cluster.isolate(second.node_id)
                await anyio.sleep(2 * SETTINGS.election_min)
                closed = anyio.current_time()
                await cluster.crash(first.node_id)
                await anyio.sleep(2 * SETTINGS.election_min)

        lasted = anyio.current_time() - closed
        assert lasted > SETTINGS.election_min if other == "healthy" else lasted < SETTINGS.heartbeat


async def test_a_leader_that_removes_itself_leaves_before_the_last_voter_leads():
    async with running(size=2) as (cluster, leader, (last,)), anyio.create_task_group() as tasks:
        tenure = await Tenure.begin(leader._node, SETTINGS)

        def hide_the_successor():
            if not leader.server.configuration.has_vote(leader.node_id):
                cluster.cut(last.node_id, leader.node_id)

        leader._node.on_change.add(hide_the_successor)
        tasks.start_soon(lambda: leader.remove(leader.node_id, force=True))
        async with last.leadership():
            assert not tenure.is_held
        tasks.cancel_scope.cancel()


async def test_an_isolated_leader_leaves_before_any_election_and_does_not_enter_again():
    async with running() as (cluster, leader, _):
        with suppress(LeadershipLost):
            async with leader.leadership():
                began = anyio.current_time()
                cluster.isolate(leader.node_id)
                await anyio.sleep_forever()
        assert 0.5 <= anyio.current_time() - began < 0.8
        assert leader.server.leader == leader.node_id
        with pytest.raises(TimeoutError):
            await leader.leadership(timeout=10).__aenter__()


@pytest.mark.parametrize("is_elected_again", [False, True])
async def test_a_queued_command_does_not_enter_a_later_term(is_elected_again, monkeypatch):
    async def send(lead):
        with pytest.raises(LeadershipLost):
            await lead.call(Notebook.put, "a", 1)

    async with running() as (cluster, leader, _):
        async with anyio.create_task_group() as tasks:
            with monkeypatch.context() as patch, suppress(LeadershipLost):
                patch.setattr(RequestQueue, "commands", lambda *_: None)
                async with leader.leadership() as lead:
                    tasks.start_soon(send, lead)
                    await anyio.sleep(0.1)
                    with anyio.CancelScope(shield=True):
                        await leader.transfer_leadership()
                        if is_elected_again:
                            await (await cluster.leader()).transfer_leadership(leader.node_id)
        await leader.call(Notebook.put, "b", 1)
        assert await leader.call(Notebook.get, "a") == 0


async def test_a_block_waits_for_the_command_that_the_previous_one_left_in_flight(monkeypatch):
    def without_entries(hub, source, to, message, deliver=MemoryHub.deliver):
        if isinstance(message, AppendEntriesRequest):
            message = replace(message, entries=())
        return deliver(hub, source, to, message)

    async with running() as (_, leader, _):
        await leader.call(Notebook.put, "a", 0)  # The first call waits for the initial values.
        with monkeypatch.context() as patch:
            patch.setattr(MemoryHub, "deliver", without_entries)
            async with leader.leadership() as first:
                with anyio.move_on_after(0.01):
                    await first.call(Notebook.put, "a", 1)
            assert await leader.call(Notebook.get, "a") == 0
            with pytest.raises(TimeoutError):
                await leader.leadership(timeout=0.3).__aenter__()
        async with leader.leadership() as second:
            assert (second.term, await second.call(Notebook.get, "a")) == (first.term, 1)


async def test_a_close_and_a_halt_end_the_block_and_the_wait_for_it():
    async def expect(error, node, fault):
        with pytest.raises(error):
            await hold_forever(node, fault)

    async def stop():
        with anyio.CancelScope(shield=True):  # the node must not wait for this body
            await cluster.stop(followers[0].node_id)
            await cluster.stop(leader.node_id)

    async def break_disk():
        cluster.disks["n1"].failure = "broken"
        with suppress(Exception):
            await leader.call(Notebook.put, "a", 1)

    async with running() as (cluster, leader, followers), anyio.create_task_group() as tasks:
        tasks.start_soon(expect, Stopping, followers[0], None)
        await expect(Stopping, leader, stop)
    async with running(size=1) as (cluster, leader, _):
        await expect(Halted, leader, break_disk)
        with pytest.raises(StorageFailed):
            await cluster.stop("n1")


async def test_an_exception_of_the_body_leaves_the_block_unwrapped_and_no_listener_stays():
    async def fail():
        raise KeyError

    async with running() as (_, leader, _):
        with pytest.raises(KeyError):
            await hold_forever(leader, fail)
        await leader.call(Notebook.put, "a", 1)
        assert not leader._node.on_change._listeners


async def test_the_block_outlasts_the_removal_of_all_followers():
    async with running() as (_, leader, followers), leader.leadership() as lead:
        for node in followers:
            await leader.remove(node.node_id)
            await anyio.sleep(2)
        assert lead.is_held


@pytest.mark.parametrize("size", [1, 3])
async def test_a_pause_ends_the_block_at_once_unless_no_other_node_can_lead(size, monkeypatch):
    pause = 0
    monkeypatch.setattr(BoottimeClock, "now", staticmethod(lambda: anyio.current_time() + pause))
    async with running(size=size) as (_, leader, _):
        with suppress(LeadershipLost):
            async with leader.leadership() as lead:
                pause = 0.8
                assert lead.is_held == (size == 1)
