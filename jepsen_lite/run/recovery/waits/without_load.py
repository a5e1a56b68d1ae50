"""Wait for the nodes of a healed target after its clients have stopped."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.supervisor import STABLE_SECONDS
from jepsen_lite.run.recovery.decision import Decision, decide
from jepsen_lite.run.recovery.observations import Observations, OtherCauses, UnderLoad, WithoutLoad
from jepsen_lite.run.recovery.problem import Lack
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.waits.clock import stage_seconds
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.support.values import counted


async def await_nodes(
    monitors: Monitors, seen: Observations, settings: Settings, settle_seconds: float
) -> WithoutLoad:
    """Wait until the nodes are ready and serve requests, and then let the replicas catch up."""
    cluster, known = monitors.cluster, decide(seen, settings)
    healed_ns = seen.under_load.healed_ns or cluster.now()
    has_failed = _is_accused(known, seen.under_load) or (
        _was_awaited_in_vain(monitors, known, seen.under_load) and not settings.thorough
    )
    within = stage_seconds(settings.recovery_seconds, has_failed=has_failed)
    if unready := await cluster.operator.attend(monitors.readiness.await_recovery, within):
        text = "; ".join(filter(None, (cluster.operator.error, unready.text)))
        observed = WithoutLoad(
            healed_ns=healed_ns,
            unready=replace(unready, text=text),
            other_causes=OtherCauses.of(cluster),
        )
    else:
        settled_ns = cluster.now() - healed_ns
        crash_loop = await find_crash_loop(cluster, settings.recovery_seconds)
        observed = WithoutLoad(healed_ns=healed_ns, settled_ns=settled_ns, crash_loop=crash_loop)
    if not (_lacks_only_workers(monitors) or _has_awaited_jobs(known)):
        await asyncio.sleep(settle_seconds)
    return observed


async def find_crash_loop(cluster: BaseCluster, within: float) -> str:
    """Wait until the restarted nodes stay up. Describe those that do not, or return ""."""
    loops = await cluster.supervisor.crash_loops(within)
    return "; ".join(
        f"{node} is in a crash loop: it exited {counted(crashes, 'time')} "
        f"without staying up for {STABLE_SECONDS:g} s"
        for node, crashes in loops.items()
    )


def _is_accused(known: Decision, under_load: UnderLoad) -> bool:
    """Return whether a wait is pointless. If only jobs were missing, the nodes must still serve."""
    is_accused = under_load.no_recovery or known.stopped_writing or known.missing
    return bool(is_accused) and not _has_awaited_jobs(known)


def _was_awaited_in_vain(monitors: Monitors, known: Decision, under_load: UnderLoad) -> bool:
    """Return whether a gate has given up on some nodes. Only a finding needs another wait."""
    stayed_unready = bool(monitors.readiness.missing) and under_load.had_second_wait
    return bool(known.unwritten) and (stayed_unready or _lacks_only_workers(monitors))


def _has_awaited_jobs(known: Decision) -> bool:
    return known.problem.lack is Lack.WORK


def _lacks_only_workers(monitors: Monitors) -> bool:
    """Return whether the latest wait for readiness failed only at nodes without clients."""
    missing = set(monitors.readiness.missing)
    return bool(missing) and missing.isdisjoint(monitors.cluster.with_clients())
