"""Notices that the other nodes in the bootstrap list belong to another cluster.

A restore creates a cluster of one. If it runs with a member's options, it takes that member's
clients, and has no peer to dial that could refuse it. Only the bootstrap list shows that the
operator expects it to have peers.

The list alone is not an error, because a restored cluster may reuse the old ids and options.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

import anyio

from huffleraft.core import Log, NodeId
from huffleraft.errors import HuffleraftError, OtherCluster
from huffleraft.errors.exits import MarkFile
from huffleraft.node.ports import Recovered
from huffleraft.node.runtime.peers.dialling import identify
from huffleraft.node.runtime.peers.handshake import INQUIRY_BOOT, Member, OtherClusterRefused
from huffleraft.node.runtime.peers.network import PeerNetwork
from huffleraft.node.service.parts import OpenedNode
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.tls.credentials import Credentials
from huffleraft.raftstore.lifecycle.last_start import StartOptions
from huffleraft.raftstore.lifecycle.marks import Mark

_log = logging.getLogger("huffleraft.node")

RESTORED_ADDRESS: Final = "restored:0"
"""A placeholder for a restored node's address, which is not known until the node first starts."""


def listed_peers(
    node_id: NodeId, bootstrap: Mapping[NodeId, str] | None, options: StartOptions
) -> dict[NodeId, str]:
    """Return the other nodes in *bootstrap*, if this node runs at the place that it has there."""
    if options.advertise:
        is_in_place = options.advertise == options.listed
    else:  # the host may be a name in the list, and a wildcard in the socket
        is_in_place = options.listen.rpartition(":")[2] == options.listed.rpartition(":")[2]
    if not (bootstrap and options.listen and is_in_place):
        return {}
    return {peer: address for peer, address in bootstrap.items() if peer != node_id}


async def check_restored_start(
    disk: Path | MemoryDisk,
    recovered: Recovered,
    peers: Mapping[NodeId, str],
    credentials: Credentials | None,
    timeout: float,
) -> None:
    """Raise OtherCluster at a restored node's first start, if a quorum of *peers* still runs."""
    assert OtherCluster.exits_as.mark is not None, "a restart must be refused too"
    mark, node_id = Mark(disk, OtherCluster.exits_as.mark), recovered.node_id
    if not peers or not _is_newly_restored(recovered):
        if mark.read() is not None:
            mark.remove()
        return
    require_no_other_cluster(disk, recovered)
    restored = f"{node_id} was restored as a new cluster"
    me = Member(recovered.cluster_id, node_id, INQUIRY_BOOT, credentials=credentials)
    foreign = await _find_foreign(me, peers, timeout)
    if 2 * len(foreign) > len(peers) + 1:
        error = OtherCluster(f"{restored}, but {' and '.join(foreign)} run in another one")
        mark.write(f"{error}\n")
        raise error
    _log.warning("%s, so its bootstrap list is ignored; the other nodes must join it", restored)


def require_no_other_cluster(disk: Path | MemoryDisk, recovered: Recovered) -> None:
    """Raise OtherCluster if *disk* has a mark that applies to a start with a bootstrap list."""
    mark = Mark(disk, MarkFile.OTHER_CLUSTER)
    if mark.read() is not None and _is_newly_restored(recovered):
        raise OtherCluster(
            f"{recovered.node_id} was restored as a new cluster, but an earlier start met another "
            f"one, and wrote {mark}"
        )


def _is_newly_restored(recovered: Recovered) -> bool:
    log = Log(recovered.base, recovered.entries)
    configuration = log.configuration_at(log.last_index, recovered.snapshot)
    return configuration.address_of(recovered.node_id) == RESTORED_ADDRESS


async def watch_listed_peers(opened: OpenedNode, network: PeerNetwork) -> None:
    """Report the listed peers that run in another cluster, until all of them have been members."""
    me = Member(opened.cluster_id, opened.server.id, INQUIRY_BOOT, credentials=opened.credentials)
    timeout = opened.settings.dial_timeout
    while outsiders := {
        peer: address
        for peer, address in opened.listed_peers.items()
        if peer not in opened.server.configuration.members and not opened.node.has_left(peer)
    }:
        for peer in await _find_foreign(me, outsiders, timeout):
            is_news = peer not in opened.node.report.refused_peers
            why = network.gate.refuse_other_cluster(peer, f"{peer} is in the bootstrap list")
            if is_news:
                _log.warning("%s", why)
        await anyio.sleep(timeout)


async def _find_foreign(me: Member, peers: Mapping[NodeId, str], timeout: float) -> list[NodeId]:
    """Return those of *peers* at whose addresses a node of another cluster responds."""
    foreign = []

    async def ask(peer: NodeId) -> None:
        with suppress(HuffleraftError):
            try:
                await identify(me, peers[peer], timeout, callee=peer)
            except OtherClusterRefused:
                foreign.append(peer)

    async with anyio.create_task_group() as tasks:
        for peer in peers:
            tasks.start_soon(ask, peer)
    return sorted(foreign)
