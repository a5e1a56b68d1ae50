"""Finds an election that would do damage: its winner lacks a committed entry, or breaks a lease.

Such a chance usually passes within a few messages. So a reign looks for one after each commit,
truncation, restart and new lease, and then holds that election at once.
"""

from __future__ import annotations

from typing import NamedTuple

from huffleraft.core import Candidate, Entry, EntryId, Leader, Log, NodeId, Server, Term, Timer
from huffleraft.scripts.cluster import CoreCluster


class Threat(NamedTuple):
    """*candidate* could win with *voters*, perhaps only after they have all lost power."""

    candidate: NodeId
    voters: list[NodeId]
    needs_power_loss: bool


def find_threat(cluster: CoreCluster, committed: list[tuple[Entry, Term]]) -> Threat | None:
    """Return a threat to the *committed* entries or to a lease. A correct core leaves none."""
    for node in cluster.nodes:
        if holds_lease(cluster[node]) and (threat := _threat_to_lease(cluster, node)):
            return threat
    return _threat_to_entry(cluster, committed[-1][0].id) if committed else None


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
