"""Pure functions that say whether the waits without load can still change a run's verdict.

*unready* has the nodes that the latest wait for readiness lacked, and *served* those with clients.
"""

from __future__ import annotations

from collections.abc import Collection

from jepsen_lite.run.recovery.decision import decide
from jepsen_lite.run.recovery.observations import Observations
from jepsen_lite.run.recovery.problem import Lack
from jepsen_lite.run.recovery.settings import Settings


def has_failed(
    seen: Observations, settings: Settings, unready: Collection[str], served: Collection[str]
) -> bool:
    """Return whether a whole wait for the nodes is pointless."""
    known = decide(seen, settings)
    is_accused = known.no_recovery or known.stopped_writing or known.missing
    if is_accused and known.problem.lack is not Lack.WORK:
        return True  # If only jobs were missing, the nodes must still serve.
    if settings.thorough or not known.unwritten:
        return False  # After a gate has given up, only a finding needs another wait.
    return bool(unready and seen.under_load.had_second_wait) or _are_workers(unready, served)


def needs_settling(
    seen: Observations, settings: Settings, unready: Collection[str], served: Collection[str]
) -> bool:
    """Return whether the replicas need time to catch up. A wait for workers has given them that."""
    has_awaited_jobs = decide(seen, settings).problem.lack is Lack.WORK
    return not (has_awaited_jobs or _are_workers(unready, served))


def _are_workers(unready: Collection[str], served: Collection[str]) -> bool:
    return bool(unready) and set(unready).isdisjoint(served)
