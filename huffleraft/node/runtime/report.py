"""What a node has counted and noticed, for its status, its metrics and its warnings."""

from __future__ import annotations

from collections.abc import Mapping

from huffleraft.core import LogIndex, NodeId
from huffleraft.driver.gate import Gate
from huffleraft.driver.loss import Loss
from huffleraft.errors import DiskFull, LevelTooLow
from huffleraft.node.consistency import Consistency
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.findings import Findings
from huffleraft.node.runtime.main_loop import MainLoop
from huffleraft.node.runtime.step_log import StepLog


class Report:
    """A read-only view of the parts of a node. Its values are always the current ones."""

    def __init__(self, context: Context, loop: MainLoop, steps: StepLog, gate: Gate | None) -> None:
        self._context = context
        self._loop = loop
        self._steps = steps
        self._gate = gate

    @property
    def first_commit(self) -> LogIndex | None:
        """The log index that the node must apply after startup before it is ready.

        See `StepLog.first_commit`. The value is None until the node knows a leader.
        """
        return self._steps.first_commit

    @property
    def reads_served(self) -> Mapping[Consistency, int]:
        """The number of reads that this node has served since it started, by consistency level."""
        return self._loop.reads.served

    @property
    def staleness(self) -> float | None:
        """How far the local state may lag behind the cluster, in seconds, or None if unknown.

        The state includes every write that was acknowledged more than this many seconds ago.
        """
        moment = self._loop.reads.fresh_as_of()
        return None if moment is None else self._context.clock.now() - moment

    @property
    def elections(self) -> tuple[int, int]:
        """How many elections this node has started, and how many leader changes it has seen.

        Both counts start at 0 when the node starts.
        """
        return self._steps.campaigns, self._steps.leader_changes

    @property
    def messages_received(self) -> int:
        """The number of messages from peers that the node has handled since it started."""
        return self._loop.messages_received

    @property
    def links_lost(self) -> int:
        """How many connections to and from peers have closed since this node started."""
        return self._loop.links_lost

    @property
    def installs(self) -> int:
        """The number of snapshots from other nodes installed since this node started."""
        return self._loop.applier.installs

    @property
    def obstacles(self) -> Mapping[NodeId, str]:
        """For each follower that this leader cannot bring up to date, the reason and the remedy."""
        return self._loop.transfers.obstacles

    @property
    def refused_peers(self) -> Mapping[NodeId, str]:
        """For each peer that is refused for its identity, or refuses ours, the cause and remedy."""
        return self._gate.refused if self._gate else {}

    @property
    def unheard(self) -> list[NodeId]:
        """The initial members that a new cluster must still hear before it elects a leader."""
        return sorted(self._context.unheard)

    @property
    def old_version(self) -> LevelTooLow | None:
        """The error that says what an old cluster waits for to raise its version, if it is old."""
        return self._loop.upgrade.refusal()

    @property
    def loss(self) -> Loss | None:
        """The evidence that this node or its cluster has lost entries, if there is any."""
        return self._loop.loss

    @property
    def findings(self) -> Findings:
        """The results of comparing the members' state hashes."""
        return self._context.findings

    @property
    def disk_full(self) -> DiskFull | None:
        """The error that names the disk while the node is waiting for space, and otherwise None."""
        return self._context.space.refusal()
