"""A leader whose connection ends is replaced soon, but never while a lease of its may last."""

from dataclasses import replace

import msgspec
import pytest

from huffleraft.core import PreVoteRequest
from huffleraft.runtime.peers.handshake import decode_hello
from huffleraft.settings import NodeSettings
from tests.huffleraft.core.building import append
from tests.huffleraft.runtime.parts import (
    PATIENCE,
    HandClock,
    HandDisk,
    KeptDisk,
    Wire,
    founders,
    node_over,
)
from tests.huffleraft.runtime.peers import HASTY, Peer, a_message, deliver, living

pytestmark = pytest.mark.anyio

HEARTBEAT = append("1:1", term=1, source="n1")


class WithLeases(Wire):
    def may_keep_leases(self, peer: str) -> bool:
        return peer == "n1"


class WithoutLeases(Wire):
    def may_keep_leases(self, peer: str) -> bool:
        return False


def loyal_and_silent(name: str, wire: Wire, lost: str, heard_at: int = 0) -> tuple[int, int]:
    """Milliseconds for which a follower of n1 is loyal, and does not stand, after a lost link."""
    recovered, clock = KeptDisk(founders("n1", "n2", "n3")).recovered(name), HandClock()
    node = node_over(recovered, HandDisk(), wire, clock=clock, settings=NodeSettings())
    node._loop._driver._uniform = max
    node.receive("n1", HEARTBEAT)
    node._loop.run_once()
    node.link_lost(lost)
    loyal = now = 0
    while not any(isinstance(message, PreVoteRequest) for _, message in wire.sent):
        if now == heard_at:  # at 0 it shares a turn with the loss, as a leader's last words do
            node.receive("n1", HEARTBEAT)
        node._loop.run_once()
        loyal += node.server.is_sticky
        now += 1
        clock.time += 0.001
    return round(loyal, -1), round(now, -1)


@pytest.mark.long
@pytest.mark.parametrize("name,turn", [("n2", 30), ("n3", 130)])
@pytest.mark.parametrize("network,loyal", [(Wire, 600), (WithLeases, 600), (WithoutLeases, 200)])
async def test_the_voters_stand_in_turn_when_loyalty_ends(name, turn, network, loyal) -> None:
    assert loyal_and_silent(name, network(), "n1") == (loyal, loyal + turn)


async def test_a_leader_that_is_heard_again_has_all_its_time() -> None:
    assert loyal_and_silent("n2", WithoutLeases(), "n1", heard_at=150) == (750, 1350)


async def test_the_loss_of_another_follower_changes_nothing() -> None:
    assert loyal_and_silent("n2", WithoutLeases(), "n3") == (600, 1200)


async def test_the_process_that_was_heard_last_says_whether_it_keeps_leases() -> None:
    follower, before = Peer("n2"), Peer("n1")
    after = Peer("n1", boot=2, settings=replace(HASTY, lease_reads=True))
    async with living(follower, before, after):
        follower.network.connect({"n1": before.address})
        assert follower.network.may_keep_leases("n1")
        for leader in (before, after):
            leader.network.connect({"n2": follower.address})
            await deliver(leader, follower, a_message("n1", leader.boot))
            assert follower.network.may_keep_leases("n1") == (leader is after)
            await leader.call_no_more()


def test_a_node_of_the_first_release_may_keep_leases() -> None:
    assert decode_hello(msgspec.msgpack.encode(["hello", [1], "c1", "n1", 1, "a:1"])).leases


async def test_a_peer_that_has_started_again_is_dialled_without_a_pause() -> None:
    slow = replace(HASTY, redial_min=4 * PATIENCE, redial_max=4 * PATIENCE)
    leader, before, after = Peer("n1", settings=slow), Peer("n2"), Peer("n2", boot=2)
    async with living(leader, before, after):
        leader.network.connect({"n2": before.address})
        await deliver(leader, before, a_message("n1", 1))
        before.network._incoming["n1"].close()
        while leader.network.reaches("n2"):
            await leader.inbox.change()
        leader.network._links["n2"].address = after.address  # as if it had the same port
        await before.call_no_more()
        after.network.connect({"n1": leader.address})
        await deliver(leader, after, a_message("n1", 2))
