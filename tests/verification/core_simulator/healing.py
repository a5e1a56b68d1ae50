"""Ends a simulation: all faults stop, and the cluster must then make progress.

At first only a quorum is healthy, which must be enough. The other nodes, which may include the
leader, are cut off in one or both directions. Nodes with outdated logs are the first to campaign.
Then all nodes are healed.
"""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from huffleraft.core import ClientRequested, Committed, Leader, LogIndex, NodeId, Ref, Reply
from huffleraft.core.invariants import require
from tests.huffleraft.core.quorums import who_may_be_missed
from tests.verification.core_simulator.cluster import SimulatedCluster
from tests.verification.core_simulator.conditions import ELECTION_MAX
from tests.verification.timeline import Timeline

TIMEOUTS = 20
"""The number of maximal election timeouts that a cluster gets to recover, and then to commit."""


class Healing:
    """Heals a cluster, and checks its progress once per election timeout.

    ``here`` holds the nodes that must make progress, and ``ref`` the proposal that they must
    commit.
    """

    def __init__(self, cluster: SimulatedCluster, timeline: Timeline, dice: Random) -> None:
        self.cluster, self.timeline, self.dice = cluster, timeline, dice
        self.here = set(cluster.nodes)
        self.ref: Ref | None = None

    def heal_a_quorum(self) -> NodeId | None:
        """Heal a quorum. Return its leader once it has recovered, or None if that takes too long.

        Half of the time, all nodes lose power first, so that there is no leader.
        """
        cluster = self.cluster
        for node in cluster.running if self.dice.random() < 0.5 else ():
            cluster.fail_power(node)
        self._calm_down()
        away = who_may_be_missed(cluster, self.dice.randrange(len(cluster.nodes)))
        self.here = set(cluster.nodes) - away
        deaf, mute = self.dice.choice([(True, False), (False, True), (True, True)])
        if deaf:
            cluster.broken.update((other, node) for node in away for other in cluster.nodes)
        if mute:
            cluster.broken.update((node, other) for node in away for other in cluster.nodes)
        logs = {node: cluster[node].log.last_id for node in self.here.intersection(cluster.running)}
        cluster.hasty = {node for node, last in logs.items() if last < max(logs.values())}
        return self._until_well()

    def heal_all(self) -> NodeId | None:
        """Heal all nodes. Return the leader once they have recovered, or None after too long."""
        self._calm_down()
        self.cluster.broken.clear()
        self.cluster.hasty.clear()
        self.here = set(self.cluster.nodes)
        return self._until_well()

    def _calm_down(self) -> None:
        cluster = self.cluster
        cluster.conditions = cluster.conditions.calm()
        for node in sorted(cluster.nodes):
            cluster.fuses.pop(node, None)
            cluster.paused.pop(node, None)
            cluster.power_on(node)
        cluster.cut.clear()

    def _until_well(self) -> NodeId | None:
        """Wait until heartbeats alone have updated all nodes, and then until a command commits."""
        self.ref = None
        if self._wait(wants=False) is None:
            return None
        return self._wait(wants=True)

    def _wait(self, *, wants: bool) -> NodeId | None:
        for _ in range(TIMEOUTS):
            if wants:
                self._propose(self._leader())
            self.timeline.run(ELECTION_MAX)
            leader = self._leader()
            if leader is not None and not self.wanting(leader):
                return leader
        return None

    def require_progress(self, leader: NodeId | None) -> None:
        """Raise `InvariantViolation` unless the cluster has recovered."""
        latest = leader or self._leader()
        wanting = self.wanting(latest) if latest is not None else {"Progress": "nobody leads"}
        for name, seen in wanting.items():
            require(False, name, "{} after {} election timeouts", seen, TIMEOUTS)

    def _leader(self) -> NodeId | None:
        """Return the leader with the latest term among the healed nodes."""
        leading = [
            (self.cluster[node].current_term, node)
            for node in self.here.intersection(self.cluster.running)
            if isinstance(self.cluster[node].role, Leader)
        ]
        return max(leading)[1] if leading else None

    def _propose(self, leader: NodeId | None) -> None:
        waits = self.ref is not None and self.ref in self.cluster.unanswered()
        if leader is not None and not waits:
            self.ref = self.cluster.new_ref()
            self.cluster.ask(leader, [self.ref], ClientRequested(((self.ref, b""),)))

    def _committed(self) -> LogIndex | None:
        reply = self.cluster.replies.get(self.ref) if self.ref is not None else None
        match reply:
            case Reply(outcome=Committed(index=index)):
                return index
            case _:
                return None

    def wanting(self, leader: NodeId) -> dict[str, str]:
        """Return the name and a description of each property that does not hold yet."""
        return dict(self._wanting(leader))

    def _wanting(self, leader: NodeId) -> Iterator[tuple[str, str]]:
        server = self.cluster[leader]
        if self.ref is not None and self._committed() is None:
            yield "Progress", f"no proposal of {leader} is committed"
        lag = {
            node: self.cluster[node].last_applied
            for node in self.here.intersection(server.configuration.members)
            if self.cluster[node].last_applied < server.commit_index
        }
        if lag or server.commit_index < server.log.last_index:
            yield "NobodyLags", f"last {server.log.last_id}, commit {server.commit_index}, {lag}"
        if server.configuration.is_joint or server.membership.index > server.commit_index:
            yield "ChangesEnd", f"{leader} leads under {server.membership}"
        asked = {ref: self.cluster.asked[ref][0] for ref in self.cluster.unanswered()}
        if waiting := {ref: node for ref, node in asked.items() if node in self.here}:
            yield "EverybodyIsAnswered", f"{waiting} wait"
