"""Schedules (generated event sequences) in which snapshots are taken, sent and installed.

This is a separate Hypothesis state machine, because adding snapshots to `AnySchedule` would make
its other scenarios rarer.
"""

from __future__ import annotations

from dataclasses import replace

from hypothesis import strategies as st
from hypothesis.stateful import initialize, precondition, rule

from huffleraft.core import ClientRequested, NodeId, Timer
from huffleraft.scripts.packets import Packet
from tests.huffleraft.core.quorums import who_may_be_missed
from tests.verification.properties.any_schedule import NODE, SOME, AnySchedule
from tests.verification.properties.healing import catch_up_idly

SURVIVE = st.none() | st.integers(0, 2)
"""None for no power loss, or the number of pending writes that survive one."""


class AnySnapshots(AnySchedule):
    """A cluster whose logs are compacted."""

    @initialize(size=st.sampled_from([3, 3, 5]), trailing=st.sampled_from([0, 1]))
    def found(self, size: int, trailing: int) -> None:
        """Start with three or five nodes, which keep at most one old entry after compaction."""
        limits = replace(self.limits, trailing_entries=trailing)
        self.start_cluster(size, limits)

    @rule(pick=NODE, back=st.integers(0, 2))
    def snapshot(self, pick: int, back: int) -> None:
        """A node takes a snapshot at its last applied index, or slightly before it."""
        node = self.node(pick)
        index = len(self.cluster.applied[node]) - back
        if node in self.cluster.running and index > 0 and self.restored(node):
            self.cluster.take_snapshot(node, index)

    @rule(pick=NODE, start=NODE, length=st.integers(2, 5), count=st.integers(1, 3))
    def leave_behind(self, pick: int, start: int, length: int, count: int) -> None:
        """A leader and its side of a partition commit commands and compact their logs.

        The nodes on the other side need a snapshot when they reconnect.
        """
        leader = self.some_leader(pick)
        if leader is None:
            return
        side = sorted({leader, *self.side(start, length)})
        for _ in range(count):
            ref = self.cluster.new_ref()
            self.cluster.event(leader, ClientRequested(((ref, b"%d" % ref),)))
            self.cluster.stabilize(side)
            if not self.leads(leader):
                return
        for node in side:
            if node in self.cluster.running and self.cluster.applied[node] and self.restored(node):
                self.cluster.take_snapshot(node)
        self.cluster.expire(leader, Timer.HEARTBEAT)

    @rule(pick=NODE)
    def send_heartbeats(self, pick: int) -> None:
        """Abort all snapshot transfers, and let a leader exchange heartbeats with every node."""
        leader = self.some_leader(pick)
        if leader is None:
            return
        for packet in self.streams():
            self.cluster.lose(packet)
        self.cluster.expire(leader, Timer.HEARTBEAT)
        for _ in range(2):  # there, and back
            for node in self.cluster.running:
                self.cluster.flush(node)
            for packet in [one for one in self.cluster.network if not one.snapshot_entries]:
                self.cluster.deliver(packet)

    def streams(self) -> list[Packet]:
        """Return the snapshots in flight."""
        return [one for one in self.cluster.network if one.snapshot_entries]

    @precondition(lambda self: self.streams())
    @rule(pick=SOME, arrives=st.sampled_from([0, 1, 1, 2]), survive=SURVIVE)
    def install(self, pick: int, arrives: int, survive: int | None) -> None:
        """A snapshot transfer is aborted, or it completes and the receiver may then crash.

        A snapshot that has arrived may arrive again later.
        """
        packet = self.streams()[pick % len(self.streams())]
        if not arrives:
            self.cluster.lose(packet)
            return
        self.cluster.deliver(packet, keep=arrives > 1)
        if survive is not None and packet.to in self.cluster.running:
            self.cluster.crash(packet.to, survive)
            self.cluster.restart(packet.to)

    @precondition(lambda self: self.streams())
    @rule()
    def cut(self) -> None:
        """Abort all snapshot transfers. A leader retries them only at its next heartbeat."""
        for packet in self.streams():
            self.cluster.lose(packet)

    def finish(self) -> None:
        """Heal the cluster, and check that lagging nodes catch up.

        To make them lag, a quorum commits a command without them and compacts its logs.
        """
        super().finish()
        leader = next(node for node in self.cluster.running if self.leads(node))
        away = who_may_be_missed(self.cluster, len(self.cluster.effects)) - {leader}
        here = sorted(set(self.cluster.running) - away)
        ref = self.cluster.new_ref()
        self.cluster.event(leader, ClientRequested(((ref, b"%d" % ref),)))
        self.cluster.stabilize(here)
        for packet in list(self.cluster.network):
            self.cluster.lose(packet)
        for node in here:
            if self.cluster.applied[node] and self.restored(node):
                self.cluster.take_snapshot(node)
        catch_up_idly(self.cluster)

    def restored(self, node: NodeId) -> bool:
        """Whether *node*'s state machine has caught up with the Raft server's lastApplied."""
        return len(self.cluster.applied[node]) == self.cluster[node].last_applied
