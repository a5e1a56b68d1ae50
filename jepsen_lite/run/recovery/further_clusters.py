"""Pure functions that say whether a control cluster or a repetition can change a run's verdict.

Each takes the saved *ending*, because other components know why the faults stopped.
"""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.run.recovery.decision import Decision, decide
from jepsen_lite.run.recovery.observations import Observations
from jepsen_lite.run.recovery.problem import State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.statistics.samples import is_refusal, later_half
from jepsen_lite.run_checks.clocks import seconds_ahead
from jepsen_lite.run_checks.record import RunEnd, StopCode


def needs_control(ending: RunEnd, seen: Observations, settings: Settings) -> bool:
    """Return whether refusals, which may be by design, are behind an accusation or a doubt."""
    has_other_stop = ending.stop not in {None, StopCode.NO_RECOVERY}
    if has_other_stop or not settings.has_control:
        return False
    decision = decide(seen, settings)
    if decision.accuses:
        return settings.thorough and not ending.blamed and _rests_on_refusals(decision, seen)
    return any(doubt.is_about_refusals for doubt in decision.doubts)


def needs_repetition(ending: RunEnd, faults: Sequence[FaultRecord]) -> bool:
    """Return whether a repetition of the *faults* can give a run its first finding."""
    has_violation = ending.stop in {StopCode.VIOLATION, StopCode.FAILED_TRIAL}
    has_finding = has_violation or ending.missing or ending.stopped_writing or ending.no_recovery
    has_other_cause = ending.unexpected_ends or ending.unmodelled or seconds_ahead(faults) >= 1
    return bool(ending.suspicion and faults and not (has_finding or has_other_cause))


def _rests_on_refusals(decision: Decision, seen: Observations) -> bool:
    """Return whether the accused nodes serve some requests, and only refuse the others."""
    errors: list[str] = []
    if seen.without_load:
        errors += seen.without_load.probe_errors
    if seen.final_reads:
        errors += seen.final_reads.unread_nodes.values()
    if decision.problem.state is not State.WORKS:
        latest = [one for samples in decision.failing.values() for one in later_half(samples)]
        if all(one.failed for one in latest):
            return False
        errors += [one.error for one in latest if one.failed]
    return bool(errors) and all(map(is_refusal, errors))
