"""Pure functions that say what the waits at one gate mean.

A gate calls them to learn whether the faults can go on, and `decision.decide` calls them again.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from jepsen_lite.run.recovery.observations import GateWait
from jepsen_lite.run.recovery.problem import NO_PROBLEM, Lack, Problem, State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.statistics.samples import Result
from jepsen_lite.run.recovery.statistics.shortfall import Shortfall


@dataclass(frozen=True, slots=True)
class Doubt:
    """A *shortfall* that proves no failure, and the *problem* that it is if it counts."""

    shortfall: Shortfall
    problem: Problem
    has_lasting_errors: bool
    """Whether errors outlasted both waits, which prevents a pass. `Refused` is no error."""

    @property
    def needs_control(self) -> bool:
        """Whether a control cluster can settle it."""
        return self.has_lasting_errors or self.shortfall.kind in Result.REFUSED


def judge(gate: GateWait, settings: Settings) -> Problem:
    """Return the worst problem at *gate*, with the state that the system is in."""
    remaining, overdue = _remaining(gate), _overdue(gate)
    seconds = settings.recovery_seconds
    failed = [one.problem(seconds) for one in gate.shortfalls if _is_failure_of_requests(one)]
    unclear = [
        replace(doubt.shortfall.problem(seconds), state=State.UNCLEAR)
        for doubt in doubts_at(gate, settings)
    ]
    worst = max((*remaining, *overdue, *failed, *unclear, NO_PROBLEM), key=_seriousness)
    # A power loss and a sweep need to know what failed first.
    first = (*overdue, *remaining, worst)[0]
    return replace(_concluded(worst, gate, settings), lack=first.lack)


def doubts_at(gate: GateWait, settings: Settings) -> list[Doubt]:
    """Return the shortfalls that are no failures. If the system failed anyway, they add nothing."""
    if _remaining(gate):
        return []
    return [
        Doubt(
            shortfall,
            _concluded(shortfall.problem(settings.recovery_seconds), gate, settings),
            gate.had_second_wait and shortfall.is_lasting and not shortfall.is_declared,
        )
        for shortfall in gate.shortfalls
        if not _is_failure_of_requests(shortfall)
    ]


def gets_second_wait(problem: Problem, settings: Settings, *, has_exits: bool) -> bool:
    """Return whether to wait again for a *problem* that remains after the first wait.

    That is worth the time only if the problem is unclear, or can become a finding.
    """
    if problem.state is State.UNCLEAR:
        return True
    # The end of the run restarts a node that has crashed, and its final reads await lost jobs.
    needs_restart = has_exits and problem.lack is not Lack.REQUESTS
    has_lost_jobs = problem.lack is Lack.WORK and not problem.nodes
    return settings.allow_finding() and not (needs_restart or has_lost_jobs)


def is_failure(problem: Problem, settings: Settings) -> bool:
    """Return whether a judged *problem* keeps the run from passing.

    If the target expects that a node may stay away, it is enough that the node is back at the end.
    """
    is_absent_node = problem.lack is Lack.NODES and bool(problem.nodes)
    return problem.state >= State.LATE and not (is_absent_node and settings.expects_no_rejoin)


def ends_faults(problem: Problem, settings: Settings) -> bool:
    """Return whether a judged *problem* ends the faults. Expected failures of requests do not."""
    is_expected = settings.expects_no_rejoin and problem.lack is Lack.REQUESTS
    return is_failure(problem, settings) and not is_expected


def _remaining(gate: GateWait) -> list[Problem]:
    """Return the failures that outlasted the waiting. After one wait, a system is only late."""
    late = [replace(one, state=min(one.state, State.LATE)) for one in gate.after_only_wait]
    return [one for one in (*late, *gate.after_second_wait) if one.state >= State.LATE]


def _overdue(gate: GateWait) -> list[Problem]:
    """Return the failure that needed the second wait. Even if it ended, the system was late."""
    problem = gate.before_second_wait
    if problem is None or problem.state < State.LATE:
        return []
    return [Problem(State.LATE, problem.text, problem.lack, has_ended=True)]


def _is_failure_of_requests(shortfall: Shortfall) -> bool:
    """Return whether *shortfall* counts without a control cluster. Refusals never do."""
    return shortfall.kind is Result.FAILED and shortfall.state >= State.LATE


def _seriousness(problem: Problem) -> tuple[State, bool, bool]:
    """Rank by state, and then prefer a problem that lasts, and one that needs no repetition."""
    return problem.state, not problem.has_ended, problem.symptom is None


def _concluded(problem: Problem, gate: GateWait, settings: Settings) -> Problem:
    """Return *problem*, which is broken only after both waits, and if all nodes stayed up."""
    may_be_broken = settings.allow_finding() and gate.had_second_wait and gate.nodes_stayed_up
    state = problem.state if may_be_broken else min(problem.state, State.LATE)
    return replace(problem, state=state, text=f"{gate.when}, {problem.text}")
