"""The fault `outage`, in which a dependency restarts, hangs, stalls, and dies silently.

Each step is done to every called role before the next begins, so the cheapest findings come first.
Only the last step restarts callers, which would refill a pool that has leaked.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Final

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.machine.proxy.network import BypassableNetwork
from jepsen_lite.nemeses.built_in import BUILT_IN, PAUSES
from jepsen_lite.nemeses.calls import Calls
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.faults.dependencies import Hang, Outage, Restart
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import fault_names

if TYPE_CHECKING:
    from jepsen_lite.machine.cluster.interface import BaseCluster
    from jepsen_lite.nemeses.series import Series
    from jepsen_lite.target import Target

NAME: Final = "outage"

ABSENCE_SHARE: Final = 0.9
"""The length of an outage, as a share of `recovery_seconds`. A caller that doubles its delay after
each attempt may need as long again, and must still be in time."""

HANG_SHARE: Final = 0.5
"""The length of a hang, as a share of `recovery_seconds`. It outlasts the usual timeouts.

A restart lasts as long, because a caller whose connection was closed may give up after a few
seconds of refused connections."""

STALLS: Final = (1, 0.4, 0.7, 0.4, 0.4, 1, 0.4, 0.7, 0.4, 0.7)
"""The length of each stall, as a share of a fault. Each may cost a pool only one connection."""

_SILENCES: Final = (*PAUSES, "isolate", "one-way", "halves", "bridge", "churn", "cut-mid-request")
"""The faults by which a target promises to survive a node that does not respond."""

WRITES_AFTER: Final = 50
"""The writes that follow an outage. They use the idle connections of a caller's pool."""

_NO_CALLS: Final = Gap(GapCode.NOT_APPLICABLE, NAME, "no node opened a TCP connection to another")
_BYPASSED: Final = Gap(
    GapCode.OUT_OF_REACH,
    NAME,
    "a connection between nodes bypassed the proxy, so it could not be left half open",
    "make the nodes dial the public ports, or use --network namespaces",
)
_NO_HANGS: Final = Gap(
    GapCode.METHOD_LIMIT,
    NAME,
    "no dependency hung or stalled, because the faults include neither pauses nor partitions",
    f"use --faults {NAME} if your system should survive that",
)
_BRIEF: Final = Gap(
    GapCode.METHOD_LIMIT,
    NAME,
    "it lasted only for fault_seconds, because a lock might have expired",
    f"use --faults {NAME} if your locks outlast recovery_seconds",
)


def milder_outage(
    target: Target, usual: Collection[str], *, is_optional: bool, holds_locks: bool
) -> Kind:
    """Return the form of the kind for a system that has not promised to survive it."""
    series = partial(
        _outages,
        is_brief=holds_locks,
        spares_replicas=is_optional and not _survives_several_kills(target),
        may_hang=not is_optional or any(one.name in usual for one in BUILT_IN.kinds(_SILENCES)),
    )
    return series_kind(NAME, series, optional=True)


def _survives_several_kills(target: Target) -> bool:
    """Return whether the usual faults of *target* kill more than one node at a time."""
    known = BUILT_IN.names()
    usual = {row.name for name in fault_names(target.faults) for row in known.get(name, ())}
    kills = {kind.name for kind in BUILT_IN.kinds(fault_names(BUILT_IN[NAME].follows or ()))}
    return bool((usual & kills) - {"kill-one", "kill-leader"})


async def _outages(
    series: Series, *, is_brief: bool = False, spares_replicas: bool = False, may_hang: bool = True
) -> None:
    """Take away each role that others call. If all nodes are peers, take away one of them.

    If *is_brief* is true, no step lasts longer than other faults. If *spares_replicas* is true, a
    role with failover loses only one node, and no caller restarts meanwhile.
    """
    await _is_bypassed(series.cluster)  # The first call starts the watch.
    await series.hold(1 / 3)
    await series.await_leader()
    calls = await Calls.of(series.cluster)
    seconds = series.seconds if is_brief else ABSENCE_SHARE * series.observer.recovery_seconds
    planned = list(_of_roles(calls, series.rng, spares_replicas=spares_replicas))
    called = {nodes: calls.callers(nodes) for nodes, _ in planned}
    hang = series.seconds if is_brief else HANG_SHARE * series.observer.recovery_seconds
    for nodes in called:
        await _step(series, "restart", Restart(nodes), nodes, [max(hang, series.seconds)])
    steps = {"hang": [hang], "stall": [min(share * series.seconds, hang) for share in STALLS]}
    for step, lengths in steps.items() if may_hang else ():
        for nodes, callers in called.items():
            if links := _links_between(nodes, callers):
                await _step(series, step, Hang(links, resets=()), nodes, lengths)
    if calls.links and not planned:  # A restart of another peer could break the quorum.
        planned.append(((calls.most_called(series.nodes),), []))
    for nodes, restarted in planned:
        await _take_away(series, nodes, restarted, seconds)
    if await _is_bypassed(series.cluster):
        series.gap = _BYPASSED
    elif not calls.links:
        series.gap = _NO_CALLS
    elif is_brief:
        series.gap = _BRIEF
    elif called and not may_hang:
        series.gap = _NO_HANGS


def _of_roles(
    calls: Calls, rng: Random, *, spares_replicas: bool
) -> Iterator[tuple[tuple[str, ...], list[str]]]:
    """Yield the nodes of each outage, and the callers that restart during it.

    Each calling role must both keep a connection and restart, so a single node needs two outages.
    A restart also erases damage, such as a stale cache. So the outages that restart a single node
    come first, and a larger role always restarts the same node.
    """
    targets = calls.cluster.targets()
    order = rng.sample(targets, len(targets))
    later: list[tuple[tuple[str, ...], list[str]]] = []
    for nodes in calls.by_role(targets):
        if not (roles := calls.by_role(calls.callers(nodes))):
            continue
        if spares_replicas and calls.cluster.essential().isdisjoint(nodes):
            later.append(((calls.most_called(nodes),), []))
            continue
        later.append((nodes, [min(role, key=order.index) for role in roles if len(role) > 1]))
        if singles := [role[0] for role in roles if len(role) == 1]:
            yield nodes, singles
    yield from later


def _links_between(nodes: Sequence[str], callers: Sequence[str]) -> tuple[Link, ...]:
    pairs = ((node, caller) for node in nodes for caller in callers)
    return tuple(Link(*ends) for pair in pairs for ends in (pair, pair[::-1]))


async def _step(
    series: Series, step: str, fault: Restart | Hang, nodes: Sequence[str], lengths: Sequence[float]
) -> None:
    """Inject *fault* once for each of *lengths*. The system must work again after each time."""
    kind = f"{NAME}-{step}"
    for number, seconds in enumerate(lengths, 1):
        await series.acknowledgement()
        async with series.fault(kind, fault, nodes):
            await asyncio.sleep(seconds)
        excused = tuple(series.cluster.supervisor.excused)
        await series.gate.after_fault(kind, closely=number == len(lengths))
        series.cluster.supervisor.excuse(excused)  # One may notice so short a fault only later.


async def _take_away(
    series: Series, nodes: tuple[str, ...], restarted: Sequence[str], seconds: float
) -> None:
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


OUTAGE: Final = series_kind(NAME, _outages, optional=True)
