"""The steps of a recorded schedule: their times, their text, and how they are read from a run."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from jepsen_lite.cli.shrink import _describe_result
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.replay import TimedFault, TimedOperation, recorded_plan, recorded_steps
from jepsen_lite.targets.huffleraft.shrink.steps import shorten_gaps
from tests.jepsen_lite.report.runs import make_run, stale_read

KILLED = TimedFault(10.0, 3.0, "kill-one", Kill(("n2",)), ("n2",))


def operation_at(begin: float) -> TimedOperation:
    return TimedOperation(begin, 4, "n1", "cas", "k", (None, "4.1"))


def test_long_gaps_between_steps_are_shortened() -> None:
    steps = [operation_at(20.0), KILLED, operation_at(12.5), operation_at(13.5), operation_at(14.8)]

    moved = shorten_gaps(steps)

    assert [step.begin for step in moved] == [0.0, 2.5, 3.5, 4.5, 5.5]
    assert shorten_gaps(moved) == moved


def test_a_step_is_printed_in_one_line() -> None:
    assert str(KILLED) == "  10.00 s  kill-one of n2, for 3.00 s"
    assert "  kill-all (kill-one) of n2" in str(replace(KILLED, part_of="kill-all"))
    assert str(operation_at(1.0)) == '   1.00 s  client 4 asks n1: cas k [null, "4.1"]'


def test_a_journal_without_the_necessary_fields_is_refused(tmp_path: Path) -> None:
    make_run(tmp_path, stale_read(seen="old"))
    settings = 'seed = 7\nnodes = 3\nplant = "none"\nclients = 17\noperations_a_second = 60.0\n'
    (tmp_path / "run.toml").write_text(settings)

    plan = recorded_plan(tmp_path)
    assert (plan.seed, plan.nodes, plan.plant, plan.simulated) == (7, 3, None, True)
    with pytest.raises(ValueError, match="from an older version"):
        recorded_steps(tmp_path)


@pytest.mark.parametrize(
    "count, is_done, printed", [(20, False, 20), (21, False, 0), (21, True, 21)]
)
def test_a_search_that_stopped_early_prints_its_steps_only_if_they_are_few(count, is_done, printed):
    steps = [TimedOperation(at, 0, None, "read", "k") for at in range(count)]

    lines = list(_describe_result(SimpleNamespace(steps=steps, is_done=is_done, tries=1)))

    assert f"and {count} operations" in lines[0]
    assert sum("read k" in line for line in lines) == printed
