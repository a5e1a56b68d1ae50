"""Pure functions that say whether a control cluster or a repetition can change a run's verdict.

Each takes the saved *ending*, because other components know why the faults stopped.
"""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.run.recovery.decision import decide
from jepsen_lite.run.recovery.observations import Observations
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run_checks.clocks import AHEAD_SECONDS_MIN, seconds_ahead
from jepsen_lite.run_checks.record import RunEnd, StopCode, Symptom


def needs_control(ending: RunEnd, seen: Observations, settings: Settings) -> bool:
    """Return whether an accusation or a doubt rests on errors, which the load may cause."""
    if ending.no_recovery:
        return not (ending.blamed or ending.unexpected_ends or ending.unmodelled)
    has_other_stop = ending.stop not in {None, StopCode.NO_RECOVERY}
    if has_other_stop or not settings.has_control:
        return False
    decision = decide(seen, settings)
    if decision.accuses:
        symptom = decision.suspicion.symptom if decision.suspicion else None
        has_errors = bool(decision.failing_at or decision.stopped_writing)
        rests_on_errors = has_errors or symptom not in {Symptom.WORKER, Symptom.FAILOVER}
        return settings.thorough and not ending.blamed and rests_on_errors
    return any(doubt.needs_control for doubt in decision.doubts)


def needs_repetition(ending: RunEnd, faults: Sequence[FaultRecord]) -> bool:
    """Return whether a repetition of the *faults* can give a run its first finding."""
    has_violation = ending.stop in {StopCode.VIOLATION, StopCode.FAILED_TRIAL}
    has_finding = has_violation or ending.missing or ending.stopped_writing or ending.no_recovery
    may_await_clock = seconds_ahead(faults) >= AHEAD_SECONDS_MIN
    has_other_cause = ending.unexpected_ends or ending.unmodelled or may_await_clock
    return bool(ending.suspicion and faults and not (has_finding or has_other_cause))
