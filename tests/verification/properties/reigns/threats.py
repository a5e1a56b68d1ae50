"""Finds an election that would do damage.

Its winner would lack a committed entry, break a lease, or be the second leader of its term. Such a
chance usually passes within a few messages. So a reign looks for one after each commit, truncation,
restart, forgotten vote, new leader and new lease, and then holds that election at once.
"""

from __future__ import annotations

from typing import NamedTuple

from huffleraft.core import Candidate, EntryId, Leader, Log, NodeId, Server, Timer, Vote
from huffleraft.core.invariants import History
from huffleraft.scripts.cluster import CoreCluster


class Threat(NamedTuple):
    """*candidate* could win with *voters*, perhaps only after they have all lost power."""

    candidate: NodeId
    voters: list[NodeId]
    needs_power_loss: bool


def find_threat(cluster: CoreCluster, history: History) -> Threat | None:
    """Return a threat to a term, a lease or a committed entry. A correct core leaves none."""
    for node in cluster.nodes:
        server = cluster[node]
        if holds_lease(server) and (threat := _threat_to_lease(cluster, node)):
            return threat
        has_lost = history.leaders.get(server.current_term, node) != node
        if has_lost and (threat := _threat_to_term(cluster, server)):
            return threat
    return _threat_to_entry(cluster, history.committed[-1][0].id) if history.committed else None


def _threat_to_term(cluster: CoreCluster, server: Server) -> Threat | None:
    """Return a threat if *server* is a candidate that could still get a quorum in its term."""
    if not isinstance(server.role, Candidate):
        return None
    term = server.current_term
    undecided = {
        node: cluster[node].log
        for node in cluster.nodes
        if cluster[node].current_term < term
        or cluster[node].vote in (Vote(term), Vote(term, server.id))
    }
    voters = supporters(server.log, undecided)
    could_win = server.configuration.is_quorum({*voters, *server.role.votes_granted})
    return Threat(server.id, voters, needs_power_loss=False) if could_win else None


def _threat_to_entry(cluster: CoreCluster, committed: EntryId) -> Threat | None:
    """Return a threat to the entry *committed*, by the logs in memory or else by those on disks."""
    in_memory = {node: cluster[node].log for node in cluster.nodes}
    for node, log in in_memory.items():
        if lacks(log, committed):
            voters = supporters(log, in_memory)
            if cluster[node].configuration.is_quorum(set(voters)):
                return Threat(node, voters, needs_power_loss=False)
    on_disks = {node: one.disk.log for node, one in cluster.nodes.items()}
    for node, log in on_disks.items():
        if lacks(log, committed):
            voters = supporters(log, on_disks)
            configuration = log.configuration_at(log.last_index, cluster.nodes[node].disk.snapshot)
            if configuration.is_quorum(set(voters)):
                return Threat(node, voters, needs_power_loss=True)
    return None


def _threat_to_lease(cluster: CoreCluster, holder: NodeId) -> Threat | None:
    """Return a server that could win before the lease of *holder* must expire (O5)."""

    def is_free(node: NodeId, timer: Timer) -> bool:
        return holder not in cluster._timers.leases_that_expire_before(node, timer)

    free = {
        node: cluster[node].log
        for node in cluster.nodes
        if node != holder and (not cluster[node].is_sticky or is_free(node, Timer.STICKINESS))
    }
    for node, log in free.items():
        voters = supporters(log, free)
        may_start = isinstance(cluster[node].role, Candidate) or is_free(node, Timer.ELECTION)
        if may_start and cluster[node].configuration.is_quorum(set(voters)):
            return Threat(node, voters, needs_power_loss=False)
    return None


def supporters(log: Log, logs: dict[NodeId, Log]) -> list[NodeId]:
    """Return the servers whose *logs* are no more up to date than *log*."""
    last = log.term_at(log.last_index), log.last_index
    return [
        node for node, one in logs.items() if (one.term_at(one.last_index), one.last_index) <= last
    ]


def holds_lease(server: Server) -> bool:
    lease = server.role.lease if isinstance(server.role, Leader) else None
    return lease is not None and lease.held


def lacks(log: Log, entry: EntryId) -> bool:
    """Whether *log* does not hold *entry*, and has not compacted its index either."""
    return entry.index >= log.base.index and not log.agrees_with(entry)
