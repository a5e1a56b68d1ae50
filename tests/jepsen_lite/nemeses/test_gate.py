"""The gate between faults, on a model of a job queue."""

from functools import partial
from itertools import pairwise

import pytest

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.reach import faults_by_role, missed_roles
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.run.recovery.workers.traffic import Traffic
from tests.jepsen_lite.nemeses.model_queue import WORKERS, Behavior, run_queue

RESTARTS = "kill broker for=1; recover 0; kill worker.1 for=1; recover 0; kill worker.2 for=1"
BOTH_UNSEEN = {(GapCode.WORK_UNSEEN, node) for node in WORKERS}


@pytest.fixture
def run(tmp_path):
    def run(faults=RESTARTS, *, gated=True, **behavior):
        chosen = {"schedule" if isinstance(faults, str) else "faults": faults}
        return run_queue(tmp_path, Behavior(**behavior), gated=gated, **chosen)

    return run


def test_a_healthy_queue_passes_without_gaps_and_almost_without_delay(run):
    gated, plain = run(["kill-one"]), run(["kill-one"], gated=False)
    assert (gated.problem, gated.gaps) == ("", set())
    assert gated.faults[-1].end_ns < plain.faults[-1].end_ns + 0.5e9
    assert gated.seconds < plain.seconds + 1.5  # The last look watches a second of requests.


@pytest.mark.parametrize("names_workers", [True, False])
def test_workers_that_only_send_heartbeats_are_named_before_a_restart_cures_them(
    run, names_workers
):
    result = run(hang=WORKERS, names_workers=names_workers)
    assert (len(result.faults), result.stuck) == (1, WORKERS)


def test_ready_is_called_between_faults(run):
    result = run(hang=("n3",), has_ready=True, has_jobs=False)
    assert len(result.faults) == 1
    assert "is not ready" in result.problem


@pytest.mark.parametrize("own_roles", [False, True])
@pytest.mark.parametrize("has_ready", [False, True])
def test_a_worker_that_leaves_all_jobs_to_another_ends_the_faults_but_is_not_accused(
    run, has_ready, own_roles
):
    faults = "kill broker for=1; recover 0; kill n3"
    result = run(faults, hang=("n3",), has_ready=has_ready, admits_hang=False, own_roles=own_roles)
    assert (len(result.faults), result.stuck) == (1, ())
    assert "n3 finished no job" in result.problem


def test_a_stranded_job_is_noticed_before_a_restart_releases_it(run):
    result = run(strands=True)
    assert (len(result.faults), result.stuck) == (1, ())
    assert "1 acknowledged job was not finished" in result.problem


def test_a_standby_narrows_the_pass_and_is_awaited_only_once(run):
    result = run(standby=True)
    assert (result.problem, result.gaps) == ("", BOTH_UNSEEN)
    assert result.seconds < run().seconds + 10


@pytest.mark.long
@pytest.mark.parametrize("overlap", [0, 3])
@pytest.mark.parametrize("own_roles", [False, True])
@pytest.mark.parametrize("has_ready", [False, True])
def test_a_worker_that_becomes_the_standby_is_not_accused(run, has_ready, own_roles, overlap):
    faults = "kill n2 for=1; recover 9; kill n3 for=1; recover 9"
    result = run(faults, standby=True, has_ready=has_ready, own_roles=own_roles, overlap=overlap)
    assert (result.problem, len(result.faults), result.gaps) == ("", 2, BOTH_UNSEEN)


@pytest.mark.parametrize(
    "behavior",
    [
        {"standby": True},
        {"standby": True, "has_ready": True},
        {"warm_up": 1000, "is_called": True, "has_jobs": False},
    ],
)
def test_a_standby_that_has_started_delays_the_first_fault_by_seconds(run, monkeypatch, behavior):
    monkeypatch.setattr(Traffic, "_listens", lambda *_: True)
    result = run("kill broker for=1", start_seconds=120, **behavior)
    assert result.faults[0].begin_ns < 7e9
    assert (result.problem, result.gaps) == ("", {(GapCode.WORK_UNSEEN, "n3")})


def test_a_standby_that_helps_until_its_primary_has_begun_is_not_accused(run):
    result = run("kill broker for=1", warm_up=3, yields_at=4, has_ready=True)
    assert (result.problem, result.gaps) == ("", {(GapCode.WORK_UNSEEN, "n2")})


def test_a_worker_that_has_not_started_is_not_treated_as_a_standby(run):
    result = run("kill broker for=1", start_seconds=120, start=20, warm_up=30)
    assert result.faults[0].begin_ns > 30e9
    assert (result.problem, result.gaps) == ("", set())


@pytest.mark.parametrize("own_roles", [False, True])
def test_a_supposed_standby_that_joins_in_must_keep_working(run, own_roles):
    late = partial(run, "pause broker for=7; recover 0; kill broker for=1")
    correct = late(warm_up=7, own_roles=own_roles)
    assert (correct.problem, correct.gaps) == ("", set())
    assert "n3 finished no job" in late(warm_up=7, own_roles=own_roles, hang=("n3",)).problem


def test_a_supposed_standby_that_works_only_after_its_restart_keeps_its_gap(run):
    result = run("kill n3 for=3", warm_up=7)
    assert (result.problem, result.gaps) == ("", {(GapCode.WORK_UNSEEN, "n3")})


@pytest.mark.parametrize(
    "behavior, gaps",
    [
        ({}, BOTH_UNSEEN),
        ({"essential": True}, BOTH_UNSEEN),
        ({"has_ready": True}, set()),
        ({"is_called": True}, set()),
        ({"is_called": True, "essential": True}, set()),
        ({"is_called": True, "hang": ("n3",)}, {(GapCode.WORK_UNSEEN, "n3")}),
    ],
)
def test_without_jobs_a_node_needs_ready_or_callers_for_a_plain_pass(run, behavior, gaps):
    result = run(has_jobs=False, **behavior)
    assert (result.problem, result.gaps) == ("", gaps)


def test_overloaded_workers_narrow_the_pass(run):
    result = run("kill worker for=20; recover 0; kill broker", jobs_per_tick=3)
    assert (result.problem, len(result.faults)) == ("", 2)
    assert {code for code, _ in result.gaps} == {GapCode.PARTLY_CHECKED}


@pytest.mark.long
@pytest.mark.parametrize("has_jobs", [True, False])
def test_each_crash_waits_for_slow_workers(run, has_jobs):
    faults = run(["crash"], start=5, has_jobs=has_jobs).faults
    crashes = [0, *(one.begin_ns for one in faults if one.kind == "crash")]
    assert len(crashes) == 4
    assert all(later - earlier >= 5e9 for earlier, later in pairwise(crashes))


def test_the_links_of_slow_workers_are_not_skipped(run):
    faults = run(["lost-response"], start=5).faults
    assert any(Link("n2", "n1") in one.bit.links_hit for one in faults)


def test_a_schedule_keeps_its_timing_but_a_fault_on_a_starting_node_does_not_count(run):
    result = run("kill worker.1 for=1; wait 1; pause worker.1 for=1", start=5)
    kill, pause = result.faults
    assert pause.begin_ns - kill.end_ns == pytest.approx(1e9)
    assert (kill.did_bite, pause.did_bite, pause.bit.unstarted) == (True, False, ("n2",))
    assert faults_by_role(result.faults, result.roles) == {"broker": 0, "worker": 1}
    assert [(gap.code, gap.subject) for gap in missed_roles(result.faults, result.roles)] == [
        (GapCode.OUT_OF_REACH, "pause of worker"),
        (GapCode.NOT_SELECTED, "the role broker"),
    ]


@pytest.mark.parametrize("share", [0, 0.5, 1])
def test_a_node_that_finishes_no_jobs_has_a_gap_unless_all_of_them_need_it(run, share):
    result = run("kill broker for=1", own_roles=True, relayed=share)
    assert result.problem == ""
    assert result.gaps == (set() if share == 1 else {(GapCode.WORK_UNSEEN, "n3")})


def test_a_stuck_relay_is_named(run):
    assert "n3" in run("kill broker for=1", own_roles=True, relayed=1, hang=("n3",)).stuck
