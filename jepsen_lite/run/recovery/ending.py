"""Put a decision on recovery, and the facts behind it, into the fields of a run's ending."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.recovery.decision import Decision, decide
from jepsen_lite.run.recovery.judgement import Doubt
from jepsen_lite.run.recovery.observations import FinalReads, Observations, Unseen
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run_checks.record import STOPPED, CatchUp, RunEnd, Symptom
from jepsen_lite.support.folders import CONTROL

_IF_STANDBY: Final = "read the log, unless this is a standby"
_UNSEEN: Final = {
    Unseen.ONLY_STARTED: ("", ""),
    Unseen.NO_NAMED_JOBS: (
        "",
        "list the finished jobs by node.name, or define ready() if it takes no jobs",
    ),
    Unseen.IDLE: ("no work was seen, which is normal only for a standby", _IF_STANDBY),
    Unseen.STOPPED: (
        "it finished some jobs and then no more for a long time, so it may be stuck",
        _IF_STANDBY,
    ),
    Unseen.ONLY_ERRORS: ("it answered another node only with errors", _IF_STANDBY),
    Unseen.ABSENT: (
        "it did not rejoin, so later faults waited only for a write",
        "define intervene() to repair it",
    ),
}
"""The reason and the remedy of each gap `work-unseen`. An empty one is that of the code."""

_BACKLOG: Final = Gap(
    GapCode.PARTLY_CHECKED,
    "the jobs between faults",
    "the workers did not catch up, so a restart may have released a stuck job",
    "lower --rate, or raise the target's recovery_seconds",
)


def with_recovery(ending: RunEnd, seen: Observations, settings: Settings) -> RunEnd:
    """Return *ending* with the fields about recovery. This reads none of its other fields."""
    decision = decide(seen, settings)
    without_load, final = seen.without_load, seen.final_reads or FinalReads()
    return ending.adding(
        _gaps(decision, seen, settings),
        healed_ns=without_load.healed_ns if without_load else seen.under_load.healed_ns,
        settled_ns=without_load.settled_ns if without_load and not decision.unready else None,
        no_recovery=decision.no_recovery,
        unwritten=decision.unwritten,
        unready=decision.unready,
        missing=tuple(sorted({*decision.missing, *decision.stuck_workers})),
        failing_at=decision.failing_at,
        stuck_workers=decision.stuck_workers,
        stopped_writing=decision.stopped_writing,
        suspicion=decision.suspicion,
        unread_nodes=dict(final.unread_nodes),
        catch_up=_catch_up(final.catch_up, settings),
        needs_agreement=True,
        stuck=final.stuck,
        responders=final.responders,
    )


def _catch_up(catch_up: CatchUp | None, settings: Settings) -> CatchUp | None:
    may_be_late = not settings.allow_finding()
    return catch_up and msgspec.structs.replace(
        catch_up, pending_may_be_late=may_be_late, unlisted_may_be_late=may_be_late
    )


def _gaps(decision: Decision, seen: Observations, settings: Settings) -> Iterator[Gap]:
    first_of_each_kind: dict[tuple[bool, bool], Doubt] = {}
    for doubt in decision.doubts:
        first_of_each_kind.setdefault((doubt.has_lasting_errors, doubt.needs_control), doubt)
    for doubt in first_of_each_kind.values():
        yield _gap_of(doubt, settings)
    suspicion = decision.suspicion
    if suspicion and not (suspicion.is_confirmed or decision.unwritten or decision.unready):
        is_failover = suspicion.symptom is Symptom.FAILOVER
        code = GapCode.NO_TAKEOVER if is_failover else GapCode.NO_RECOVERY
        yield Gap(code, "recovery", suspicion.problem)
    for node, unseen in decision.hidden_work.unseen.items():
        yield Gap(GapCode.WORK_UNSEEN, node, *_UNSEEN[unseen])
    if decision.hidden_work.has_fallen_behind:
        yield _BACKLOG
    if seen.under_load.was_stopped or (seen.control and seen.control.was_stopped):
        yield Gap(GapCode.STOPPED, "run", STOPPED)
    if seen.final_reads and (standbys := seen.final_reads.standbys):
        subject = f"the final state of {', '.join(standbys)}"
        yield Gap(GapCode.NOT_APPLICABLE, subject, "requests were refused")


def _gap_of(doubt: Doubt, settings: Settings) -> Gap:
    compare = "use --fail-on-gaps or --thorough to compare with a cluster without faults"
    if settings.has_control:
        compare = f"raise --rate, or read the logs in the run's folder {CONTROL}"
    if doubt.has_lasting_errors:
        reason = f"{doubt.problem.text}, and still did after a second wait"
        remedy = f"read the nodes' logs, and raise short timeouts of the client; or {compare}"
        return Gap(GapCode.NO_RECOVERY, "recovery", reason, remedy)
    if doubt.needs_control:
        excuse, remedy = "that may be by design", compare
    else:
        excuse = "chance, slowness or stale connections may explain that"
        remedy = "read the logs, and raise --rate or the client's timeouts"
    return Gap(GapCode.PARTLY_CHECKED, "recovery", f"{doubt.problem.text}, but {excuse}", remedy)
