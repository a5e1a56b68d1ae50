"""The default run includes power loss where it can, and reports or refuses it where it cannot."""

import shlex

import msgspec
import pytest

from jepsen_lite.nemeses import machine
from jepsen_lite.nemeses.faults import Kill, PowerLoss
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.replay import TimedFault, recorded_plan, recorded_steps
from jepsen_lite.run.launch import new_run
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.targets.huffleraft.nemeses.kinds import DEFAULT_KINDS
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from jepsen_lite.targets.huffleraft.plan import Plan
from tests.bugs.canaries.__main__ import run_one
from tests.bugs.canaries.run import why_skipped
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.report.runs import make_run, stale_read
from tests.jepsen_lite.targets.huffleraft.settings import write_plan

REASON = "/dev/fuse is missing; load the module fuse."
POWER_LOSSES = MIXED.kinds(["power-loss"])
ONE = POWER_LOSSES[0]


@pytest.fixture
def with_disks(monkeypatch):
    monkeypatch.setattr(machine, "why_unavailable", lambda: None)


@pytest.fixture
def without_disks(monkeypatch):
    monkeypatch.setattr(machine, "why_unavailable", lambda: REASON)
    monkeypatch.setattr(machine, "why_untraceable", lambda: "no ptrace.")


def plan_of(**arguments):
    return new_run("huffleraft", seed=1, **arguments).system.mixed


def test_the_default_run_has_every_power_loss_under_the_strict_model(with_disks):
    plan = plan_of()

    assert {*plan.fault_choice().kinds, ONE} == {*DEFAULT_KINDS, *POWER_LOSSES}
    assert plan.config.crash_model == "strict"
    assert plan_of(crash_model="ext4").config.crash_model == "ext4"


def test_other_runs_have_no_power_loss_unless_they_ask_for_it(with_disks):
    for plan in (Plan(seed=1), plan_of(faults="all"), plan_of(simulated=True)):
        assert not set(POWER_LOSSES) & set(plan.fault_choice().kinds)
        assert plan.config.crash_model is None

    assert plan_of(workload="mixed", faults="power-loss").fault_choice().kinds == POWER_LOSSES
    assert set(POWER_LOSSES) < set(plan_of(faults="all,power-loss").fault_choice().kinds)


@pytest.mark.parametrize(
    "arguments",
    [
        {},
        {"faults": "all"},
        {"crash_model": "ext4"},
        {"workload": "mixed", "faults": "kill,power-loss-all", "crash_model": "ext4"},
    ],
)
def test_the_repeat_command_chooses_the_same_faults_and_model(with_disks, arguments):
    words = shlex.split(plan_of(**arguments).command())
    given = {
        flag[2:].replace("-", "_"): value
        for flag, value in zip(words[2::2], words[3::2], strict=True)
    }

    assert {
        name: given[name] for name in given.keys() - {"seed", "nodes", "time_limit"}
    } == arguments


def test_without_disks_the_default_run_reports_why_it_has_no_power_loss(without_disks):
    plan = plan_of()
    chosen = plan.fault_choice()

    assert (chosen.kinds, plan.config.crash_model) == (DEFAULT_KINDS, None)
    assert [gap.subject for gap in chosen.gaps(()) if gap.code == "machine-cannot"] == [
        "power-loss"
    ]


@pytest.mark.parametrize(
    "arguments, message",
    [
        ({"workload": "mixed", "faults": "all,power-loss"}, "/dev/fuse is missing"),
        ({"crash_model": "strict"}, "/dev/fuse is missing"),
        ({"faults": "all", "crash_model": "strict"}, "not selected with --faults"),
        ({"faults": "power-loss", "simulated": True}, "needs real nodes"),
        ({"options": {"plant": "missing-fsync"}, "simulated": True}, "needs a power loss"),
        ({"workload": "mixed", "faults": "disk"}, "/dev/fuse is missing"),
        ({"faults": "disk", "simulated": True}, "needs real nodes"),
        ({"faults": "clock-jump", "simulated": True}, "needs real nodes"),
    ],
)
def test_asking_for_what_a_run_cannot_do_is_an_error(without_disks, arguments, message):
    with pytest.raises(ValueError, match=message):
        plan_of(**arguments)


def test_a_recorded_power_loss_is_replayed_as_a_kill(with_disks, tmp_path):
    make_run(tmp_path, stale_read(seen="old"))
    plan = Plan(seed=1, faults=("power-loss", "pause"))
    write_plan(plan, tmp_path)
    record = read_faults(tmp_path / "faults.jsonl")[0]
    (tmp_path / "faults.jsonl").unlink()
    journal = Lines(tmp_path / "faults.jsonl")
    journal.append(msgspec.structs.replace(record, kind=ONE.name, fault=PowerLoss(("n2",), 5)))
    journal.close()

    faults = [step.fault for step in recorded_steps(tmp_path) if isinstance(step, TimedFault)]

    assert faults == [Kill(("n2",))]
    assert recorded_plan(tmp_path).fault_choice().kinds


def test_only_the_canary_that_needs_a_power_loss_is_skipped_in_simulation():
    assert why_skipped("missing-fsync", simulated=True)
    assert why_skipped("early-durable", simulated=True) is None


@pytest.mark.full
@pytest.mark.timeout(300)
def test_a_missing_fsync_is_caught(tmp_path):
    require_disks()

    is_caught, summary = run_one("missing-fsync", 1, tmp_path)

    # Nodes that have lost acknowledged entries may halt or get stuck before any log is torn.
    has_torn_log = is_caught and "exited with code 11" in summary
    results = check_run(tmp_path)
    has_forgotten = any(results.check(name).valid is Verdict.FALSE for name in ("once", "leaders"))
    assert has_torn_log or has_forgotten, summary
