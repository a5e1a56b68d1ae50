"""Nodes join, move and leave a cluster, over loopback."""

from __future__ import annotations

import socket
from dataclasses import replace

import pytest

from huffleraft.core import Leader, Server
from huffleraft.core.configuration import NOBODY
from huffleraft.errors import (
    ConfigurationInvalid,
    MemberRefused,
    MemberRemoved,
    MemberUnreachable,
    NoSuchMember,
    OutcomeUnknown,
    QuorumAtRisk,
    SeedsSilent,
)
from huffleraft.node.runtime.requests.change_requests import (
    ChangeRequest,
    Promote,
    encode_standings,
)
from huffleraft.node.runtime.requests.pending import Answer
from huffleraft.node.service.members import decode_change
from huffleraft.node.service.values import Member
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.wire import Join, MemberChange
from huffleraft.system.binding import bound_address
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, growing_cluster
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio

SHORT_JOIN = FAST.__class__(
    heartbeat=0.05, election_min=0.3, election_max=0.6, redial_max=0.1, join_patience=0.5
)


def is_silent(server: Server, peer: str) -> bool:
    """Whether the leader *server* has noticed that *peer* does not respond."""
    progress = dict(server.role.progress)[peer] if isinstance(server.role, Leader) else None
    return progress is not None and not (progress.recently_active or progress.active_before)


async def test_join_adds_a_node_and_returns_once_it_is_a_voter() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        await one.set("k", b"before it existed")
        two = await cluster.open("n2", join=cluster.addresses["n1"])

        joined = await one.join(cluster.addresses["n2"])

        assert joined.done
        assert joined.member == Member("n2", cluster.addresses["n2"], "voter")
        assert [member.standing for member in (await one.members()).members] == ["voter", "voter"]
        await two.joined()
        found = await two.get("k")
        assert found
        assert found.value == b"before it existed"


@pytest.mark.long
async def test_a_new_node_joins_through_a_follower() -> None:
    async with growing_cluster(size=2) as cluster:
        seed = await cluster.follower()
        three = await cluster.open("n3", join=cluster.addresses[seed.node_id])

        await three.joined()

        assert three.server.configuration.voters == ("n1", "n2", "n3")
        assert three.cluster_id == seed.cluster_id


async def test_a_repeated_join_returns_the_same_result_and_changes_nothing() -> None:
    async with growing_cluster(size=2) as cluster:
        one, two = cluster.running["n1"], cluster.running["n2"]
        first = await one.join(cluster.addresses["n2"])
        index = (await one.members()).index

        assert await two.join(cluster.addresses["n2"]) == first
        assert (await one.members()).index == index


async def test_a_learner_gets_the_log_and_never_votes() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        learner = await cluster.open("n2", join=cluster.addresses["n1"], learner=True)

        await learner.joined()
        joined = await one.join(cluster.addresses["n2"], learner=True)

        assert joined.done
        assert joined.member.standing == "learner"
        assert learner.server.configuration.voters == ("n1",)
        index = (await one.set("k", b"1")).index
        await cluster.until(lambda: learner.server.last_applied >= index)
        await cluster.close("n2")
        await one.set("k", b"nobody waits for it")


@pytest.mark.long
async def test_a_learner_that_joins_again_or_moves_remains_a_learner_until_promoted() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        two = await cluster.open("n2", join=cluster.addresses["n1"], learner=True)
        for _ in range(2):
            await two.joined()
            joined = await one.join(cluster.addresses["n2"])
            assert (joined.done, joined.member.standing) == (True, "learner")

            await cluster.close("n2")
            two = await cluster.open("n2", moved=True)
            await two.joined()
            assert dict(one.server.configuration.addresses)["n2"] == cluster.addresses["n2"]
            assert one.server.configuration.learners == ("n2",)

        await one.change_members(promote=["n2"])
        assert (await two.join(cluster.addresses["n2"])).member.standing == "voter"


async def test_a_learner_that_is_promoted_votes() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        two = await cluster.open("n2", join=cluster.addresses["n1"], learner=True)
        await two.joined()

        changed = await two.change_members(promote=["n2"])

        assert changed.done
        assert changed.members == (Member("n2", cluster.addresses["n2"], "voter"),)
        assert one.server.configuration.voters == ("n1", "n2")
        assert (await one.change_members(promote=["n1", "n2"])).done
        with pytest.raises(NoSuchMember, match="n9 is not a member"):
            await one.change_members(promote=["n9"])


@pytest.mark.long
async def test_a_learner_that_does_not_respond_is_not_promoted() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        two = await cluster.open("n2", join=cluster.addresses["n1"], learner=True)
        await two.joined()
        await cluster.close("n2")

        with pytest.raises(MemberUnreachable, match=cluster.addresses["n2"]):
            await one.change_members(promote=["n2"], timeout=0.3)
        assert one.server.configuration.voters == ("n1",)


@pytest.mark.long
async def test_every_voter_is_replaced_in_one_change_and_none_is_missing_meanwhile() -> None:
    async with growing_cluster(size=3) as cluster:
        old, new = ("n1", "n2", "n3"), ("n4", "n5", "n6")
        seed = cluster.addresses["n1"]
        for node in new:
            await cluster.open(node, join=seed, learner=True)
        await (await cluster.leader()).set("k", b"kept")
        start, seen = (await cluster.leader()).server.membership.index, set()
        cluster.watch = lambda server: seen.add(server.membership)

        stays = cluster.running["n4"]
        changed = await stays.change_members(
            add=[cluster.addresses[node] for node in new], remove=old
        )

        assert changed.done
        assert [member.standing for member in changed.members] == ["voter"] * 3
        for node in old:
            assert isinstance(await cluster.ended(node), MemberRemoved)
        leader = await cluster.leader()
        assert leader.server.configuration.voters == new
        # A learner that is catching up also passes through earlier configurations.
        assert {one.configuration.voters for one in seen if one.index >= start} == {old, new}
        found = await leader.get("k")
        assert found
        assert found.value == b"kept"


async def test_a_node_that_was_stopped_while_joining_resumes_after_a_restart() -> None:
    async with growing_cluster() as cluster:
        await cluster.open("n2", join=cluster.addresses["n1"])
        await cluster.close("n2")

        two = await cluster.open("n2", join=cluster.addresses["n1"])
        await two.joined()

        assert two.server.configuration.voters == ("n1", "n2")


@pytest.mark.long
async def test_a_removed_follower_stops_and_does_not_start_again() -> None:
    async with growing_cluster(size=3) as cluster:
        leader, follower = await cluster.leader(), await cluster.follower()
        node_id = follower.node_id

        await leader.remove(node_id)

        assert isinstance(await cluster.ended(node_id), MemberRemoved)
        with pytest.raises(MemberRemoved, match=f"{node_id} was removed from its cluster"):
            await cluster.open(node_id)
        await leader.remove(node_id)  # a repeat
        assert node_id not in leader.server.configuration.members


@pytest.mark.long
async def test_a_leader_can_be_removed_and_another_takes_over() -> None:
    async with growing_cluster(size=3) as cluster:
        leader, other = await cluster.leader(), await cluster.follower()

        await other.remove(leader.node_id)

        assert isinstance(await cluster.ended(leader.node_id), MemberRemoved)
        await (await cluster.leader()).set("k", b"1")
        assert len(other.server.configuration.voters) == 2


@pytest.mark.long
async def test_a_node_that_was_removed_while_it_was_down_learns_of_it_when_it_restarts() -> None:
    async with growing_cluster(size=3) as cluster:
        leader, follower = await cluster.leader(), await cluster.follower()
        node_id = follower.node_id
        await cluster.close(node_id)
        await leader.remove(node_id)

        await cluster.open(node_id)

        assert isinstance(await cluster.ended(node_id), MemberRemoved)


async def test_a_removed_id_cannot_be_used_again() -> None:
    async with growing_cluster(size=2) as cluster:
        leader, follower = await cluster.leader(), await cluster.follower()
        node_id = follower.node_id
        await leader.remove(node_id)
        await cluster.ended(node_id)
        cluster.disks[node_id] = MemoryDisk()

        await cluster.open(node_id, join=cluster.addresses[leader.node_id])

        error = await cluster.ended(node_id)
        assert isinstance(error, MemberRefused | MemberRemoved)
        assert "cannot be used again" in str(error)


async def test_a_voter_that_lost_its_disk_is_refused() -> None:
    async with growing_cluster(size=3) as cluster:
        leader, follower = await cluster.leader(), await cluster.follower()
        node_id = follower.node_id
        await cluster.close(node_id)
        cluster.disks[node_id] = MemoryDisk()

        with pytest.raises(MemberRefused, match=f"{node_id} is already a member"):
            await cluster.open(node_id, join=cluster.addresses[leader.node_id])


@pytest.mark.long
async def test_a_member_that_moved_announces_its_new_address() -> None:
    async with growing_cluster(size=3) as cluster:
        follower = await cluster.follower()
        node_id, before = follower.node_id, cluster.addresses[follower.node_id]
        await cluster.close(node_id)

        moved = await cluster.open(node_id, moved=True)
        await moved.joined()

        leader = await cluster.leader()
        where = leader.server.configuration.address_of(node_id)
        assert where == cluster.addresses[node_id] != before
        assert len(leader.server.configuration.voters) == 3


async def test_a_single_node_that_moved_updates_its_own_address() -> None:
    async with growing_cluster() as cluster:
        await cluster.close("n1")
        one = await cluster.open("n1", moved=True)
        await one.joined()
        assert (await one.members()).members == (Member("n1", cluster.addresses["n1"], "voter"),)


@pytest.mark.long
async def test_a_change_that_would_lose_the_quorum_is_refused_unless_forced() -> None:
    async with growing_cluster(size=3) as cluster:
        leader = await cluster.leader()
        down, other = (node for node in cluster.addresses if node != leader.node_id)
        await cluster.close(down)
        await cluster.until(lambda: is_silent(leader.server, down))

        with pytest.raises(QuorumAtRisk, match=f"after this change to {other},"):
            await leader.remove(other)
        await leader.remove(down)
        assert sorted(leader.server.configuration.voters) == sorted((leader.node_id, other))


@pytest.mark.long
async def test_impossible_changes_are_refused_with_a_reason() -> None:
    async with growing_cluster(SHORT_JOIN) as cluster:
        one = cluster.running["n1"]
        with pytest.raises(MemberRefused, match="n1 is the only voter"):
            await one.remove("n1")
        with pytest.raises(NoSuchMember, match="n9 is not a member"):
            await one.remove("n9")
        (nowhere,) = free_addresses(1)
        with pytest.raises(MemberUnreachable, match=nowhere):
            await one.join(nowhere, timeout=0.3)
        with pytest.raises(SeedsSilent, match=nowhere):
            await cluster.open("n2", join=nowhere)
        with pytest.raises(ConfigurationInvalid, match="a learner must join"):
            await cluster.open("n3", learner=True)


async def test_a_join_of_a_silent_node_stops_waiting_at_its_timeout() -> None:
    slow_dial = replace(SHORT_JOIN, dial_timeout=10 * TIMEOUT)
    async with growing_cluster(slow_dial) as cluster:
        api = cluster.running["n1"].local_api.changing(forward=False)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            address = bound_address(silent)
            with pytest.raises(MemberUnreachable, match=address):
                await api.change_members(MemberChange(add=(Join(address),)), timeout=0.2)


def test_a_change_has_an_unknown_outcome_if_its_member_was_removed_concurrently() -> None:
    request = ChangeRequest(promote=(Promote("n4", empty=False),), remove=("n1",))
    payload = encode_standings({"n4": "voter"})
    assert decode_change(request, Answer(payload, 9, 2), NOBODY).retry_after_ms is None
    with pytest.raises(OutcomeUnknown, match="n4 was just removed") as unknown:
        decode_change(request, Answer(encode_standings({}), 9, 2), NOBODY)
    assert not unknown.value.definite  # n1 has been removed


async def test_a_node_of_another_cluster_cannot_join() -> None:
    async with growing_cluster() as cluster, growing_cluster() as others:
        with pytest.raises(MemberRefused, match="belongs to cluster"):
            await cluster.running["n1"].join(others.addresses["n1"])
