"""Give a kind of fault the needs of its row, and find out whether a cluster meets them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Final, assert_never

from jepsen_lite.machine.cluster.clock_changes import unchangeable_clocks
from jepsen_lite.machine.proxy.network import DisturbableNetwork, LossyNetwork, TraceableNetwork
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.kinds import Kind, fits
from jepsen_lite.nemeses.table import Need
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.outcome.gaps import Gap, GapCode

if TYPE_CHECKING:
    from jepsen_lite.machine.cluster.interface import BaseCluster
    from jepsen_lite.nemeses.series import Series

OBSTACLES: Final = (
    GapCode.NO_PEER_TRAFFIC,
    GapCode.MACHINE_CANNOT,
    GapCode.MAY_NOT_LOOK,
    GapCode.OUT_OF_REACH,
    GapCode.NOT_APPLICABLE,
)
"""The codes of the gaps that explain why a fault could not have its effect."""


def why_unusable(kind: Kind, cluster: BaseCluster, size: int) -> Gap | None:
    """Return a gap if *kind* cannot be used on *cluster*, which normally has *size* nodes."""
    obstacle = kind.obstacle(cluster) if kind.obstacle else None
    if isinstance(obstacle, Gap):
        return replace(obstacle, subject=kind.name)
    if obstacle:
        return Gap(GapCode.OUT_OF_REACH, kind.name, obstacle)
    if not fits(kind, size):
        return Gap(GapCode.NOT_APPLICABLE, kind.name, "that needs more nodes")
    return None


def needs_of(name: str) -> Callable[[BaseCluster], Gap | None]:
    """Return a `Kind.obstacle` that checks what the table requires for the kind *name*."""
    row = BUILT_IN[name]

    def obstacle(cluster: BaseCluster) -> Gap | None:
        unmet = filter(None, (_unmet(need, name, cluster) for need in row.needs))
        return row.too_few_nodes(len(cluster.nodes)) or next(unmet, None)

    return obstacle


def series_kind(
    name: str,
    series: Callable[[Series], Awaitable[None]] | None,
    track: Track = Track.PROCESSES,
    *,
    optional: bool = False,
) -> Kind:
    """Return a kind that runs *series* while no other fault is active, and has its row's needs."""
    row = BUILT_IN[name]
    return Kind(
        name,
        track,
        aim=lambda _view, _rng: None,
        takes=lambda size: size,
        obstacle=needs_of(name),
        series=series,
        alone=True,
        optional=optional,
        needs_disks=row.needs_disks,
        needs_fuse=Need.FUSE in row.needs,
    )


def _unmet(need: Need, name: str, cluster: BaseCluster) -> Gap | None:
    def unless(is_met: bool, reason: str, remedy: str = "") -> Gap | None:
        return None if is_met else Gap(GapCode.NOT_APPLICABLE, name, reason, remedy)

    network = cluster.proxy
    match need:
        case Need.CUTS:
            problem = getattr(network, "cannot_cut", None)
            return Gap(GapCode.MACHINE_CANNOT, name, problem) if problem else None
        case Need.CLOCKS:
            return unchangeable_clocks(cluster)
        case Need.CONNECTIONS:
            reason = "this network has no connections"
            return unless(isinstance(network, DisturbableNetwork), reason)
        case Need.PROXY:
            return unless(isinstance(network, TraceableNetwork), "this network has no proxy")
        case Need.PACKET_LOSS:
            reason = "this network cannot drop single messages"
            return unless(isinstance(network, LossyNetwork), reason, "use --network namespaces")
        case Need.MEMBER_HOOKS:
            reason = "the target does not define add_member() and remove_member()"
            return unless(cluster.can_replace, reason)
        case Need.DISKS | Need.FUSE | Need.LEADER:  # These are checked before the nodes start.
            return None
        case _:
            assert_never(need)
