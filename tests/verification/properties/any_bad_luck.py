"""Schedules (generated event sequences) with failing disks and badly timed message loss.

The other Hypothesis state machines let one side of a partition work normally. In this one, a disk
stalls, a candidate enters a term that no other server learns of, two leaders' logs diverge, and
responses are lost. At the end, a leader that receives no messages must step down.
"""

from __future__ import annotations

from hypothesis import strategies as st
from hypothesis.stateful import rule

from huffleraft.core import (
    AppendEntriesResponse,
    ClientRequested,
    NodeId,
    ReadRequested,
    RequestVoteRequest,
    RequestVoteResponse,
    StorageFailed,
    Timer,
)
from huffleraft.core.invariants import require
from tests.verification.properties.any_schedule import NODE, AnyScheduleOfBatches
from tests.verification.properties.any_snapshots import AnySnapshots

_ROUNDS = 12
"""Enough for a command to be sent, stored, acknowledged, announced and applied."""


class AnyBadLuck(AnySnapshots):
    """A cluster with stalled or broken disks, failed elections and lost responses."""

    def settle_but(self, idle: NodeId, side: set[NodeId]) -> None:
        """Let the nodes in *side* exchange messages, while the node *idle* has a stalled disk."""
        for _ in range(_ROUNDS):
            for node in sorted(side.intersection(self.cluster.running) - {idle}):
                self.cluster.flush(node)
            for packet in list(self.cluster.network):
                if {packet.source, packet.to} <= side:
                    self.cluster.deliver(packet)

    def ask(self, node: NodeId) -> None:
        """Send a write and a read to *node*."""
        ref, other = self.cluster.new_ref(), self.cluster.new_ref()
        self.cluster.event(node, ClientRequested(((ref, b"%d" % ref),)))
        self.asked[other] = (node, self.acknowledged())
        self.cluster.event(node, ReadRequested((other,)))

    @rule(pick=NODE, late=st.none() | NODE, start=NODE, length=st.integers(2, 5))
    def wait_for_a_disk(self, pick: int, late: int | None, start: int, length: int) -> None:
        """A leader serves requests while one node's disk is stalled, often the leader's own."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        idle = leader if late is None else self.node(late)
        for _ in range(2):
            self.ask(leader)
            self.settle_but(idle, {leader, *self.side(start, length)})

    @rule(pick=NODE)
    def break_a_disk(self, pick: int) -> None:
        """A node's disk fails, so its pending writes are lost. The node then restarts."""
        node = self.node(pick)
        self.cluster.event(node, StorageFailed("it is full of holes"))
        if self.cluster.halted.pop(node, None):
            self.cluster.restart(node)
        else:  # the node ignored the failure, but the writes are lost
            self.cluster.nodes[node].unfinished.clear()

    @rule(pick=NODE, crash=st.booleans())
    def save(self, pick: int, crash: bool) -> None:
        """A node saves its state machine to disk, and may then crash."""
        node = self.node(pick)
        if self.restored(node):
            self.cluster.save_machine(node)
        if crash:
            self.cluster.crash(node)
            self.cluster.restart(node)

    @rule(pick=NODE, start=NODE, length=st.integers(2, 5), hears=st.booleans())
    def lose_election(self, pick: int, start: int, length: int, hears: bool) -> None:
        """A node enters a new term, but its vote requests or the responses are lost."""
        node = self.node(pick)
        side = {node, *self.side(start, length)}
        for one in sorted(side):
            self.cluster.expire(one, Timer.STICKINESS)
        self.cluster.campaign(node)
        lost = RequestVoteRequest if hears else RequestVoteResponse
        for _ in range(4):  # requests and responses, for PreVote and for the vote
            for one in sorted(side):
                self.cluster.flush(one)
            for packet in list(self.cluster.network):
                if isinstance(packet.message, lost):
                    self.cluster.lose(packet)
                elif {packet.source, packet.to} <= side:
                    self.cluster.deliver(packet)

    @rule(pick=NODE, count=st.integers(1, 9), heard=st.integers(0, 3))
    def lose_responses(self, pick: int, count: int, heard: int) -> None:
        """A leader's commands reach all peers, but only the last few responses arrive."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        self.work(leader, count)
        for packet in [one for one in self.cluster.network if one.source == leader]:
            self.cluster.deliver(packet)
        for node in self.cluster.running:
            self.cluster.flush(node)
        answers = [
            one
            for one in self.cluster.network
            if one.to == leader and isinstance(one.message, AppendEntriesResponse)
        ]
        for packet in answers[: len(answers) - heard]:
            self.cluster.lose(packet)

    @rule(pick=NODE, more=st.integers(1, 5), fewer=st.integers(0, 2), commits=st.booleans())
    def diverge_logs(self, pick: int, more: int, fewer: int, commits: bool) -> None:
        """Make the logs of two leaders diverge, and then let the old leader campaign.

        *more* is the number of commands that the old leader accepts while isolated, and *fewer* the
        number that the new leader accepts.
        """
        leader = self.some_leader(pick)
        if leader is None:
            return
        self.work(leader, more)
        others = [node for node in self.cluster.running if node != leader]
        for node in others:
            self.cluster.expire(node, Timer.STICKINESS)
        for node in others[:1]:
            self.cluster.campaign(node)
            self.cluster.stabilize(others)
            self.work(node, fewer)
            if commits:
                self.cluster.stabilize(others)
        for packet in list(self.cluster.network):
            self.cluster.lose(packet)
        for _ in range(2):
            self.cluster.expire(leader, Timer.CHECK_QUORUM)
        for node in others:
            self.cluster.expire(node, Timer.STICKINESS)
        self.cluster.campaign(leader)

    def work(self, node: NodeId, count: int) -> None:
        """Send a batch of *count* commands to *node*."""
        refs = [self.cluster.new_ref() for _ in range(count)]
        if refs:
            self.cluster.event(node, ClientRequested(tuple((ref, b"%d" % ref) for ref in refs)))

    def finish(self) -> None:
        """Heal the cluster, drop all messages to the leader, and check that it steps down.

        Otherwise its heartbeats would keep the followers from ever electing another leader.
        """
        super().finish()
        deaf = next(node for node in self.cluster.running if self.leads(node))
        if self.cluster[deaf].configuration.is_quorum({deaf}):
            return
        for _ in range(3):
            for timer in (Timer.HEARTBEAT, Timer.CHECK_QUORUM):
                self.cluster.expire(deaf, timer)
            for packet in [one for one in self.cluster.network if one.source == deaf]:
                self.cluster.deliver(packet)
            for packet in [one for one in self.cluster.network if one.to == deaf]:
                self.cluster.lose(packet)
        require(not self.leads(deaf), "TheDeafDoNotLead", "{} still leads", deaf)


class AnyBadLuckOfBatches(AnyBadLuck):
    """`AnyBadLuck` with several AppendEntries requests in flight and small byte limits."""

    limits = AnyScheduleOfBatches.limits
