"""Which facts of one wait can imply that a system is broken, and which only that it is late."""

from dataclasses import replace

import pytest

from jepsen_lite.run.recovery.diagnosis import problem_of_nodes, problem_of_work, problem_of_writes
from jepsen_lite.run.recovery.observations import OtherCauses, Unready, Writes
from jepsen_lite.run.recovery.problem import Lack, State
from jepsen_lite.run.recovery.workers.unfinished import JobsOverdue, WorkersIdle
from jepsen_lite.run_checks.record import Symptom

BOTH = frozenset({"n1", "n2"})
NO_CAUSE, DAMAGE = OtherCauses(), OtherCauses(damaged=frozenset({"n2"}))

ENOUGH = Writes(writers_wanted=2, writers=BOTH, all_writers=BOTH)
NO_WRITER = replace(ENOUGH, writers=frozenset(), has_stuck_kind=True)
ONE_WRITER = replace(ENOUGH, writers=frozenset({"n1"}))


def facts(problem):
    return problem.state, problem.lack, problem.nodes, problem.symptom


@pytest.mark.parametrize("writes", [ENOUGH, replace(NO_WRITER, writers_wanted=0)])
def test_as_many_writers_as_wanted_are_no_problem(writes):
    assert problem_of_writes(writes, NO_CAUSE, 9) is None


@pytest.mark.parametrize(
    "writes, expected",
    [
        (NO_WRITER, (Lack.WRITES, (), None)),
        (ONE_WRITER, (Lack.REQUESTS, ("n2",), None)),
        (replace(ONE_WRITER, all_writers=BOTH | {"n3"}), (Lack.REQUESTS, (), Symptom.SERVICE)),
        (replace(ENOUGH, failed_kinds=frozenset({"cas"})), (Lack.REQUESTS, (), Symptom.SERVICE)),
    ],
    ids=["no writer", "a known writer", "a writer or a standby", "a kind of operation"],
)
def test_missing_writes_are_broken_unless_a_disk_or_a_pool_explains_them(writes, expected):
    stale = replace(writes, may_be_stale_connections=True)

    assert facts(problem_of_writes(writes, NO_CAUSE, 9)) == (State.BROKEN, *expected)
    assert facts(problem_of_writes(writes, DAMAGE, 9)) == (State.LATE, *expected)
    assert facts(problem_of_writes(stale, NO_CAUSE, 9)) == (State.LATE, *expected)


def test_a_system_that_handles_every_request_without_writing_is_only_late():
    writes = replace(NO_WRITER, has_stuck_kind=False)
    assert problem_of_writes(writes, NO_CAUSE, 9).state is State.LATE


@pytest.mark.parametrize("causes, state", [(NO_CAUSE, State.BROKEN), (DAMAGE, State.LATE)])
@pytest.mark.parametrize("nodes, symptom", [(("n2",), None), ((), Symptom.SERVICE)])
def test_unready_nodes_are_broken_unless_a_disk_is_damaged(causes, state, nodes, symptom):
    problem = problem_of_nodes(Unready("not ready", nodes), causes)
    assert facts(problem) == (state, Lack.NODES, nodes, symptom)


@pytest.mark.parametrize(
    "failure, expected",
    [
        (JobsOverdue("left"), (State.LATE, Lack.WORK, (), None)),
        (JobsOverdue("left", stuck=["n2"]), (State.BROKEN, Lack.WORK, ("n2",), None)),
        (WorkersIdle(["n2"], 9), (State.BROKEN, Lack.WORK, ("n2",), Symptom.WORKER)),
    ],
)
def test_unfinished_work_is_broken_only_if_a_worker_is_to_blame(failure, expected):
    assert facts(problem_of_work(failure)) == expected
