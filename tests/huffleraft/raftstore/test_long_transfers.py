"""Nodes whose quorum needs a member that takes many quorum checks to receive a snapshot."""

from dataclasses import replace

import anyio
import pytest

from huffleraft.node.codec.peer_messages import SnapshotChunk, SnapshotWanted
from huffleraft.node.runtime.peers.message_frames import CHUNK_BYTES, snapshot_chunk
from tests.huffleraft.raftstore.lagging import SMALL, lagging_cluster
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = [pytest.mark.anyio, pytest.mark.long]

SETTINGS = replace(SMALL, heartbeat=0.025, election_min=0.1, election_max=0.15, link_dead=0.45)
CHECK = SETTINGS.election_max


async def keeps_its_term(lagging, checks, intercept):
    """Make the leader need the lagging member. *intercept* gets the time in quorum checks."""
    begun, cluster = anyio.current_time(), lagging.cluster
    leader, (follower,) = cluster.running[lagging.leader], await cluster.followers()
    term = leader.server.current_term
    lagging.hub.intercept = lambda _source, _to, message: intercept(
        message, (anyio.current_time() - begun) / CHECK
    )
    await cluster.open(lagging.down[0])
    await cluster.close(follower.node_id)
    await anyio.sleep(checks * CHECK)
    return (leader.server.leader, leader.server.current_term) == (lagging.leader, term)


async def test_a_transfer_that_resumes_after_a_failure_keeps_the_leader():
    def slow_with_an_outage(message, time):
        is_early = isinstance(message, SnapshotChunk) and 2 * message.offset > time * CHUNK_BYTES
        is_lost = isinstance(message, SnapshotWanted) and 20 < time < 25
        return None if is_early or is_lost else message

    async with lagging_cluster(settings=SETTINGS) as lagging:
        assert await keeps_its_term(lagging, 50, slow_with_an_outage)
        assert set(lagging.ends) == {False, True}


async def test_a_transfer_that_stops_advancing_makes_the_leader_step_down():
    def only_the_first_chunk(message, _time):
        return None if isinstance(message, SnapshotChunk) and message.offset else message

    async with lagging_cluster(settings=SETTINGS) as lagging:
        assert not await keeps_its_term(lagging, 20, only_the_first_chunk)


async def test_a_snapshot_that_always_arrives_damaged_does_not_count_as_advancing():
    def damage(message, _time):
        if isinstance(message, SnapshotChunk):
            return snapshot_chunk(message.number, message.offset, bytes(len(message.data)))
        return message

    async with lagging_cluster(settings=SETTINGS) as lagging:
        assert not await keeps_its_term(lagging, 20, damage)
