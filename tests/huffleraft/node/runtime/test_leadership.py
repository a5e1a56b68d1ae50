"""A leader transfers its leadership on request, and before it stops (§3.10)."""

from __future__ import annotations

import logging
from functools import partial

import anyio
import pytest

from huffleraft.core import (
    Leader,
    Reason,
    Received,
    RequestVoteRequest,
    TimeoutNow,
    Timer,
    TimerExpired,
    TransferRequested,
)
from huffleraft.errors import (
    HuffleraftError,
    NoLeader,
    NotLeader,
    Stopping,
    TransferPending,
    TransferRefused,
    TransferUndecided,
)
from huffleraft.node.codec.peer_messages import Forwarded, Kind
from huffleraft.node.runtime.node import Node
from huffleraft.node.runtime.peers.message_frames import decode_peer_message, encode_peer_message
from huffleraft.node.runtime.requests.forwarded_outcomes import decode_outcome, encode_outcome
from huffleraft.node.runtime.requests.leadership import transfer_event, transfer_refused
from huffleraft.node.runtime.requests.pending import Answer, LocalRequest
from tests.huffleraft.core.test_membership import ready
from tests.huffleraft.node.runtime.harness import FAST, STABLE, Cluster, cluster, set_command
from tests.support.virtual_time import anyio_backend  # noqa: F401

pytestmark = pytest.mark.anyio

THREE = ("n1", "n2", "n3")


async def settled(running: Cluster) -> Node:
    """Return the leader of *running*, once all nodes have applied a write."""
    leader = await running.leader()
    written = await leader.api.write(set_command(b"first"))
    for node in running.others(leader):
        while node.server.last_applied < written.index:
            await running.steps[node.server.id].more()
    return leader


async def test_a_leader_transfers_leadership_to_the_given_node() -> None:
    async with cluster(*THREE) as running:
        former = await settled(running)
        to = running.others(former)[1].server.id

        answer = await former.api.transfer_leadership(to)

        assert (answer.payload, answer.term) == (to.encode(), former.server.current_term)
        assert isinstance(running.nodes[to].server.role, Leader)
        assert former.server.leader == to
        await running.nodes[to].api.write(set_command(b"under another"))


async def test_a_transfer_without_a_target_chooses_another_voter() -> None:
    async with cluster(*THREE) as running:
        former = await settled(running)

        answer = await former.api.transfer_leadership()

        assert answer.payload.decode() in {node.server.id for node in running.others(former)}


async def test_a_follower_forwards_a_transfer_request_to_the_leader() -> None:
    async with cluster(*THREE) as running:
        former = await settled(running)
        one, other = running.others(former)

        with pytest.raises(NotLeader, match=f"{former.server.id} at "):
            await one.api.transfer_leadership(other.server.id)
        answer = await one.api.transfer_leadership(other.server.id, forward=True)

        assert answer.payload == other.server.id.encode()
        assert one.server.leader == other.server.id


async def test_a_transfer_to_the_current_leader_changes_nothing() -> None:
    async with cluster(*THREE) as running:
        leader = await settled(running)
        term = leader.server.current_term

        answer = await running.others(leader)[0].api.transfer_leadership(
            leader.server.id, forward=True
        )

        assert (answer.payload, answer.term) == (leader.server.id.encode(), term)
        assert leader.server.current_term == term


async def test_the_target_must_be_a_voter_that_responds() -> None:
    async with cluster(*THREE) as running:
        leader = await settled(running)
        down = running.others(leader)[0].server.id
        with pytest.raises(TransferRefused, match="n9 is not a voter in this cluster"):
            await running.others(leader)[0].api.transfer_leadership("n9", forward=True)

        running.kill(down)
        for _ in range(2):
            while Timer.CHECK_QUORUM not in _expired(running, leader):
                await running.steps[leader.server.id].more()
            running.steps[leader.server.id].taken.clear()

        with pytest.raises(TransferRefused, match=f"{down} is not responding or is too far behind"):
            await leader.api.transfer_leadership(down)


def _expired(running: Cluster, node: Node) -> set[Timer]:
    events = running.steps[node.server.id].events
    return {event.timer for event in events if isinstance(event, TimerExpired)}


async def test_a_cluster_of_one_refuses_a_transfer() -> None:
    async with cluster("n1") as running:
        leader = await settled(running)

        with pytest.raises(TransferRefused, match="n1 is the only voter"):
            await leader.api.transfer_leadership()
        await leader.stop()

    assert not any(
        isinstance(event, TransferRequested) for event in running.steps["n1"].events[:-1]
    )


async def test_requests_during_a_transfer_are_definitely_refused() -> None:
    async with cluster(*THREE) as running:
        former = await settled(running)
        to = running.others(former)[0].server.id
        for node in running.others(former):
            running.hub.cut(former.server.id, node.server.id)  # a pending write delays TimeoutNow

        async def write() -> None:
            await former.api.write(set_command(b"owed"))

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(write)
            await running.steps[former.server.id].until(
                lambda server: isinstance(server.role, Leader) and bool(server.role.proposals)
            )
            tasks.start_soon(partial(former.api.transfer_leadership, to))
            await running.steps[former.server.id].until(
                lambda server: isinstance(server.role, Leader) and server.role.transfer is not None
            )
            with pytest.raises(TransferPending) as pending:
                await former.api.write(set_command(b"refused"))
            assert pending.value.definite
            with pytest.raises(TransferPending):
                await former.api.transfer_leadership()
            tasks.cancel_scope.cancel()


async def test_a_transfer_is_undecided_if_its_target_does_not_take_over() -> None:
    async with cluster(*THREE) as running:
        former = await settled(running)
        to = running.others(former)[0].server.id
        for node in running.others(former):
            running.hub.cut(to, node.server.id)
        running.hub.cut(to, former.server.id)

        with pytest.raises(TransferUndecided, match=f"{to} was asked to lead"):
            await former.api.transfer_leadership(to)


async def test_the_election_of_another_node_does_not_count_as_success() -> None:
    async with cluster(*THREE) as running:
        former = await settled(running)
        named, third = (node.server.id for node in running.others(former))

        async def isolate_target() -> None:
            """Cut the target off, so that it cannot win a vote."""
            await running.steps[former.server.id].until(
                lambda server: isinstance(server.role, Leader) and server.role.transfer is not None
            )
            running.hub.cut(named, third)
            running.hub.cut(former.server.id, named)

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(isolate_target)
            with pytest.raises(TransferUndecided, match=f"{named} was asked to take over, but n."):
                await former.api.transfer_leadership(named)


async def test_the_retry_delay_is_shorter_once_the_node_has_voted() -> None:
    async with cluster("n1", "n2", "n3") as running:
        node = running.nodes["n1"]
        for other in ("n2", "n3"):
            running.kill(other)
        await running.steps["n1"].until(lambda server: server.leader is None)
        with pytest.raises(NoLeader) as late:
            await node.api.write(set_command(b"1"))

        last = node.server.log.last_id
        request = RequestVoteRequest("n2", node.server.current_term + 1, last, True)
        node.receive("n2", request)
        await running.steps["n1"].until(lambda server: server.vote.voted_for == "n2")
        with pytest.raises(NoLeader) as soon:
            await node.api.write(set_command(b"1"))

    assert late.value.retry_after_ms == round(FAST.election_min * 500)
    assert soon.value.retry_after_ms == round(FAST.heartbeat * 500)


async def test_a_stopping_leader_transfers_leadership_before_any_election_timeout() -> None:
    async with cluster(*THREE) as running:
        former = await settled(running)
        term = former.server.current_term

        await former.stop()

        running.hub.detach(former.server.id)
        assert not isinstance(former.server.role, Leader)
        leader = await running.leader(besides=former.server.id)
        assert former.server.leader == leader.server.id
        assert leader.server.current_term == term + 1
        events = running.steps[leader.server.id].events
        assert Received(TimeoutNow(former.server.id, term)) in events
        with pytest.raises(Stopping):
            await former.api.write(set_command(b"late"))


async def test_a_stop_leaves_no_outcome_unknown_however_slow_the_disk_is() -> None:
    async with cluster(*THREE, settings=STABLE) as running:
        former = await settled(running)
        disk, steps = running.disks[former.server.id], running.steps[former.server.id]
        answers: list[Answer] = []

        async def write(value: bytes) -> None:
            answers.append(await former.api.write(set_command(value)))

        disk.held = anyio.Event()
        async with anyio.create_task_group() as tasks:
            for number in range(20):
                tasks.start_soon(write, b"%d" % number)
            await steps.until(
                lambda server: isinstance(server.role, Leader) and len(server.role.proposals) == 20
            )
            tasks.start_soon(former.stop)
            # The followers have every entry, so all are committed. Only this node lags.
            await steps.until(lambda server: server.commit_index == server.log.last_index)
            for _ in range(2):
                steps.taken.clear()
                while Timer.HEARTBEAT not in _expired(running, former):
                    await steps.more()
            assert isinstance(former.server.role, Leader)
            disk.held.set()

        assert len(answers) == 20
        assert not isinstance(former.server.role, Leader)


@pytest.mark.long
async def test_whole_clusters_stop_at_once_without_waiting_for_each_other(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO, "huffleraft.node")
    async with cluster(*THREE) as running:
        leader = await settled(running)
        for node in running.others(leader):
            await node.stop()
            running.hub.detach(node.server.id)

        with anyio.fail_after(FAST.election_min / 2):
            await leader.stop()

    assert not any("successor" in line for line in caplog.messages)


async def test_a_stopping_leader_gives_up_its_transfer_when_the_last_peer_disconnects() -> None:
    async with cluster(*THREE) as running:
        leader = await settled(running)
        others = running.others(leader)
        for node in others:
            running.hub.cut(leader.server.id, node.server.id)  # TimeoutNow is lost

        with anyio.fail_after(FAST.election_min / 2):
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(leader.stop)
                while not any(
                    isinstance(event, TransferRequested)
                    for event in running.steps[leader.server.id].events
                ):
                    await running.steps[leader.server.id].more()
                for node in others:
                    running.hub.detach(node.server.id)


@pytest.mark.parametrize("payload", [b"\xff\xfe", b"n\n9", b"x" * 5000])
def test_bytes_that_are_not_a_valid_id_match_no_voter(payload: bytes) -> None:
    event = transfer_event(1, payload)

    assert event.to not in ready().configuration.members
    assert isinstance(transfer_refused(ready(), payload, Reason.TARGET_INVALID), TransferRefused)


def test_an_empty_payload_means_no_target() -> None:
    assert transfer_event(1, b"") == TransferRequested(1)


@pytest.mark.parametrize(
    "error",
    [
        TransferPending(round(FAST.heartbeat * 500)),
        TransferRefused("n9 is no voter"),
        TransferUndecided("n2 was told to lead"),
    ],
)
def test_a_forwarding_node_returns_the_leaders_transfer_error_unchanged(
    error: HuffleraftError,
) -> None:
    request = LocalRequest(b"n2", Kind.TRANSFER, deadline=1.0)
    answer = decode_peer_message(encode_peer_message(encode_outcome(7, error)))
    assert isinstance(answer, Forwarded)

    decoded = decode_outcome(answer, request, FAST)

    assert isinstance(decoded, type(error))
    assert decoded.args == error.args
