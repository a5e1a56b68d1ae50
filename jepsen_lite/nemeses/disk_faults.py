"""The kinds of fault in which one node's disk misbehaves.

The node may stop, or refuse its damaged data. It is then repaired and restarted, as an operator
would do. It must not lose an acknowledged write, or serve a wrong one.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.disks.values import Trouble
from jepsen_lite.nemeses.faults import BitFlip, DiskTrouble, Fault, Kill, PowerLoss
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.nemeses.series import RECOVERY_FACTOR, Series


@asynccontextmanager
async def _victim(series: Series) -> AsyncIterator[str]:
    """Yield the leader or the next node of a healthy cluster. Bring it back after the block."""
    if problem := await series.gate.readiness():
        raise ClusterNotReady(f"the cluster was not ready before {series.kind}: {problem}")
    wants_leader, node = series.rng.choice((True, False)), series.rng.choice(series.nodes)
    node = await series.node_with_data(await series.leader() if wants_leader else node)
    yield node
    await bring_back(series, node)
    await series.recovery()


async def bring_back(series: Series, node: str) -> None:
    """Wait until the system works again. If it does not by itself, repair and restart *node*."""
    gate, patience = series.gate, series.seconds * RECOVERY_FACTOR
    if node in series.cluster.damaged:
        if not await gate.readiness(patience) and await series.observer.service(series.seconds):
            return
        await series.cluster.repair([node])
    if problem := await gate.readiness():
        raise ClusterNotReady(
            f"{node} did not come back after {series.kind}, although its disk was repaired; check "
            f"whether it damaged its data itself: {problem}"
        )


async def _while_running(series: Series, node: str) -> None:
    """Wait for the duration of a fault, or until *node* has exited."""
    cluster = series.cluster
    await cluster.until(lambda: node not in cluster.running(), series.seconds)


async def _trouble(series: Series, trouble: Trouble) -> None:
    """Let a disk misbehave. Unless it is only slow, do that twice, with different endings.

    The first time, the node is stopped before the disk recovers, because its next write could
    otherwise cover up the damage. The second time, it has to go on from where the errors left it.
    """
    for is_stopped in (False,) if trouble is Trouble.SLOW else (True, False):
        async with _victim(series) as node:
            was_damaged = node in series.cluster.damaged
            async with series.fault(series.kind, DiskTrouble(node, trouble)) as active:
                await _while_running(series, node)
                if is_stopped and node in series.cluster.running():
                    await _stop(series, node, trouble, keep_down=(node,))
            if trouble is Trouble.FAILING_SYNC and active.record.did_bite and not is_stopped:
                await bring_back(series, node)
                await _stop(series, node, trouble)
        if not was_damaged and (trouble is Trouble.FULL or not active.record.did_bite):
            series.cluster.damaged.discard(node)  # Nothing on its disk has changed behind its back.


async def _stop(
    series: Series, node: str, trouble: Trouble, keep_down: Collection[str] = ()
) -> None:
    """Kill *node*. What a failed sync has dropped stays readable, so then also cut its power."""
    fault: Fault
    if trouble is Trouble.FAILING_SYNC:
        name, fault = "power-loss-one", PowerLoss((node,), series.rng.getrandbits(32))
    else:
        name, fault = "kill-one", Kill((node,))
    async with series.fault(name, fault, keep_down=keep_down):
        pass


async def _flip(series: Series) -> None:
    """Flip a bit. If the node serves with it, the damage stays for the clients to find."""
    seed = series.rng.getrandbits(32)
    async with _victim(series) as node, series.fault(series.kind, BitFlip(node, seed)):
        await series.gate.readiness(series.seconds * RECOVERY_FACTOR, restart=False)
        await _while_running(series, node)


DISK_FULL: Final = series_kind("disk-full", partial(_trouble, trouble=Trouble.FULL))
FSYNC_ERROR: Final = series_kind("fsync-error", partial(_trouble, trouble=Trouble.FAILING_SYNC))
SLOW_DISK: Final = series_kind("slow-disk", partial(_trouble, trouble=Trouble.SLOW))
BIT_FLIP: Final = series_kind("bit-flip", _flip)
