"""The example's jepsen-lite target passes the example, and nothing that is wrong or idle."""

import pytest

from examples.scheduler.target import MIN_TICKS, Scheduler, check_ticks
from jepsen_lite import Verdict, run_target
from jepsen_lite.checkers import CannotCheck, Illegal
from tests.end_to_end.scheduler.variants import write_variant


def lines(event, *ticks):
    return "".join(f"job {100 + tick} (tick {tick}) is {event}\n" for tick in ticks)


OUTPUTS = {
    "n1": lines("scheduled", 1),
    "n2": lines("scheduled", *range(2, MIN_TICKS + 2)),
    "n3": lines("finished", *range(1, MIN_TICKS + 1)),
}


def test_a_job_may_run_twice():
    check_ticks(MIN_TICKS, OUTPUTS | {"n4": lines("finished", 3)})


@pytest.mark.parametrize(
    "last,changes,error,message",
    [
        (MIN_TICKS, {"n4": "job 7 (tick 3) is scheduled"}, Illegal, r"twice: \[3\]"),
        (MIN_TICKS, {"n4": "job 7 (tick 3) is finished"}, Illegal, r"twice: \[3\]"),
        (MIN_TICKS + 1, {}, Illegal, rf"lost: \[{MIN_TICKS + 1}\]"),
        (MIN_TICKS - 1, {}, CannotCheck, "fewer than"),
        (MIN_TICKS, {"n1": ""}, CannotCheck, "never moved"),
    ],
)
def test_wrong_ticks_and_too_little_evidence_do_not_pass(last, changes, error, message):
    with pytest.raises(error, match=message):
        check_ticks(last, OUTPUTS | changes)


def test_a_run_whose_ticks_have_stopped_does_not_pass():
    with pytest.raises(CannotCheck, match="stopped"):
        Scheduler().each_tick_has_one_finished_job(None)


@pytest.mark.full
@pytest.mark.timeout(600)
def test_the_example_passes_under_kills_pauses_and_partitions(tmp_path):
    result = run_target(Scheduler, time_limit=30, seed=1, runs=tmp_path)
    assert result.passed, result


@pytest.mark.full
def test_a_leader_that_repeats_the_last_tick_of_its_predecessor_is_caught(tmp_path):
    """The other mistakes need lucky timing in a real run, so the scripts test those."""
    target = Scheduler(write_variant("off-by-one", tmp_path))
    result = run_target(target, faults="kill-leader", time_limit=10, seed=1, runs=tmp_path / "runs")
    assert result.verdict is Verdict.FALSE, result
    assert "scheduled twice" in result.headline
