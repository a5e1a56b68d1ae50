"""Ends a generated test run: all faults stop, and the cluster must then make progress.

This is called *healing* the cluster. About half of the runs heal in two stages. In the first, only
a quorum of the nodes is running, possibly after all nodes have lost power. That quorum must make
progress on its own.
"""

from __future__ import annotations

from huffleraft.core import (
    ClientRequested,
    Committed,
    Leader,
    NodeId,
    Reply,
    Server,
    Timer,
)
from huffleraft.core.in_force import may_campaign
from huffleraft.core.invariants import InvariantViolation, require
from huffleraft.scripts.cluster import CoreCluster
from tests.huffleraft.core.quorums import who_may_be_missed


def heal(cluster: CoreCluster) -> NodeId:
    """Restart all crashed nodes, check that the cluster makes progress, and return the leader."""
    if len(cluster.effects) % 2:  # effectively random
        away = who_may_be_missed(cluster, len(cluster.effects) // 4)
        all_fail = len(cluster.effects) // 2 % 2
        for node in cluster.running if all_fail else away.intersection(cluster.running):
            cluster.crash(node)
        _restart(cluster, set(cluster.nodes) - away)
        _make_progress(cluster)
    _restart(cluster, set(cluster.nodes))
    return _make_progress(cluster)


def _restart(cluster: CoreCluster, nodes: set[NodeId]) -> None:
    for node in sorted(nodes.difference(cluster.running)):
        cluster.restart(node)


def _make_progress(cluster: CoreCluster) -> NodeId:
    """Deliver all messages, elect a leader, commit a command, and return the leader.

    Eligible servers campaign in turn, starting with the one whose log is most up to date. After the
    commit, every member must have all committed entries, and no membership change may be pending.
    If there already is a leader, it is checked before any election. An election would reset
    nextIndex and matchIndex, which could hide that replication was stuck.
    """
    cluster.stabilize()
    catch_up_idly(cluster)
    if (in_office := _commit_a_command(cluster)) is not None:
        _require_all_done(cluster, cluster[in_office])
    for turn in range(len(cluster.nodes) + 1):
        for node in cluster.running:
            cluster.expire(node, Timer.STICKINESS)
        able = [node for node in cluster.running if may_campaign(cluster[node])]
        if not able:
            break
        able.sort(key=lambda node: (cluster[node].log.last_id, node), reverse=True)
        candidate = able[turn // 2 % len(able)]
        if not isinstance(cluster[candidate].role, Leader):
            cluster.campaign(candidate)
        cluster.stabilize()
        if (leader := _commit_a_command(cluster)) is not None:
            _require_all_done(cluster, cluster[leader])
            return leader
    raise InvariantViolation("HealedClusterCommits", "a healed cluster makes no progress")


def catch_up_idly(cluster: CoreCluster) -> None:
    """Check that a leader brings all members up to date with heartbeats alone."""
    for _ in range(3):
        for node in _leaders(cluster):
            cluster.expire(node, Timer.HEARTBEAT)
        cluster.stabilize()
    for node in _leaders(cluster):
        _require_nobody_lags(cluster, cluster[node], cluster[node].commit_index)


def _leaders(cluster: CoreCluster) -> list[NodeId]:
    return [node for node in cluster.running if isinstance(cluster[node].role, Leader)]


def _commit_a_command(cluster: CoreCluster) -> NodeId | None:
    for node in _leaders(cluster):
        if not isinstance(cluster[node].role, Leader):
            continue  # it has seen a higher term in the meantime
        ref = cluster.new_ref()
        cluster.expire(node, Timer.HEARTBEAT)
        cluster.event(node, ClientRequested(((ref, b"%d" % ref),)))
        cluster.stabilize()
        cluster.check()
        reply = cluster.replies.get(ref)
        committed = isinstance(reply, Reply) and isinstance(reply.outcome, Committed)
        if committed and isinstance(cluster[node].role, Leader):
            cluster.expire(node, Timer.HEARTBEAT)
            cluster.stabilize()
            cluster.check()
            return node
    return None


def _require_all_done(cluster: CoreCluster, leader: Server) -> None:
    _require_nobody_lags(cluster, leader, len(cluster.history.committed))
    require(
        not leader.configuration.is_joint and leader.membership.index <= leader.commit_index,
        "ChangesEnd",
        "{} leads under {}, commit {}",
        leader.id,
        leader.membership,
        leader.commit_index,
    )


def _require_nobody_lags(cluster: CoreCluster, leader: Server, committed: int) -> None:
    for node in set(leader.configuration.members).intersection(cluster.running):
        require(
            cluster[node].commit_index == committed,
            "NobodyLags",
            "{} leads, {} has committed {} of {}",
            leader.id,
            node,
            cluster[node].commit_index,
            committed,
        )
