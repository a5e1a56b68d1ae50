"""A leader whose connection closes is replaced quickly, but never while it may hold a lease."""

from dataclasses import replace

import pytest

from huffleraft.core import PreVoteRequest
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.core.building import append
from tests.huffleraft.node.runtime.harness import (
    TIMEOUT,
    FakeDisk,
    ManualClock,
    ManualDisk,
    RecordingNetwork,
    build_node,
    configuration_of,
)
from tests.huffleraft.node.runtime.peers import FAST_LINKS, Peer, a_message, deliver, running_peers

pytestmark = pytest.mark.anyio

HEARTBEAT = append("1:1", term=1, source="n1")


class WithLeases(RecordingNetwork):
    def may_keep_leases(self, peer: str) -> bool:
        return peer == "n1"


class WithoutLeases(RecordingNetwork):
    def may_keep_leases(self, peer: str) -> bool:
        return False


def sticky_and_campaign_ms(
    name: str, wire: RecordingNetwork, lost: str, heard_at: int = 0
) -> tuple[int, int]:
    """Return the milliseconds from a lost link until stickiness expires, and until a campaign."""
    recovered, clock = FakeDisk(configuration_of("n1", "n2", "n3")).recovered(name), ManualClock()
    node = build_node(recovered, ManualDisk(), wire, clock=clock, settings=NodeSettings())
    node._loop._driver._uniform = max
    node.receive("n1", HEARTBEAT)
    node._loop.run_once()
    node.link_lost(lost)
    sticky = now = 0
    while not any(isinstance(message, PreVoteRequest) for _, message in wire.sent):
        if now == heard_at:  # at 0 it arrives with the loss, like a leader's last message
            node.receive("n1", HEARTBEAT)
        node._loop.run_once()
        sticky += node.server.is_sticky
        now += 1
        clock.time += 0.001
    return round(sticky, -1), round(now, -1)


@pytest.mark.long
@pytest.mark.parametrize("name,delay", [("n2", 30), ("n3", 130)])
@pytest.mark.parametrize(
    "network,sticky", [(RecordingNetwork, 600), (WithLeases, 600), (WithoutLeases, 200)]
)
async def test_the_voters_campaign_one_after_another_when_stickiness_expires(
    name, delay, network, sticky
) -> None:
    assert sticky_and_campaign_ms(name, network(), "n1") == (sticky, sticky + delay)


async def test_a_leader_that_is_heard_again_gets_the_full_timeouts() -> None:
    assert sticky_and_campaign_ms("n2", WithoutLeases(), "n1", heard_at=150) == (750, 1350)


async def test_the_loss_of_another_follower_changes_nothing() -> None:
    assert sticky_and_campaign_ms("n2", WithoutLeases(), "n3") == (600, 1200)


async def test_the_latest_process_of_a_peer_decides_whether_it_may_keep_leases() -> None:
    follower, before = Peer("n2"), Peer("n1")
    after = Peer("n1", boot=2, settings=replace(FAST_LINKS, lease_reads=True))
    async with running_peers(follower, before, after):
        follower.network.connect({"n1": before.address})
        assert follower.network.may_keep_leases("n1")
        for leader in (before, after):
            leader.network.connect({"n2": follower.address})
            await deliver(leader, follower, a_message("n1", leader.boot))
            assert follower.network.may_keep_leases("n1") == (leader is after)
            await leader.stop_dialling()


async def test_a_restarted_peer_is_dialled_without_a_delay() -> None:
    slow = replace(FAST_LINKS, redial_min=4 * TIMEOUT, redial_max=4 * TIMEOUT)
    leader, before, after = Peer("n1", settings=slow), Peer("n2"), Peer("n2", boot=2)
    async with running_peers(leader, before, after):
        leader.network.connect({"n2": before.address})
        await deliver(leader, before, a_message("n1", 1))
        before.network._incoming["n1"].close()
        while leader.network.reaches("n2"):
            await leader.inbox.change()
        leader.network._links["n2"].address = after.address  # as if it had the same port
        await before.stop_dialling()
        after.network.connect({"n1": leader.address})
        await deliver(leader, after, a_message("n1", 2))
