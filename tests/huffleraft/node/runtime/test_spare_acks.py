"""A peer that the quorum does not need gets larger batches, and delays no request for long."""

import pytest

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    ClientRequested,
    EntryId,
    PreVoteResponse,
    ReadIndexRequest,
    ReadRequested,
    RequestVoteResponse,
    TimeoutNow,
)
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.runtime.requests.leadership import encode_target
from huffleraft.node.runtime.requests.pending import LocalRequest
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.runtime.harness import (
    FakeDisk,
    ManualClock,
    ManualDisk,
    RecordingNetwork,
    build_node,
    configuration_of,
    set_command,
)

pytestmark = pytest.mark.anyio


class ManualLeader:
    """The leader n1, run one iteration at a time with an instant disk. All logs end at index 2."""

    def __init__(self, *peers: str) -> None:
        self.wire, self.clock = RecordingNetwork(), ManualClock()
        recovered = FakeDisk(configuration_of("n1", *peers)).recovered("n1")
        self.node = build_node(
            recovered, ManualDisk(), self.wire, clock=self.clock, settings=NodeSettings()
        )
        self.wait(NodeSettings().election_max)
        for response, term in ((PreVoteResponse, 1), (RequestVoteResponse, 2)):
            for peer in peers:
                self.deliver(response(peer, term, True))
        self.ack(2, *peers)
        self.wait(0.03)
        self.wire.sent.clear()

    def handle(self, event) -> None:
        self.node._loop.host.handle(event)
        self.wait(0)

    def wait(self, seconds: float) -> None:
        self.clock.time += seconds
        if batch := self.node._loop._driver.next_batch():
            self.node._loop._driver.written(batch)
        assert self.node._loop.run_once() is None

    def deliver(self, message) -> None:
        self.node.receive(message.source, message)
        self.wait(0)

    def write(self) -> None:
        self.handle(ClientRequested(((self.node.server.log.last_index, set_command(b"v")),)))

    def ack(self, match: int, *peers: str, read_round: int = 0) -> None:
        for peer in peers:
            self.deliver(
                AppendEntriesResponse(peer, 2, EntryId(1, 1), True, match, None, read_round)
            )

    def batches(self, peer: str) -> list[list[int]]:
        sent = [
            one
            for to, one in self.wire.sent
            if to == peer and isinstance(one, AppendEntriesRequest)
        ]
        return [[entry.index for entry in one.entries] for one in sent if one.entries]


async def test_the_fastest_majority_gets_every_round_and_the_others_get_combined_batches() -> None:
    leader = ManualLeader("n2", "n3", "n4", "n5")
    leader.write()
    leader.ack(3, "n5", "n3", "n2", "n4")
    for index in (4, 5):
        leader.write()
        leader.wait(0.005)
        leader.ack(index, "n5", "n3")
        assert leader.node.server.commit_index == index
        leader.wait(0.009)  # no write is pending during this time
    assert leader.batches("n2") == leader.batches("n4") == [[3]]
    leader.wait(0.003)
    assert leader.batches("n3") == leader.batches("n5") == [[3], [4], [5]]
    assert leader.batches("n2") == leader.batches("n4") == [[3], [4, 5]]


async def test_if_the_faster_peer_falls_silent_the_other_takes_its_place() -> None:
    leader = ManualLeader("n2", "n3")
    leader.write()
    leader.ack(3, "n2", "n3")
    leader.write()
    until_alarm = leader.node._loop._first_due() - leader.clock.now()
    assert until_alarm < 0.01
    leader.wait(until_alarm / 2)  # an iteration in between does not postpone the alarm
    leader.wait(until_alarm / 2 + 1e-6)
    assert leader.batches("n3") == [[3], [4]]
    for index in (4, 5):
        leader.ack(index, "n3")
        assert leader.node.server.commit_index == index
        leader.write()
    assert leader.batches("n3") == [[3], [4], [5], [6]]


async def test_a_read_at_the_slower_peer_does_not_wait() -> None:
    leader = ManualLeader("n2", "n3")
    leader.write()
    leader.ack(3, "n2", "n3")
    leader.write()
    assert leader.batches("n3") == [[3]]
    leader.deliver(ReadIndexRequest("n3", 2, 1, 1))
    assert leader.batches("n3") == [[3], [4]]


async def test_a_response_to_a_read_round_is_never_deferred() -> None:
    leader = ManualLeader("n2", "n3")
    leader.write()
    leader.ack(3, "n2")
    leader.handle(ReadRequested((99,)))
    assert leader.node.server.role.reads.open is not None
    leader.ack(3, "n3", read_round=1)
    assert leader.node.server.role.reads.open is None


async def test_all_peers_learn_at_once_that_a_lone_write_is_committed() -> None:
    leader = ManualLeader("n2", "n3", "n4", "n5")
    leader.wait(0.07)
    leader.write()
    leader.ack(3, "n2", "n3", "n4", "n5")
    assert len({to for to, one in leader.wire.sent if one.leader_commit == 3}) == 4


async def test_a_transfer_to_the_slower_peer_does_not_wait() -> None:
    leader = ManualLeader("n2", "n3")
    leader.write()
    leader.ack(3, "n2", "n3")
    request = LocalRequest(encode_target("n3"), Kind.TRANSFER, leader.clock.now() + 5)
    leader.node._loop.queue.offer(request)
    leader.wait(0)
    assert ("n3", TimeoutNow("n1", 2)) in leader.wire.sent
