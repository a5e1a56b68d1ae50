"""`decide`, the pure function that turns a run's observations into its decision on recovery."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import msgspec

from jepsen_lite.run.recovery.judgement import Doubt, doubts_at, is_failure, judge
from jepsen_lite.run.recovery.observations import (
    AfterStop,
    Control,
    FinalReads,
    HiddenWork,
    Observations,
    OtherCauses,
    Repetition,
    SamplesByNode,
    UnderLoad,
    WithoutLoad,
)
from jepsen_lite.run.recovery.problem import NO_PROBLEM, Problem, State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.statistics.excess import Excess, excess_of, has_same_failures
from jepsen_lite.run.recovery.statistics.shortfall import Shortfall
from jepsen_lite.run_checks.record import NoRecovery, Suspicion, Symptom


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """The default is a plain pass. Fields without a description are those of `RunEnd`."""

    # These narrow a pass.
    doubts: tuple[Doubt, ...] = ()
    """The shortfalls that were neither ruled out nor proven. Lasting errors prevent a pass."""
    hidden_work: HiddenWork = field(default_factory=HiddenWork)

    # These make the verdict unknown.
    unwritten: str = ""
    unready: str = ""

    # These are accusations. They are findings where `may_be_finding` allows it, and a suspicion
    # only once it is confirmed.
    missing: tuple[str, ...] = ()
    failing_at: tuple[str, ...] = ()
    stuck_workers: tuple[str, ...] = ()
    stopped_writing: bool = False
    suspicion: Suspicion | None = None

    # This is a finding in any run.
    no_recovery: NoRecovery | None = None

    # These only explain the others.
    problem: Problem = NO_PROBLEM
    """The failure under load, if there was one."""
    failing: SamplesByNode = field(default_factory=dict)
    """The requests that show it."""
    has_failures_by_design: bool = False
    """Whether the control cluster has removed a doubt."""
    has_quota: bool = False
    """Whether an accusation was withdrawn because the control cluster failed too."""
    excess: Shortfall | None = None
    """The refusals that count as failures because the control cluster did not have them."""

    @property
    def accuses(self) -> bool:
        """Whether there is any accusation."""
        return bool(self.missing or self.stuck_workers or self.stopped_writing or self.suspicion)


def decide(seen: Observations, settings: Settings) -> Decision:
    """Return what the observations so far mean. The control is a new cluster without faults.

    | The system                                      | Decision            | Verdict      |
    |-------------------------------------------------|---------------------|--------------|
    | works in time                                   | none                | pass         |
    | does not show the work of a node                | `hidden_work`       | pass in part |
    | fails too few to prove anything, and recovers   | `doubts`            | pass in part |
    | keeps failing too few to prove anything         | `doubts`            | unknown      |
    | refuses more requests, and there is no control  | `doubts`            | pass in part |
    | has such doubts, but so does the control        | none                | pass         |
    | refuses clearly more than the control           | as if they failed   |              |
    | is late, improving, or had only one wait        | `unwritten`         | unknown      |
    | is not ready without load, or keeps crashing    | `unready`           | unknown      |
    | stays broken or unready at certain nodes        | `missing`           | finding      |
    | stays broken for all writes                     | `stopped_writing`   | finding      |
    | does not come back after a power loss           | `no_recovery`       | finding      |
    | stays broken in a way that can be harmless      | `suspicion`         | unknown      |
    | breaks in that way in the repetition too        | confirmed suspicion | finding      |
    | stays broken, but so does the control           | no accusation       | unknown      |

    The verdicts are those that the checks give to the stored decision, if `may_be_finding` is true.
    Otherwise there is no suspicion, and each finding except `no_recovery` becomes unknown.

    Each step below applies one observation. A later step may add to an accusation or withdraw it,
    which leaves the verdict unknown. Only a doubt can be settled in favor of a pass.
    """
    decision = _decide_under_load(seen.under_load, settings)
    if seen.without_load:
        decision = _add_wait_without_load(decision, seen.without_load, settings)
    if seen.final_reads:
        decision = _add_final_reads(decision, seen.final_reads, settings)
    if seen.after_stop:
        decision = _add_lost_failover(decision, seen.after_stop, settings)
    if seen.after_stop and seen.control:
        decision = _review_accusation(decision, seen.control)
        decision = _settle_doubts(decision, seen.control, seen.after_stop.other_causes, settings)
    if seen.repetition:
        decision = _confirm_suspicion(decision, seen.repetition)
    return decision


def _decide_under_load(seen: UnderLoad, settings: Settings) -> Decision:
    """Keep the doubts of all gates, and the failure at the last gate that had one."""
    doubts = [doubt for gate in seen.gates for doubt in doubts_at(gate, settings)]
    problems = [judge(gate, settings) for gate in seen.gates]
    failures = [problem for problem in problems if is_failure(problem, settings)]
    problem = failures[-1] if failures else NO_PROBLEM
    decision = Decision(
        doubts=tuple(doubts),
        hidden_work=seen.hidden_work,
        unwritten=seen.stop_problem or problem.text,
        problem=problem,
        failing=seen.failing,
        no_recovery=seen.no_recovery,
    )
    return _accuse_if_broken(decision, seen.other_causes, settings)


def _add_wait_without_load(decision: Decision, seen: WithoutLoad, settings: Settings) -> Decision:
    """Accuse the nodes that are not ready even without load. A crash loop is only unknown."""
    if seen.unready is None:
        return replace(decision, unready=seen.crash_loop)
    unready, causes = seen.unready, seen.other_causes
    decision = replace(decision, unready=unready.text)
    decision = _accuse_nodes(decision, unready.nodes, causes, are_to_blame=unready.are_to_blame)
    if decision.unwritten:  # So the system has failed both with and without load.
        suspicion = Suspicion(Symptom.SERVICE, decision.unwritten)
        decision = _suspect(decision, suspicion, causes, settings)
    return decision


def _add_final_reads(decision: Decision, seen: FinalReads, settings: Settings) -> Decision:
    """Accuse the workers that are still stuck, and suspect a request that kept failing."""
    unready = decision.unready or seen.crash_loop
    decision = replace(decision, unready=unready, stuck_workers=seen.stuck_workers)
    if seen.after_second_wait is None:
        return decision
    return _suspect(decision, seen.after_second_wait, seen.other_causes, settings)


def _add_lost_failover(decision: Decision, seen: AfterStop, settings: Settings) -> Decision:
    """Suspect a cluster that has failed over once, and then no longer did."""
    if not seen.lost_failover:
        return decision
    suspicion = Suspicion(Symptom.FAILOVER, seen.lost_failover)
    return _suspect(decision, suspicion, seen.other_causes, settings)


def _review_accusation(decision: Decision, control: Control) -> Decision:
    """Withdraw an accusation if the control cluster ended no better, as a sold-out shop does.

    An accused run gets a control if the accusation rests on errors or refusals. If that control is
    incomplete, the accusation stands only if the system also failed under load.
    """
    if decision.no_recovery and control.stopped_serving:
        decision = replace(decision, no_recovery=None, has_quota=True)
    if not decision.accuses:
        return decision
    if control.stopped_serving or has_same_failures(decision.failing, control.samples):
        return replace(_without_accusation(decision), has_quota=True)
    if not control.is_complete and decision.problem.state is State.WORKS:
        return _without_accusation(decision)
    return decision


def _settle_doubts(
    decision: Decision, control: Control, causes: OtherCauses, settings: Settings
) -> Decision:
    """Drop each doubt that the control cluster shares. Count clearly more refusals as failures."""
    unsettled = []
    for doubt in decision.doubts:
        excess = excess_of(doubt.shortfall, control.samples) if doubt.needs_control else None
        is_proven = excess is Excess.CERTAIN and control.is_complete
        if excess is Excess.NONE:
            decision = replace(decision, has_failures_by_design=True)
        elif is_proven and doubt.problem.state >= State.LATE:
            decision = _count_as_failures(decision, doubt, causes, settings)
        else:
            unsettled.append(doubt)
    return replace(decision, doubts=tuple(unsettled))


def _count_as_failures(
    decision: Decision, doubt: Doubt, causes: OtherCauses, settings: Settings
) -> Decision:
    """Make the refusals of *doubt* the run's failure, unless it has one that is as bad."""
    problem, shortfall = doubt.problem, doubt.shortfall
    if problem.state <= decision.problem.state:
        return decision
    failing = {} if problem.has_ended else shortfall.since_fault
    decision = replace(
        decision, unwritten=problem.text, problem=problem, failing=failing, excess=shortfall
    )
    return _accuse_if_broken(decision, causes, settings)


def _confirm_suspicion(decision: Decision, repetition: Repetition) -> Decision:
    """Confirm the suspicion if the repetition had the same symptom, and no exit explains that."""
    if (suspicion := decision.suspicion) is None:
        return decision
    is_confirmed = repetition.symptom is suspicion.symptom and not repetition.has_exits
    if suspicion.symptom is Symptom.FAILOVER:  # Only the last fault followed a rest.
        is_confirmed = is_confirmed and repetition.lost_last_failover
    suspicion = msgspec.structs.replace(suspicion, is_confirmed=is_confirmed)
    return replace(decision, suspicion=suspicion)


def _accuse_if_broken(decision: Decision, causes: OtherCauses, settings: Settings) -> Decision:
    """Make the accusation that fits `decision.problem`. A system that is only late gets none."""
    problem = decision.problem
    if problem.state is not State.BROKEN:
        return decision
    if problem.symptom:
        return _suspect(decision, Suspicion(problem.symptom, problem.text), causes, settings)
    if problem.nodes:
        return _accuse_nodes(decision, problem.nodes, causes, are_to_blame=problem.are_to_blame)
    return replace(decision, stopped_writing=True)


def _accuse_nodes(
    decision: Decision, nodes: Sequence[str], causes: OtherCauses, *, are_to_blame: bool
) -> Decision:
    """Add *nodes* to `missing`. A node with a damaged disk is right to refuse, and is left out."""
    blamed = set(decision.missing).difference(decision.failing_at)
    if are_to_blame:
        blamed.update(nodes)
    missing = tuple(sorted({*decision.missing, *nodes} - causes.damaged))
    failing_at = tuple(node for node in missing if node not in blamed)
    return replace(decision, missing=missing, failing_at=failing_at)


def _suspect(
    decision: Decision, suspicion: Suspicion, causes: OtherCauses, settings: Settings
) -> Decision:
    """Add *suspicion* if it is the first, and if no exit or damaged disk can explain it."""
    has_other_cause = causes.has_exits or bool(causes.damaged)
    if decision.suspicion or not settings.allow_finding(has_other_cause=has_other_cause):
        return decision
    first_line = suspicion.problem.splitlines()[0]
    return replace(decision, suspicion=Suspicion(suspicion.symptom, first_line))


def _without_accusation(decision: Decision) -> Decision:
    return replace(
        decision, missing=(), failing_at=(), stuck_workers=(), stopped_writing=False, suspicion=None
    )
