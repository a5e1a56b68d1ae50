"""Pure functions that turn what one wait at a gate has missed into a `Problem`.

Each problem gets the worst state that its facts allow, and `judgement` may lower that. Failed
requests are the one exception: their state comes from `statistics.shortfall`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from jepsen_lite.run.recovery.observations import OtherCauses, Unready, Writes
from jepsen_lite.run.recovery.problem import Lack, Problem, State
from jepsen_lite.run.recovery.workers.unfinished import JobsOverdue, WorkersIdle
from jepsen_lite.run_checks.record import Symptom
from jepsen_lite.support.values import join_names


def problem_of_writes(writes: Writes, causes: OtherCauses, seconds: float) -> Problem | None:
    """Return what the *writes* of a wait of *seconds* lack, if anything.

    The system is only late if a damaged disk or stale connections can explain that.
    """
    if (problem := _missing_from(writes)) is None:
        return None
    state = State.LATE if causes.damaged or writes.may_be_stale_connections else problem.state
    return replace(problem, state=state, text=f"{problem.text} for {seconds:g} s")


def problem_of_series(nodes: Sequence[str], seconds: float) -> Problem:
    """Return the problem of *nodes* that finished no series. Only later requests can prove more."""
    text = f"requests still failed at {join_names(nodes, 'and')} after {seconds:g} s"
    return Problem(State.UNCLEAR, text)


def problem_of_nodes(unready: Unready, causes: OtherCauses) -> Problem:
    """Return the problem of *unready* nodes. One with a damaged disk is right to refuse."""
    return Problem(
        State.LATE if causes.damaged else State.BROKEN,
        unready.text,
        Lack.NODES,
        unready.nodes,
        unready.are_to_blame,
        symptom=None if unready.nodes else Symptom.SERVICE,
    )


def problem_of_work(failure: JobsOverdue | WorkersIdle) -> Problem:
    """Return the problem of the work. If no worker is to blame, the final reads show any loss."""
    problem = Problem(State.LATE, str(failure), Lack.WORK, are_to_blame=True)
    if isinstance(failure, WorkersIdle):
        return replace(problem, state=State.BROKEN, nodes=failure.idle, symptom=Symptom.WORKER)
    return replace(problem, state=State.BROKEN, nodes=failure.stuck) if failure.stuck else problem


def _missing_from(writes: Writes) -> Problem | None:
    """Return the first that is missing of any write, enough writers, and a kind of operation."""
    writers, wanted = writes.writers, writes.writers_wanted
    if wanted > 0 and not writers:
        # A request that is handled but fails, such as a compare-and-set, proves nothing.
        state = State.BROKEN if writes.has_stuck_kind else State.LATE
        return Problem(state, "no write succeeded", Lack.WRITES)
    if len(writers) < wanted:
        text = f"only {', '.join(sorted(writers))} accepted writes, instead of {wanted} nodes,"
        if len(writes.all_writers) == wanted:  # So the others are not standbys.
            return Problem(State.BROKEN, text, nodes=tuple(sorted(writes.all_writers - writers)))
        return Problem(State.BROKEN, text, symptom=Symptom.SERVICE)
    if writes.failed_kinds:
        text = f"the system handled no {' and no '.join(sorted(writes.failed_kinds))}"
        return Problem(State.BROKEN, text, symptom=Symptom.SERVICE)
    return None
