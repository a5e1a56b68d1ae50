"""Leave the faults that aim at elections out of `all`, if a target's roles evidently hold none."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.catalogue import kinds_named, table_for
from jepsen_lite.nemeses.table import ALL
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.target import Target

_REASON: Final = "the roles showed no sign of elections"
_REMEDY: Final = "define leader() or name these faults to inject them"


async def may_elect(cluster: BaseCluster, writers: int) -> bool:
    """Return whether the nodes may elect a leader. *writers* of them have accepted writes.

    Voters talk to each other, although they may have different roles, as an arbiter does. Nodes
    that compete for a lease in a database do not, but then some of them are standbys. A dependency
    that has no failover, and that nothing calls, is only unused.
    """
    roles = cluster.roles
    if not roles or cluster.names_leader or writers < len(cluster.with_clients()):
        return True
    used = [one.link for one in (await cluster.proxy.report()).links if one.bytes_passed]
    links = [(one.source, one.target) for one in used if CLIENTS not in {one.source, one.target}]
    called = {one.target for one in used}
    idle = {node for node in cluster.essential() - called if not roles[node].clients}
    if idle.union(*links) != roles.keys():
        return True  # The clients may form the quorum, or a voter may not have spoken yet.
    pairs = ((roles[source], roles[target]) for source, target in links if source != target)
    return any(one == other or (one.failover and other.failover) for one, other in pairs)


def election_gaps(names: Sequence[str], target: Target) -> list[Gap]:
    """Return a gap for each fault that aims at elections, and that *names* select only by `all`."""
    selected = kinds_named(names, target)
    named = kinds_named([name for name in names if name != ALL], target)
    return [
        Gap(GapCode.NOT_APPLICABLE, row.name, _REASON, _REMEDY)
        for row in table_for(target)
        if row.for_elections and row.kind in selected and row.kind not in named
    ]
