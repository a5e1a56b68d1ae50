"""A leader hands over before it stops or is removed. The search `changes` adds load to this."""

import anyio
import pytest

from huffleraft import MemoryHub
from huffleraft.core import AppendEntriesRequest, TimeoutNow
from huffleraft.errors import (
    MemberRemoved,
    NoLeader,
    NoSuchMember,
    OutcomeUnknown,
    QuorumAtRisk,
    Stopping,
)
from huffleraft.node.codec.peer_messages import Forward, Forwarded
from huffleraft.node.wire import MemberChange
from tests.huffleraft.raftstore.stores import FAST, has_everything, stores
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio


class Hub(MemoryHub):
    """Holds back the messages for which `holds(to, message)` is true."""

    def __init__(self):
        super().__init__()
        self.holds, self.held = lambda *_: False, []

    def deliver(self, source, to, message):
        if self.holds(to, message):
            self.held.append((source, to, message))
            return True
        return super().deliver(source, to, message)

    async def release_after(self, seconds):
        await anyio.sleep(seconds)
        self.holds = lambda *_: False
        for one in self.held:
            self.deliver(*one)


async def settled(cluster):
    """Return the leader and then the followers, once all have the same log."""
    await (await cluster.leader()).set("k", b"")
    await anyio.sleep(FAST.heartbeat)
    return [await cluster.leader(), *await cluster.followers()]


@pytest.mark.long
@pytest.mark.parametrize("asked", [0, 1])
@pytest.mark.parametrize("force, elections", [(False, 1), (True, 0)])
async def test_a_successor_commits_the_leaders_removal_unless_it_is_forced(asked, force, elections):
    async with stores(None, nodes_may_fail=True) as cluster:
        nodes = await settled(cluster)
        leader, term = nodes[0].node_id, nodes[0].server.current_term
        as_over_http = nodes[asked].local_api.changing(forward=asked > 0)

        removed = await as_over_http.change_members(MemberChange(remove=(leader,), force=force))

        assert removed.term == term + elections
        assert isinstance(await cluster.ended(leader), MemberRemoved)


async def test_the_successor_is_a_running_voter_that_stays():
    async with stores(None, 5, nodes_may_fail=True) as cluster:
        leader, leaving, stopped, other, _ = await settled(cluster)
        term = leader.server.current_term
        await cluster.close(stopped.node_id)

        await other.change_members(remove=[leader.node_id, leaving.node_id])

        assert (other.server.leader, other.server.current_term) == (other.node_id, term + 1)


async def test_a_leader_that_is_cut_off_does_not_claim_that_a_member_is_unknown():
    async with stores(None, hub=(hub := Hub())) as cluster:
        leader, *_ = await settled(cluster)
        hub.holds = lambda to, _: to == leader.node_id  # the others may have added n9 meanwhile

        with pytest.raises(NoLeader):
            await leader.local_api.changing(forward=False).change_members(
                MemberChange(remove=("n9",))
            )


async def test_a_leader_that_is_cut_off_does_not_claim_that_a_node_is_still_a_voter():
    async with stores(None, hub=(hub := Hub())) as cluster:
        leader, voter, _ = await settled(cluster)
        api = leader.local_api.changing(forward=False)
        change = MemberChange(promote=(voter.node_id,))
        assert (await api.change_members(change)).result.retry_after_ms is None
        hub.holds = lambda to, _: to == leader.node_id  # the others may have removed it meanwhile

        with pytest.raises(NoLeader):
            await api.change_members(change)


@pytest.mark.parametrize("error", [NoSuchMember, QuorumAtRisk])
async def test_a_removal_that_is_refused_leaves_the_leader_in_place(error):
    async with stores(None, hub=(hub := Hub())) as cluster:
        leader, _, silent = await settled(cluster)
        hub.holds = lambda to, _: to == silent.node_id  # only the core can notice this
        await anyio.sleep(3 * FAST.election_max)
        unknown = ["n9"] if error is NoSuchMember else []

        with pytest.raises(error):
            await leader.change_members(remove=[leader.node_id, *unknown])

        await leader.local_api.set("k", b"")


async def test_a_leader_commits_its_own_removal_if_no_voter_takes_over():
    async with stores(None, hub=(hub := Hub()), nodes_may_fail=True) as cluster:
        leader, *followers = await settled(cluster)
        hub.holds = lambda _, message: isinstance(message, TimeoutNow)

        await leader.remove(leader.node_id)

        assert sorted(to for _, to, _ in hub.held) == [one.node_id for one in followers]


async def test_a_leader_stays_if_its_removal_needs_the_voter_that_has_failed_to_take_over():
    async with stores(None, hub=(hub := Hub()), nodes_may_fail=True) as cluster:
        leader, hung, healthy = await settled(cluster)
        hub.holds = lambda to, _: to == hung.node_id

        with pytest.raises(QuorumAtRisk):
            await leader.remove(leader.node_id)

        assert await healthy.add("count") == 1
        hub.holds = lambda *_: False
        await cluster.until(lambda: has_everything(leader, hung.node_id))
        assert (await leader.transfer_leadership(hung.node_id)).node_id == hung.node_id


@pytest.mark.parametrize("change", ["remove", "close"])
async def test_a_healthy_voter_takes_over_if_the_first_choice_hangs(change):
    async with stores(None, 5, hub=(hub := Hub()), nodes_may_fail=True) as cluster:
        leader, hung, second, *_ = await settled(cluster)
        hub.holds = lambda to, _: to == hung.node_id

        await (leader.remove if change == "remove" else cluster.close)(leader.node_id)

        assert leader.server.vote.voted_for == second.node_id


@pytest.mark.parametrize("later", [Stopping(), QuorumAtRisk("too few respond")])
async def test_no_refusal_hides_an_attempt_whose_outcome_is_unknown(later, monkeypatch):
    errors = [OutcomeUnknown("the connection was lost"), later]

    async def fail(*_, **__):
        raise errors.pop(0)

    async with stores(None) as cluster:
        _, requester, other = await settled(cluster)
        monkeypatch.setattr(requester._node.api, "change_members", fail)

        with pytest.raises(OutcomeUnknown) as caught:
            await requester.remove(other.node_id)

        assert caught.value.__cause__ is later


async def test_another_voter_takes_over_if_the_first_choice_turns_out_to_have_stopped():
    hub = Hub()
    async with stores(None, 4, hub=hub, nodes_may_fail=True) as cluster:
        leader, stopping, other, _ = await settled(cluster)
        hub.holds = lambda to, _: to == stopping.node_id

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(leader.remove, leader.node_id)
            await cluster.until(lambda: leader.server.role.transfer)
            await cluster.close(stopping.node_id)

        assert leader.server.vote.voted_for == other.node_id


async def test_a_node_that_removes_itself_needs_no_response_from_the_leader():
    async with stores(None, hub=(hub := Hub()), nodes_may_fail=True) as cluster:
        leader, other, _ = await settled(cluster)
        hub.holds = lambda _, message: (
            isinstance(message, Forwarded)
            and any(
                leader.node_id not in one.server.configuration.voters
                for one in cluster.running.values()
            )
        )

        await leader.remove(leader.node_id)

        assert leader.node_id not in other.server.configuration.members


async def test_a_leader_does_not_hand_over_to_a_node_that_has_just_stopped():
    async with stores(None) as cluster:
        leader, stopped, running = await settled(cluster)
        await cluster.close(stopped.node_id)

        assert (await leader.transfer_leadership()).node_id == running.node_id


async def test_a_leader_that_stops_before_its_first_commit_still_hands_over():
    async with stores(None, hub=(hub := Hub())) as cluster, anyio.create_task_group() as tasks:
        _, new, _ = await settled(cluster)
        hub.holds = lambda _, message: isinstance(message, AppendEntriesRequest)
        tasks.start_soon(hub.release_after, FAST.heartbeat)
        await new.transfer_leadership(new.node_id)

        await cluster.close(new.node_id)

        assert new.server.leader in cluster.running


async def test_a_write_that_reaches_a_stopping_leader_after_its_handover_is_repeated():
    async with stores(None, hub=(hub := Hub())) as cluster, anyio.create_task_group() as tasks:
        leader, _, other = await settled(cluster)
        hub.holds = lambda _, message: isinstance(message, Forward)
        tasks.start_soon(hub.release_after, FAST.heartbeat / 2)
        tasks.start_soon(cluster.close, leader.node_id)

        assert await other.add("count") == 1
        assert hub.held[0][1] == leader.node_id


async def test_a_response_counts_if_its_connection_closes_right_after_it():
    def close_after_response(_, message):
        if isinstance(message, Forwarded):
            other._node.receive(leader.node_id, message)
            other._node.link_lost(leader.node_id)

    async with stores(None, hub=(hub := Hub())) as cluster:
        leader, other, _ = await settled(cluster)
        hub.holds = close_after_response

        assert await other.add("count") == 1
