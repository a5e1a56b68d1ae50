"""Schedules (generated event sequences) with leadership transfers.

They also include membership changes and compaction. A leader is asked to transfer leadership, with
or without a named target. The transfer happens during a partition, overlaps a command, or times out
while TimeoutNow is in flight.

At the end, every transfer request must have one reply, unless the node that received it has
crashed. Then one more transfer must succeed, with all faults removed.
"""

from __future__ import annotations

from hypothesis import strategies as st
from hypothesis.stateful import rule

from huffleraft.core import (
    ClientRequested,
    HandedOver,
    NodeId,
    Ref,
    Reply,
    TimeoutNow,
    Timer,
    TransferRequested,
)
from huffleraft.core.invariants import require
from tests.verification.properties.any_membership import AnyMembership
from tests.verification.properties.any_schedule import CRASH, NODE
from tests.verification.properties.healing import heal

TO = st.none() | NODE
"""The target of a transfer: a node, or None to let the leader choose."""


class AnyTransfers(AnyMembership):
    """A cluster whose leaders transfer leadership."""

    def __init__(self) -> None:
        super().__init__()
        self.wished: dict[Ref, tuple[NodeId, int]] = {}

    def ask(self, node: NodeId, to: int | None, crash: int | None = None) -> None:
        """Ask *node* to transfer leadership. The generated integer *to* chooses the target."""
        ref = self.cluster.new_ref()
        self.wished[ref] = (node, self.cluster.nodes[node].boot)
        wish = TransferRequested(ref, None if to is None else self.node(to))
        self.cluster.event(node, wish, crash_after=crash)

    @rule(pick=NODE, to=TO, crash=CRASH)
    def transfer(self, pick: int, to: int | None, crash: int | None) -> None:
        """A client asks for a leadership transfer, at a leader if there is one."""
        self.ask(self.some_leader(pick) or self.node(pick), to, crash)

    @rule(pick=NODE, to=TO, start=NODE, length=st.integers(2, 5))
    def hand_over(self, pick: int, to: int | None, start: int, length: int) -> None:
        """During a partition, a leader with a pending command transfers leadership."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        ref = self.cluster.new_ref()
        self.cluster.event(leader, ClientRequested(((ref, b"%d" % ref),)))
        self.ask(leader, to)
        self.cluster.stabilize({leader, *self.side(start, length)})

    @rule(pick=NODE, to=NODE)
    def transfer_to_demoted_node(self, pick: int, to: int) -> None:
        """TimeoutNow is delayed until its target has been demoted to a learner."""
        leader, successor = self.some_leader(pick), self.node(to)
        if leader is None or leader == successor:
            return
        self.ask(leader, to)
        words = [one for one in self.cluster.network if isinstance(one.message, TimeoutNow)]
        self.cluster.expire(leader, Timer.TRANSFER)
        self.cluster.configure(leader, *self.changed(leader, "demote", successor))
        self.cluster.stabilize(set(self.cluster.running) - {successor})
        for _ in range(4):  # to the successor, and back, twice
            self.cluster.flush(successor)
            for packet in list(self.cluster.network):
                if successor in {packet.source, packet.to} and packet not in words:
                    self.cluster.deliver(packet)
        for word in [one for one in words if one in self.cluster.network]:  # or an old duplicate
            self.cluster.deliver(word)

    @rule(pick=NODE)
    def transfer_expires(self, pick: int) -> None:
        """A leader's transfer timer expires."""
        self.cluster.expire(self.node(pick), Timer.TRANSFER)

    def finish(self) -> None:
        """Time out all pending leadership transfers, and check that each got a reply.

        Then heal the cluster, and check that one more transfer succeeds.
        """
        for node in self.cluster.running:
            self.cluster.expire(node, Timer.TRANSFER)
        waiting = {
            ref: node
            for ref, (node, boot) in self.wished.items()
            if ref not in self.cluster.replies and self.cluster.nodes[node].boot == boot
        }
        require(not waiting, "TransfersEnd", "{} wait", waiting)
        super().finish()
        leader = heal(self.cluster)
        others = [one for one in self.cluster[leader].configuration.voters if one != leader]
        if others:
            self.hand_over_at_last(leader, others[-1])

    def hand_over_at_last(self, leader: NodeId, successor: NodeId) -> None:
        """Check that a transfer to *successor* succeeds in a healthy cluster.

        To make this harder, the messages to *successor* are delayed and then delivered in reverse
        order.
        """
        other, ref = self.cluster.new_ref(), self.cluster.new_ref()
        self.cluster.event(leader, ClientRequested(((other, b"%d" % other),)))
        self.cluster.event(leader, TransferRequested(ref, successor))
        self.cluster.stabilize(set(self.cluster.running) - {successor})
        for packet in reversed([one for one in self.cluster.network if one.to == successor]):
            self.cluster.deliver(packet)
        self.cluster.stabilize()
        self.cluster.check()
        reply = self.cluster.replies.get(ref)
        outcome = reply.outcome if isinstance(reply, Reply) else None
        require(
            isinstance(outcome, HandedOver) and self.leads(outcome.to),
            "TransfersSucceed",
            "{} says {}",
            leader,
            outcome,
        )
