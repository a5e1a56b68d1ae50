"""A Hypothesis state machine that generates schedules (sequences of events) for a Raft cluster.

Uniformly random steps rarely reach the states that break Raft. So each Hypothesis rule is one stage
of a scenario: a node campaigns or proposes, one side of a partition exchanges all its messages, a
message is duplicated, or power fails partway through a step. An AppendEntries request carries one
entry, as in raft.tla, because large batches hide bugs in committing entries of earlier terms
(§3.6.2). `AnyScheduleOfBatches` allows up to three entries, so some batches are not full.

The machine checks every step (`check_step` and the monitor), every state (`check_cluster`), and
every read against the writes acknowledged before it. At the end, the healed cluster must make
progress, every request must have a reply, and the clients' history must be linearizable.
"""

from __future__ import annotations

import sys
from typing import ClassVar

from hypothesis import note
from hypothesis import strategies as st
from hypothesis.control import current_build_context
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
)

from huffleraft.core import (
    ClientRequested,
    Committed,
    Leader,
    Limits,
    LogIndex,
    NodeId,
    ReadReady,
    ReadRequested,
    Ref,
    Reply,
    Timer,
)
from huffleraft.core.invariants import require
from huffleraft.scripts.cluster import ONE_AT_A_TIME
from huffleraft.scripts.packets import Packet
from tests.verification.diagram.counterexample import describe
from tests.verification.monitor.monitor import Monitor
from tests.verification.observer.cluster import ClusterObserver
from tests.verification.observer.cores import ObservedCores
from tests.verification.properties.healing import heal
from tests.verification.properties.recorded import RecordedCluster

CRASH = st.none() | st.none() | st.none() | st.integers(0, 4)
"""Usually None. Otherwise, the number of the step's effects after which power fails."""

NODE = st.integers(0, 4)
"""Picks a node, modulo the size of the cluster."""

SOME = st.integers(0, 30)
"""Picks an item, counted from the newest, modulo the number of items."""


class AnySchedule(RuleBasedStateMachine):
    """A cluster of Raft servers without I/O, and the events that Hypothesis can apply to it."""

    check_steps: ClassVar[bool] = True
    """If false, the invariants of single steps are skipped."""
    monitored: ClassVar[bool] = True
    """Whether the monitor checks that the run is a run of the proved protocol."""
    limits: ClassVar[Limits] = ONE_AT_A_TIME
    """The limits on the size of an append, and on the appends in flight."""

    def __init__(self) -> None:
        super().__init__()
        self.cluster = RecordedCluster(3)
        self.asked: dict[Ref, tuple[NodeId, LogIndex]] = {}
        self.seen_replies = 0

    @initialize(size=st.sampled_from([3, 3, 5]))
    def found(self, size: int) -> None:
        """Start with three or five nodes."""
        self.start_cluster(size, self.limits)

    def start_cluster(self, size: int, limits: Limits, spares: int = 0) -> None:
        """Create the cluster. The attributes `check_steps` and `monitored` select its checks."""
        self.cluster = RecordedCluster(
            size, spares=spares, limits=limits, check_steps=self.check_steps
        )
        if self.monitored and self.check_steps:
            self.cluster.observe(ObservedCores(self.cluster, ClusterObserver("core")))
        elif self.monitored:
            self.cluster.observe(Monitor())

    # Selecting nodes and packets.

    def node(self, pick: int) -> NodeId:
        """Map the generated integer *pick* to a node."""
        ids = sorted(self.cluster.nodes)
        return ids[pick % len(ids)]

    def side(self, start: int, length: int) -> list[NodeId]:
        """Return one side of a partition: two or more consecutive nodes, wrapping around.

        *start* and *length* are generated integers that choose the first node and the size.
        """
        size = len(self.cluster.nodes)
        return [self.node(start + step) for step in range(max(2, length % (size + 1)))]

    def packet(self, pick: int) -> Packet:
        """Map the generated integer *pick* to a message in flight, counting from the newest."""
        network = self.cluster.network
        return network[-1 - pick % len(network)]

    def some_leader(self, pick: int) -> NodeId | None:
        """Return one of the nodes that consider themselves leader, or None."""
        leaders = [n for n in sorted(self.cluster.nodes) if self.leads(n)]
        return leaders[pick % len(leaders)] if leaders else None

    def leads(self, node: NodeId) -> bool:
        """Whether *node* is running and considers itself leader."""
        return node in self.cluster.running and isinstance(self.cluster[node].role, Leader)

    # Events.

    @rule(pick=NODE, crash=CRASH)
    def campaign(self, pick: int, crash: int | None) -> None:
        """A node's election timer expires, and it campaigns."""
        self.cluster.campaign(self.node(pick), crash_after=crash)

    @rule(pick=NODE, start=NODE, length=st.integers(2, 5))
    def elect(self, pick: int, start: int, length: int) -> None:
        """A node campaigns on its side of a partition."""
        chosen = self.node(pick)
        side = sorted({chosen, *self.side(start, length)})
        others = [node for node in side if node != chosen]
        with self.cluster.record_as(" ".join(["elect", chosen, *others])):
            for node in side:
                self.cluster.expire(node, Timer.STICKINESS)
            self.cluster.campaign(chosen)
            self.cluster.stabilize(side)

    @rule(pick=NODE, crash=CRASH)
    def propose(self, pick: int, crash: int | None) -> None:
        """A client sends a command to a leader, or to any node if there is no leader."""
        ref = self.cluster.new_ref()
        node = self.some_leader(pick) or self.node(pick)
        self.cluster.event(node, ClientRequested(((ref, b"%d" % ref),)), crash_after=crash)

    @rule(pick=NODE)
    def read(self, pick: int) -> None:
        """A client reads from a leader, or from any node if there is no leader."""
        ref = self.cluster.new_ref()
        node = self.some_leader(pick) or self.node(pick)
        self.asked[ref] = (node, self.acknowledged())
        self.cluster.event(node, ReadRequested((ref,)))

    @rule(start=NODE, length=st.integers(2, 5))
    def stabilize(self, start: int, length: int) -> None:
        """The nodes on one side of a partition exchange messages until no more are in flight."""
        self.cluster.stabilize(self.side(start, length))

    @precondition(lambda self: self.cluster.network)
    @rule(pick=SOME, keep=st.booleans(), crash=CRASH)
    def deliver(self, pick: int, keep: bool, crash: int | None) -> None:
        """One message is delivered, and a duplicate may stay in the network."""
        self.cluster.deliver(self.packet(pick), keep=keep, crash_after=crash)

    @precondition(lambda self: self.cluster.network)
    @rule(pick=SOME, count=st.integers(1, 6))
    def lose(self, pick: int, count: int) -> None:
        """The network drops some messages."""
        for _ in range(min(count, len(self.cluster.network))):
            self.cluster.lose(self.packet(pick))

    @rule(pick=NODE, writes=st.none() | st.integers(1, 2))
    def flush(self, pick: int, writes: int | None) -> None:
        """A node's oldest pending disk writes complete."""
        self.cluster.flush(self.node(pick), writes)

    @rule(pick=NODE, survive=st.integers(0, 3))
    def crash(self, pick: int, survive: int) -> None:
        """A node loses power and some of its pending writes, and restarts."""
        self.cluster.crash(self.node(pick), survive)
        self.cluster.restart(self.node(pick))

    @rule(pick=NODE)
    def heartbeat(self, pick: int) -> None:
        """A node's heartbeat timer expires."""
        self.cluster.expire(self.node(pick), Timer.HEARTBEAT)

    @rule(pick=NODE)
    def check_quorum(self, pick: int) -> None:
        """A leader checks whether a quorum still responds."""
        self.cluster.expire(self.node(pick), Timer.CHECK_QUORUM)

    # Invariants.

    @invariant()
    def cluster_is_safe(self) -> None:
        """Check the invariants that span all servers, their disks and the messages in flight."""
        require(not self.cluster.halted, "NobodyHalts", "{}", self.cluster.halted)
        self.cluster.check()

    @invariant()
    def reads_see_what_was_acknowledged(self) -> None:
        """A read sees every write that was acknowledged before the read started."""
        for ref, (node, acknowledged) in list(self.asked.items()):
            if isinstance(self.cluster.replies.get(ref), ReadReady):
                applied = self.cluster.read_at[ref]
                require(
                    applied >= acknowledged,
                    "ReadsAreCurrent",
                    "{} served read {} at {} when {} was acknowledged",
                    node,
                    ref,
                    applied,
                    acknowledged,
                )
                del self.asked[ref]

    def acknowledged(self) -> LogIndex:
        """Return the highest index that was reported to a client as committed."""
        committed = (
            reply.outcome.index
            for reply in self.cluster.replies.values()
            if isinstance(reply, Reply) and isinstance(reply.outcome, Committed)
        )
        return max(committed, default=0)

    def teardown(self) -> None:
        """Run the final checks, unless an earlier check has failed.

        The final checks heal the cluster, which would hide that failure. When Hypothesis reports a
        failing example, this method also prints it and saves it as a script that can be replayed.
        """
        try:
            if sys.exception() is None:
                self.finish()
        finally:
            if (broken := sys.exception()) is not None and current_build_context().is_final:
                note(describe(self.cluster, broken))
            elif isinstance(broken, AssertionError):
                self.on_violation(broken)

    def on_violation(self, violation: AssertionError) -> None:
        """Do nothing. A test can replace this to learn of a failure before it has been shrunk."""

    def finish(self) -> None:
        """Remove all faults, and check that the cluster makes progress.

        Also check that no acknowledged write was lost, and that the history is linearizable.
        """
        acknowledged = self.acknowledged()
        leader = heal(self.cluster)
        require(
            self.cluster[leader].commit_index > acknowledged,
            "AcknowledgedSurvives",
            "commit {} after healing, acknowledged {}",
            self.cluster[leader].commit_index,
            acknowledged,
        )
        self.cluster.judge(leader)


class AnyScheduleOfBatches(AnySchedule):
    """`AnySchedule` with several entries in each AppendEntries request.

    A batch that is not full is held back while another request is in flight. Commands are one or
    two bytes long, so that the byte limits are reached before the limit on requests in flight. A
    peer that lacks committed entries gets larger batches.
    """

    limits: ClassVar[Limits] = Limits(
        entries_per_append=3,
        catch_up_entries=5,
        bytes_per_append=5,
        catch_up_bytes=8,
        appends_in_flight=3,
        bytes_in_flight=6,
        command_bytes=16,
    )

    @rule(pick=NODE, count=st.integers(2, 7))
    def propose_many(self, pick: int, count: int) -> None:
        """Clients send several commands at once."""
        node = self.some_leader(pick) or self.node(pick)
        refs = [self.cluster.new_ref() for _ in range(count)]
        self.cluster.event(node, ClientRequested(tuple((ref, b"%d" % ref) for ref in refs)))
