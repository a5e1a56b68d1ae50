"""The fault `forget-connections`: a cut that ends as if a firewall had lost its state."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final, Protocol, runtime_checkable

from huffleraft.node.settings import NodeSettings
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.faults import Cut, isolation
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.series import Series
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.run_checks.progress import TIMEOUTS_MAX

SILENT_SECONDS: Final = NodeSettings().link_dead
"""How long the nodes need to notice. This time is not taken from the other faults."""


@runtime_checkable
class ForgetfulNetwork(Protocol):
    """A network that can lose connections without telling their ends."""

    def forget_connections(self, links: Iterable[Link]) -> None:
        """Make the connections over *links* silent for ever. New connections work."""


async def forget_connections(series: Series) -> None:
    """Isolate the leader, heal the cut without its connections, and require the node to return.

    The nodes get `SILENT_SECONDS` more time than after other faults. No other fault may begin
    meanwhile, because a restart or a reset would hide a node that never notices. Raise
    `ClusterNotReady` if the cluster does not recover.
    """
    cluster, network = series.cluster, series.cluster.proxy
    assert isinstance(cluster, Cluster), "only the workload `mixed` has this kind"
    assert isinstance(network, ForgetfulNetwork), "only simulated runs have this kind"
    node = await series.leader()
    cut = Cut(isolation(node, series.nodes))
    async with series.fault(series.kind, cut, (node,)):
        await series.hold(1 / 2)
        network.forget_connections(cut.links)
    await asyncio.sleep(SILENT_SECONDS)
    if problem := await cluster.why_unready(TIMEOUTS_MAX * cluster.config.election_timeout):
        raise ClusterNotReady(f"the forgotten connections of {node} were not replaced: {problem}")


FORGET_CONNECTIONS: Final = Kind(
    "forget-connections",
    Track.NETWORK,
    aim=lambda _view, _rng: None,
    takes=lambda _: 1,
    series=forget_connections,
    alone=True,
)
