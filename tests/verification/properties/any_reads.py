"""Schedules (generated event sequences) with ReadIndex reads and lease reads on every node.

While leadership and membership change, reads go to leaders, to followers, and to leaders that have
been deposed without knowing it. `CoreCluster` ensures that a leader's lease expires before its
followers vote for anyone else (rule O5). At the end, every read must have a reply, unless the node
that received it has crashed.
"""

from __future__ import annotations

from dataclasses import replace
from typing import ClassVar

from hypothesis import strategies as st
from hypothesis.stateful import initialize, rule

from huffleraft.core import (
    ClientRequested,
    Limits,
    NodeId,
    ReadIndexRequest,
    ReadIndexResponse,
    ReadRequested,
    Ref,
    Timer,
    TransferRequested,
)
from huffleraft.core.invariants import require
from huffleraft.scripts.cluster import ONE_AT_A_TIME
from tests.verification.properties.any_schedule import CRASH, NODE, AnySchedule

LEASE = st.booleans()


class AnyReads(AnySchedule):
    """A cluster in which every node serves reads."""

    limits: ClassVar[Limits] = replace(ONE_AT_A_TIME, lease=True)

    def __init__(self) -> None:
        super().__init__()
        self.readers: dict[Ref, tuple[NodeId, int]] = {}
        self.heard: set[int] = set()

    @initialize(size=st.sampled_from([1, 2, 3, 3, 4, 5]))
    def found(self, size: int) -> None:
        """Start with up to five nodes."""
        super().found(size)

    def ask_to_read(self, node: NodeId, *, lease: bool, crash: int | None = None) -> None:
        """Send a client's read to *node*."""
        if node not in self.cluster.running:
            return
        ref = self.cluster.new_ref()
        self.asked[ref] = (node, self.acknowledged())
        self.readers[ref] = (node, self.cluster.nodes[node].boot)
        self.cluster.event(node, ReadRequested((ref,), lease=lease), crash_after=crash)

    @rule(pick=NODE, lease=LEASE, crash=CRASH)
    def read_anywhere(self, pick: int, lease: bool, crash: int | None) -> None:
        """A client reads from any node."""
        self.ask_to_read(self.node(pick), lease=lease, crash=crash)

    @rule(pick=NODE, start=NODE, length=st.integers(2, 5), lease=LEASE)
    def read_in_partition(self, pick: int, start: int, length: int, lease: bool) -> None:
        """A client reads from a node that can reach only one side of a partition."""
        node = self.node(pick)
        self.ask_to_read(node, lease=lease)
        self.cluster.stabilize({node, *self.side(start, length)})

    @rule(pick=NODE, start=NODE, length=st.integers(2, 5), lease=LEASE)
    def read_from_old_leader(self, pick: int, start: int, length: int, lease: bool) -> None:
        """A new leader commits a write during a partition. Then the old leader gets a read."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        side = [node for node in self.side(start, length) if node != leader]
        if not side:
            return
        for node in side:
            self.cluster.expire(node, Timer.STICKINESS)
        self.cluster.campaign(side[0])
        self.cluster.stabilize(side)
        ref = self.cluster.new_ref()
        self.cluster.event(side[0], ClientRequested(((ref, b"%d" % ref),)))
        self.cluster.stabilize(side)
        self.ask_to_read(leader, lease=lease)

    @rule(pick=NODE)
    def duplicate_read_messages(self, pick: int) -> None:
        """A node serves a read before and after a write, with ReadIndex messages duplicated."""
        node, leader = self.node(pick), self.some_leader(pick)
        for _ in range(2):
            self.ask_to_read(node, lease=False)
            for _ in range(5):  # the request, the round, its responses, the response
                self.deliver_and_duplicate_reads()
            if leader is not None and self.leads(leader):
                ref = self.cluster.new_ref()
                self.cluster.event(leader, ClientRequested(((ref, b"%d" % ref),)))
                self.cluster.stabilize(set(self.cluster.running) - {node})

    def deliver_and_duplicate_reads(self) -> None:
        """Deliver all messages in flight, and keep a duplicate of each read index message."""
        words = (ReadIndexRequest, ReadIndexResponse)
        for node in self.cluster.running:
            self.cluster.flush(node)
        for packet in list(self.cluster.network):
            is_new = packet.number not in self.heard
            self.heard.add(packet.number)
            self.cluster.deliver(packet, keep=is_new and isinstance(packet.message, words))

    @rule(pick=NODE)
    def lease_expires(self, pick: int) -> None:
        """The timer for a leader lease expires on one node."""
        self.cluster.expire(self.node(pick), Timer.LEASE)

    @rule(pick=NODE, to=NODE, start=NODE, length=st.integers(2, 5))
    def give_up_leadership(self, pick: int, to: int, start: int, length: int) -> None:
        """A leader transfers leadership while it can reach only one side of a partition."""
        leader = self.some_leader(pick)
        if leader is not None:
            self.cluster.event(leader, TransferRequested(self.cluster.new_ref(), self.node(to)))
            self.cluster.stabilize({leader, *self.side(start, length)})
            self.cluster.expire(leader, Timer.TRANSFER)

    @rule(pick=NODE, gone=NODE, start=NODE, length=st.integers(2, 5))
    def change_voters(self, pick: int, gone: int, start: int, length: int) -> None:
        """During a partition, a leader demotes a voter or makes all nodes voters again."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        nodes, voters = set(self.cluster.nodes), set(self.cluster[leader].configuration.voters)
        kept = voters - {self.node(gone)} if voters == nodes else nodes
        if kept:
            self.cluster.configure(leader, kept, nodes - kept, force=True)
            self.cluster.stabilize({leader, *self.side(start, length)})

    def finish(self) -> None:
        """Check that every pending read gets a reply.

        Each node is first sent one more read, and all messages in flight are dropped. If the leader
        is stable, its heartbeats must be enough to complete the reads. The check is repeated after
        the cluster is healed.
        """
        self.cluster.stabilize()
        for node in self.cluster.running:
            self.ask_to_read(node, lease=False)
        for packet in list(self.cluster.network):
            self.cluster.lose(packet)
        if leader := self.leader_of_all():
            for _ in range(2):
                self.cluster.expire(leader, Timer.HEARTBEAT)
                self.cluster.stabilize()
            if self.leader_of_all() == leader:
                self.require_answers()
        super().finish()
        self.time_out_abandoned_nodes()
        self.require_answers()

    def time_out_abandoned_nodes(self) -> None:
        """Expire the election timer of each node that the healed leader sends no heartbeats to.

        Such a node was removed, in an earlier term or in the leader's own.
        """
        leaders = [self.cluster[node] for node in self.cluster.running if self.leads(node)]
        leader = max(leaders, key=lambda server: server.current_term)
        for node in self.cluster.running:
            is_behind = self.cluster[node].current_term < leader.current_term
            if is_behind or node not in (leader.id, *leader.peers):
                self.cluster.expire(node, Timer.ELECTION)

    def leader_of_all(self) -> NodeId | None:
        """Return the leader that all running nodes follow, or None.

        Every running node must also be in that leader's configuration.
        """
        led = {self.cluster[node].leader for node in self.cluster.running}
        leader = led.pop() if len(led) == 1 else None
        if leader is None or leader not in self.cluster.running:
            return None
        others = set(self.cluster.running) - {leader}
        members = self.cluster[leader].configuration.members
        return leader if others and others.issubset(members) else None

    def require_answers(self) -> None:
        """Check that every read has a reply, unless the node that received it has restarted."""
        waiting = {
            ref: node
            for ref, (node, boot) in self.readers.items()
            if ref not in self.cluster.replies and self.cluster.nodes[node].boot == boot
        }
        require(not waiting, "ReadsEnd", "{} wait", waiting)
