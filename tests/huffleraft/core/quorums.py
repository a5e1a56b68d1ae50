"""Finds the nodes that a cluster can lose and still make progress."""

from __future__ import annotations

from collections.abc import Iterator

from huffleraft.core import AppendEntriesRequest, Configuration, NodeId
from huffleraft.scripts.cluster import CoreCluster


def who_may_be_missed(cluster: CoreCluster, first: int) -> set[NodeId]:
    """Return a maximal set of nodes that can fail while every configuration keeps a quorum.

    The set is built greedily, in order of node name, starting at position *first*.
    """
    known = [one for node in cluster.nodes for one in _configurations(cluster, node)]
    known.extend(_on_their_way(cluster))
    nodes = sorted(cluster.nodes)
    first %= len(nodes)
    here = set(nodes)
    for node in nodes[first:] + nodes[:first]:
        if all(one.is_quorum(here - {node}) for one in known):
            here.remove(node)
    return set(nodes) - here


def _configurations(cluster: CoreCluster, node: NodeId) -> Iterator[Configuration]:
    """Yield every configuration that *node* may still use, from its disk and its memory."""
    disk, server = cluster.nodes[node].disk, cluster.nodes[node].server
    images = [(disk.log, disk.snapshot)]
    if server is not None:
        images.append((server.log, server.snapshot))
    for log, snapshot in images:
        included = 0 if snapshot is None else snapshot.last_included_index
        for _, configuration in log.configurations_since(included, snapshot):
            if configuration.members:
                yield configuration


def _on_their_way(cluster: CoreCluster) -> Iterator[Configuration]:
    """Yield the configurations in undelivered AppendEntries requests.

    These may no longer be in any node's log.
    """
    for packet in cluster.network:
        if isinstance(packet.message, AppendEntriesRequest):
            for entry in packet.message.entries:
                if isinstance(entry.payload, Configuration):
                    yield entry.payload
