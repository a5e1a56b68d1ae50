"""Whole runs without FUSE. A failure that tracing may have caused is never a finding."""

import pytest

from jepsen_lite import Verdict, run_target
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.run.power.test_runs import Journal, kinds_with_effect

pytestmark = pytest.mark.long


class Restarting(Journal):
    """Runs *script* before each restart of its server, and rewrites a file at each start."""

    faults = ("power-loss-one",)

    def __init__(self, script=":"):
        super().__init__()
        self.script, self.starts = script, 0

    def commands(self, me, nodes):
        script = self.script if self.starts else ":"
        self.starts += 1
        (me.dir / "start.sh").write_text(f'starts={self.starts}\n{script}\nexec "$@"')
        return [["sh", "start.sh", *super().commands(me, nodes)[0]]]


@pytest.fixture
def run(tmp_path, monkeypatch):
    require_disks(traced=True)
    monkeypatch.setenv("JEPSEN_LITE_FUSE_DEVICE", "/nonexistent")
    monkeypatch.setattr("jepsen_lite.run.chaos.OVERTIME_FACTOR_MAX", 1200)
    monkeypatch.setattr("jepsen_lite.run.target_load.TargetLoad.may_converge_late", lambda _: False)
    return lambda target, **more: run_target(target, seed=1, runs=tmp_path, time_limit=0.1, **more)


def test_a_careful_journal_passes_without_gaps(run):
    faults = {"kill-one", "pause-one", "power-loss-one"}
    result = run(Restarting(), faults=sorted(faults), fail_on_gaps=True)
    assert result.passed, result
    assert kinds_with_effect(result) == faults


def test_a_node_that_refuses_to_start_after_a_power_loss_is_a_finding(run):
    assert [finding.kind for finding in run(Restarting("exit 1")).findings] == ["no-recovery"]


@pytest.mark.full
def test_a_node_that_may_only_be_slow_is_not_accused(run):
    target = Restarting("sleep 600")
    target.recovery_seconds, target.thorough_faults = 3, ()
    result = run(target, thorough=True, workload="set")
    assert (result.verdict, result.findings) == (Verdict.UNKNOWN, ()), result
    assert target.starts > 1


def test_a_tracer_that_dies_makes_the_run_unknown(run):
    tracer = "$(sed -n 's/^TracerPid:\\t\\([1-9]\\)/\\1/p' /proc/$$/status)"
    result = run(Restarting(f"kill -9 {tracer}"))
    assert (result.verdict, result.findings) == (Verdict.UNKNOWN, ()), result
    assert result.gaps[0].code == "unmodelled"


@pytest.mark.full
def test_a_thorough_run_traces_the_power_losses_that_its_usual_faults_skip(run):
    target = Journal()
    target.faults = ("kill-one", "power-loss")
    target.skippable_faults = target.thorough_faults = ("power-loss",)
    result = run(target, thorough=True, workload="set")
    assert result.passed, result
    assert ["power-loss-all" in kinds_with_effect(part) for part in result.parts] == [False, True]
    assert "machine-cannot" not in {gap.code for gap in result.gaps}
