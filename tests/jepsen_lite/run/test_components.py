"""A feature takes part in the stages of a run, and a target's own `Run` performs them itself."""

import asyncio
from contextlib import nullcontext

import pytest

from jepsen_lite import Target, Verdict
from jepsen_lite.machine.cluster import ClusterNotReady
from jepsen_lite.run import Run
from jepsen_lite.run.components import Component
from jepsen_lite.run.launch import new_run
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import Stop
from jepsen_lite.run_checks import check_run
from jepsen_lite.run_checks.record import BROKEN_OFF, RunEnd, StopCode, read_ending
from jepsen_lite.workload import Recorder
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.jepsen_lite.run.virtual import Virtual, run_virtually


def failing_in(stage, error):
    """Return a target with a feature that raises *error* in *stage*."""

    async def fail(*_):
        raise error

    class Failing(Virtual):
        def own_run(self, plan):
            run = super().own_run(plan)
            run.features += (type("Feature", (Component,), {stage: fail})(),)
            return run

    return Failing()


@pytest.mark.parametrize("stage", ["before_faults", "around_faults"])
@pytest.mark.parametrize(
    "error, code",
    [
        (Stop(StopCode.BYPASSED, "why"), StopCode.BYPASSED),
        (ClusterNotReady("why"), StopCode.NO_RECOVERY),
    ],
)
def test_a_stopped_run_stores_why_and_still_reads_the_final_state(tmp_path, stage, error, code):
    results = run_virtually(failing_in(stage, error), tmp_path, faults="kill")

    ending = read_ending(tmp_path, RunEnd)
    assert (ending.stop, ending.cut_short) == (code, "why")
    assert (results.valid, results.check("final").valid) == (Verdict.UNKNOWN, Verdict.TRUE)


@pytest.mark.parametrize("stage", ["recover", "read_finally", "after_stop"])
def test_a_run_whose_harness_fails_after_the_healing_counts_as_aborted(tmp_path, stage):
    with pytest.raises(ZeroDivisionError):
        run_virtually(failing_in(stage, ZeroDivisionError), tmp_path, faults="none", time_limit=1)

    assert BROKEN_OFF in check_run(tmp_path).check("final").gaps


class OwnRun(Run):
    def start(self):
        self.stages = []
        return nullcontext(FakeCluster(("n1",), self.folder, FakeNetwork(), names_leader=False))

    def new_recorder(self, history, files):
        return Recorder(history, self.cluster.now, 1)

    async def note_stage(self):
        self.stages.append(self.progress.phase)

    inject_under_load = await_recovery = read_finally = note_stage

    def ending(self):
        return RunEnd(seed=self.seed, nodes=("n1",), faults_seconds=1, faults_begin_ns=0)


def test_a_subclass_of_run_gets_the_plan_and_goes_through_its_stages(tmp_path):
    target = type("Own", (Target,), {"own_run": lambda _, plan: OwnRun(plan.seed, "")})
    run = new_run(target, seed=7, fail_on_gaps=True)

    asyncio.run(run.perform(tmp_path, Progress()))

    assert (run.fail_on_gaps, run.stages) == (True, ["starting", "healing", "final reads"])
    assert read_ending(tmp_path, RunEnd).seed == 7
