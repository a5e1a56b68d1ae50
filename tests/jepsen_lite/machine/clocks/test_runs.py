"""Whole runs with clock jumps."""

import asyncio

import pytest

from jepsen_lite import Verdict, run_target
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.plan import TriedClocks, read_settings
from jepsen_lite.run.launch import new_run, supervised
from jepsen_lite.run.progress import Progress
from tests.jepsen_lite.machine.clocks.targets import Ids, Lock
from tests.jepsen_lite.machine.disks.machine import require_disks

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("libfaketime")]


@pytest.fixture(autouse=True)
def short(monkeypatch):
    monkeypatch.setattr("jepsen_lite.run.features.clocks.TRIAL_SECONDS", 0.1)
    monkeypatch.setattr("jepsen_lite.run.target_load.WARM_UP_SECONDS", 0)
    monkeypatch.setattr("jepsen_lite.run.chaos.OVERTIME_FACTOR_MAX", 600)


def run(runs, target, **arguments):
    return run_target(target, runs=runs, seed=1, **{"time_limit": 0.1, **arguments})


def test_a_lock_that_expires_by_the_wall_clock_gets_two_owners(tmp_path):
    """Only a jump while the lock is held does harm. The run stops soon after the first one."""
    result = run(tmp_path, Lock("time"), time_limit=90)

    assert result.check("lock").valid is Verdict.FALSE, result


def test_a_lock_that_expires_by_the_monotonic_clock_passes(tmp_path):
    result = run(tmp_path, Lock("monotonic"))

    assert result.passed, result
    faults = read_faults(result.folder / "faults.jsonl")
    offsets = [offset for one in faults for _, offset in one.fault.seconds]
    assert min(offsets) < -600 < 600 < max(offsets)
    assert min(map(abs, offsets)) < 5
    assert not (result.folder / "clock-trial").exists()


def test_a_server_that_forgets_its_latest_time_repeats_ids_after_a_restart_in_the_past(tmp_path):
    result = run(tmp_path, Ids("forgetful"), faults="restart-in-the-past")

    assert result.check("unique-ids").valid is Verdict.FALSE, result


def test_a_server_may_refuse_to_start_in_the_past(tmp_path):
    result = run(tmp_path, Ids("careful"), faults="restart-in-the-past")

    assert result.passed, result
    assert "the clock went backwards" in (result.folder / "nodes/n1/log").read_text()


@pytest.mark.full
def test_a_server_that_never_reads_the_wall_clock_does_not_pass(tmp_path, monkeypatch):
    monkeypatch.setattr("jepsen_lite.nemeses.policy.ATTEMPTS", 1)
    monkeypatch.setattr("jepsen_lite.nemeses.clock_jumps.READING_SECONDS", 0.1)
    wrapper = '"$@" & while :; do : $EPOCHSECONDS; sleep 0.05; done'

    result = run(tmp_path, Lock(quirk="blind", script=wrapper))

    assert result.verdict is result.check("faults").valid is Verdict.UNKNOWN, result
    assert any("no server was seen reading" in line for line in result.untested)


@pytest.mark.full
@pytest.mark.parametrize(
    "quirk, reason, log",
    [
        ("allergic", "exited unexpectedly", "cannot run under libfaketime"),
        ("forgetful", "while another owner held it", ""),
    ],
)
def test_a_program_that_libfaketime_breaks_is_not_accused(tmp_path, quirk, reason, log):
    result = run(tmp_path, Lock(quirk=quirk), faults="pause,clock-jump")

    assert [one.name for one in result.checks if one.valid is not Verdict.TRUE] == ["faults"]
    assert result.verdict is Verdict.UNKNOWN
    assert any("under libfaketime" in line and reason in line for line in result.untested), result
    assert log in (result.folder / "clock-trial/nodes/n1/log").read_text()


@pytest.mark.full
def test_the_trial_has_the_disks_whose_process_outlives_a_killed_run(tmp_path):
    require_disks()

    result = run(tmp_path, Lock(quirk="allergic"), faults="power-loss-one,clock-jump")

    assert read_settings(result.folder / "clock-trial")["crash_model"] == "ext4"


@pytest.mark.full
def test_clocks_that_are_out_of_reach_only_narrow_a_thorough_test(tmp_path):
    target = Lock("monotonic", script='exec env -u LD_PRELOAD "$@"')
    target.thorough_faults = ("clock-jump",)

    result = run(tmp_path, target, faults="none", thorough=True)

    assert result.passed, result
    assert (result.gaps[0].code, result.gaps[0].subject) == ("out-of-reach", "clock-jump")


@pytest.mark.parametrize("quirk, seconds", [("", 30), ("blind", 0.1)])
def test_a_further_workload_has_no_trial_and_jumps_only_if_it_reads_the_clock(
    tmp_path, monkeypatch, quirk, seconds
):
    monkeypatch.setattr("jepsen_lite.run.features.clocks.READING_SECONDS", seconds)
    target, prepared = Lock(quirk=quirk), []
    target.prepare = lambda me, _: prepared.append(me.name)
    tried = TriedClocks(can_change=True, replaces_malloc=False)
    part = new_run(target, time_limit=0.1, is_optional=True, tried_clocks=tried)

    with supervised(tmp_path):
        asyncio.run(part.perform(tmp_path, Progress()))

    assert prepared == ["n1"]
    assert bool(read_faults(tmp_path / "faults.jsonl")) == (part.obstacle() is None) == (not quirk)
