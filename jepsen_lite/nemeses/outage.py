"""The fault `outage`, in which the host of a dependency dies without a word, and stays away.

It finds callers that wait forever on a half-open connection, that give up reconnecting, or that
never connect if the dependency is away when they start.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from jepsen_lite.machine.proxy.network import BreakableNetwork, BypassableNetwork
from jepsen_lite.nemeses.calls import Calls
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.outcome.gaps import Gap, GapCode

if TYPE_CHECKING:
    from jepsen_lite.machine.cluster import BaseCluster
    from jepsen_lite.nemeses.series import Series

# ruff: noqa: D102  # `Action` documents the methods and their arguments

NAME: Final = "outage"

ABSENCE_SHARE: Final = 0.9
"""The length of an outage, as a share of `recovery_seconds`. A caller that doubles its delay after
each attempt may need as long again, and must still be in time."""

WRITES_AFTER: Final = 50
"""The writes that follow an outage. They use the idle connections of a caller's pool."""

_NO_CALLS: Final = Gap(GapCode.NOT_APPLICABLE, NAME, "no node opened a TCP connection to another")
_BYPASSED: Final = Gap(
    GapCode.OUT_OF_REACH,
    NAME,
    "a connection between nodes bypassed the proxy, so it could not be left half open",
    "make the nodes dial the public ports, or use --network namespaces",
)


class Outage(Kill, frozen=True):
    """Kill *nodes*, and leave the connections that other nodes have opened to them half open.

    Until the system has recovered, a node that depends on them is restarted whenever it exits.
    """

    verbs = (NAME,)
    needs_length = True
    excuses_failures = True

    async def needs_lull(self, cluster: BaseCluster) -> bool:
        """A busy worker would send data, and get a reset. An idle one waits in its long poll."""
        roles, callers = cluster.roles, (await Calls.of(cluster)).callers(self.nodes)
        return any(node in roles and not roles[node].clients for node in callers)

    async def apply(self, injection: Injection) -> None:
        cluster = injection.cluster
        if not isinstance(cluster.proxy, BreakableNetwork):
            raise self.unsupported()
        cluster.supervisor.excuse((await Calls.of(cluster)).dependents(self.nodes))
        injection.note(half_open=await cluster.proxy.vanish(self.nodes))
        await super().apply(injection)

    async def undo(self, injection: Injection) -> None:
        exits = injection.cluster.supervisor.excused
        injection.note(exited=tuple(sorted(filter(exits.get, exits))) or None)
        await super().undo(injection)

    def describe(self, effect: FaultEffect) -> Iterable[str]:
        if (count := effect.half_open) is not None:
            yield f"{count:,} connection{'s' * (count != 1)} stayed half open"
        for node in effect.exited or ():
            yield f"{node} exited meanwhile, and was restarted"


async def outages(series: Series) -> None:
    """Take away each role that others call. If all nodes are peers, take away one of them."""
    await _is_bypassed(series.cluster)  # The first call starts the watch.
    await series.hold(1 / 3)
    await series.await_leader()
    calls = await Calls.of(series.cluster)
    for nodes, restarted in list(_of_roles(calls, series)) or _of_a_peer(calls):
        await _take_away(series, nodes, restarted)
    if await _is_bypassed(series.cluster):
        series.gap = _BYPASSED
    elif not calls.links:
        series.gap = _NO_CALLS


def _of_roles(calls: Calls, series: Series) -> Iterator[tuple[tuple[str, ...], list[str]]]:
    """Yield the nodes of each outage, and the callers that restart during it.

    Each calling role must both keep a connection and restart, so a single node needs two outages.
    """
    for nodes in calls.by_role(series.nodes):
        if roles := calls.by_role(calls.callers(nodes)):
            yield nodes, [series.rng.choice(role) for role in roles if len(role) > 1]
        if singles := [role[0] for role in roles if len(role) == 1]:
            yield nodes, singles


def _of_a_peer(calls: Calls) -> Iterator[tuple[tuple[str, ...], list[str]]]:
    """Choose the leader, or the node with the most callers. A restart could break the quorum."""
    if called := Counter(link.target for link in calls.links):
        leader = calls.cluster.leader()
        yield (max(called, key=lambda node: (node == leader, called[node])),), []


async def _take_away(series: Series, nodes: tuple[str, ...], restarted: Sequence[str]) -> None:
    seconds = ABSENCE_SHARE * series.observer.recovery_seconds
    await series.acknowledgement()
    async with series.fault(series.kind, Outage(nodes)):
        await asyncio.sleep(seconds / 10)
        for node in restarted:
            if not series.cluster.supervisor.excused.get(node):  # Otherwise, it restarts anyway.
                async with series.fault("restart", Kill((node,))):
                    pass
        await asyncio.sleep(seconds * 9 / 10)
    await series.recovery()
    await asyncio.gather(series.hold(1), series.observer.writes(WRITES_AFTER, seconds))
    await series.gate.recheck(f"after the fault {series.kind} was healed")


async def _is_bypassed(cluster: BaseCluster) -> bool:
    found = await cluster.proxy.bypasses() if isinstance(cluster.proxy, BypassableNetwork) else ()
    return any(not one.is_udp for one in found)


OUTAGE: Final = series_kind(NAME, outages, optional=True)
