"""Wait for the nodes of a healed target after its clients have stopped."""

from __future__ import annotations

from dataclasses import replace

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.supervisor import STABLE_SECONDS
from jepsen_lite.run.recovery.observations import OtherCauses, WithoutLoad
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.support.values import counted


async def await_nodes(
    monitors: Monitors, healed_ns: int, within: float, recovery_seconds: float
) -> WithoutLoad:
    """Wait *within* seconds for the nodes to serve, and *recovery_seconds* for them to stay up."""
    cluster = monitors.cluster
    if unready := await cluster.operator.attend(monitors.readiness.await_recovery, within):
        text = "; ".join(filter(None, (cluster.operator.error, unready.text)))
        return WithoutLoad(
            healed_ns=healed_ns,
            unready=replace(unready, text=text),
            other_causes=OtherCauses.of(cluster),
        )
    settled_ns = cluster.now() - healed_ns
    crash_loop = await find_crash_loop(cluster, recovery_seconds)
    return WithoutLoad(healed_ns=healed_ns, settled_ns=settled_ns, crash_loop=crash_loop)


async def find_crash_loop(cluster: BaseCluster, within: float) -> str:
    """Wait until the restarted nodes stay up. Describe those that do not, or return ""."""
    loops = await cluster.supervisor.crash_loops(within)
    return "; ".join(
        f"{node} is in a crash loop: it exited {counted(crashes, 'time')} "
        f"without staying up for {STABLE_SECONDS:g} s"
        for node, crashes in loops.items()
    )
