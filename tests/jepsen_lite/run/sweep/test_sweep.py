"""Whole runs with a fault at every message, on a service in memory."""

import asyncio
from itertools import count

import pytest

from jepsen_lite.checkers.evidence import is_ok
from jepsen_lite.nemeses.messages.agenda import Agenda
from jepsen_lite.nemeses.messages.coverage import gaps_of_shares
from jepsen_lite.nemeses.messages.record import Action
from jepsen_lite.plan import SweepShare
from jepsen_lite.run.stop import Stop
from jepsen_lite.run_checks.record import StopCode
from jepsen_lite.workload.catalogue import WORKLOADS
from tests.jepsen_lite.run.sweep import model
from tests.jepsen_lite.run.sweep.model import Service, sweep

pytestmark = pytest.mark.long


def test_each_message_meets_each_action_and_no_heartbeat_does(tmp_path):
    run = sweep(tmp_path, Service, "unique-ids")
    hits = {(str(one.point.key), one.point.is_later, one.action) for one in run.record.trials}
    expected = (
        ("clients>entry:generate_id:1", False, Action.KILL_SENDER),
        ("entry>store:notify:1", False, None),
        ("entry>store:notify:1", True, None),
        ("entry>clients:response:1", False, Action.KILL_RECEIVER),
    )
    assert hits == {
        (key, is_later, action)
        for key, is_later, impossible in expected
        for action in set(Action) - {impossible}
    }
    assert (run.verdict, run.gaps, run.record.culprit) == ("true", set(), None)


@pytest.mark.full
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_correct_service_gets_a_plain_pass_under_every_workload(tmp_path, workload):
    run = sweep(tmp_path, Service, workload, without={"dequeue"}, time_limit=60)
    assert (run.verdict, run.gaps) == ("true", set()), run.headline


@pytest.mark.parametrize(
    "service, workload, words",
    [
        (model.RetriesAfterSecondStore, "counter", "entry>store:notify:1 which=later do=reset"),
        (model.RollsBackWithoutStore, "register", "entry>store:notify:1 do=kill-receiver"),
        (model.IgnoresExpiredLease, "counter", "entry>store:notify:1 do=hold"),
        (model.ForgetsItsBuffer, "set", "entry>store:flush:1 do=kill-sender"),
        (model.TakesAnotherWriteForItsOwn, "counter", "entry>store:swap:1 do=reset for=0"),
    ],
)
def test_a_required_trial_finds_the_bug_and_one_line_repeats_it(
    tmp_path, monkeypatch, service, workload, words
):
    monkeypatch.setattr(Agenda, "sample", lambda *_: pytest.fail("no required trial found it"))
    run = sweep(tmp_path, service, workload)
    assert (run.verdict, run.record.confirmed) == ("false", True), run.headline
    [line] = run.lines
    assert set(words.split()) <= set(line.split())
    culprit = run.record.culprit
    assert culprit.arrows[culprit.at].label == culprit.point.key.label

    replay = {"replay": tmp_path / "schedule.txt", "seed": 2, "time_limit": 1}
    assert sweep(tmp_path / "again", service, workload, **replay).verdict == "false"


@pytest.mark.parametrize("seed", [1, 6, 8])
def test_one_hold_finds_a_late_write_although_others_have_timed_out(tmp_path, seed):
    path = tmp_path / "trial.txt"
    path.write_text("message entry>store:notify:1 during=add entry=app do=hold for=1")
    run = sweep(tmp_path, model.IgnoresExpiredLease, replay=path, time_limit=1, seed=seed)
    assert run.verdict == "false"


def test_writes_that_are_only_late_are_not_a_finding(tmp_path):
    run = sweep(tmp_path, model.WritesBehind, "set")
    assert (run.verdict, run.gaps) == ("true", set()), run.headline


def test_a_finding_that_needs_earlier_trials_keeps_them_in_the_schedule(tmp_path):
    run = sweep(tmp_path, model.WearsOut)
    assert (run.verdict, run.record.confirmed) == ("false", False)
    assert len(run.lines) == len(run.record.trials)
    replay = {"replay": tmp_path / "schedule.txt", "time_limit": 1}
    assert sweep(tmp_path / "again", model.WearsOut, **replay).verdict == "false"


def test_a_violation_without_a_fault_is_blamed_on_no_trial(tmp_path):
    class Forgetful(Service):
        async def write(self, apply): ...

    run = sweep(tmp_path, Forgetful)
    assert (run.verdict, run.record.trials, run.record.culprit) == ("false", [], None)


def test_keep_going_performs_all_trials_and_blames_the_first_that_failed(tmp_path):
    run = sweep(tmp_path, model.RetriesAfterSecondStore, keep_going=True)
    assert (run.verdict, run.record.untried, run.gaps) == ("false", [], {"partly-checked"})
    assert run.record.culprit == run.record.trials[0]


def test_a_trial_whose_check_runs_out_of_memory_counts_as_unchecked(tmp_path, monkeypatch):
    def read(_self):
        raise MemoryError

    monkeypatch.setattr("jepsen_lite.run.sweep.growing.GrowingHistory.read", read)
    run = sweep(tmp_path, Service, "unique-ids")
    assert (run.verdict, run.gaps) == ("true", {"partly-checked"})


def test_no_further_trial_restarts_a_service_that_is_stuck(tmp_path):
    run = sweep(tmp_path, model.GetsStuck)
    assert (run.verdict, run.record.trials) == ("unknown", [run.record.culprit])


def test_an_invariant_is_checked_after_each_trial_and_sees_no_interim_reads(tmp_path):
    def reads_are_complete(history):
        adds = sum(one.f == "add" and is_ok(one) for one in history.operations)
        reads = [one for one in history.operations if one.f == "read"]
        return all(len(one.completion.value) >= adds for one in reads)

    def has_no_unknown_outcome(history):
        return all(one.definite for one in history.operations)

    run = sweep(tmp_path, Service, "set", invariants=[reads_are_complete], time_limit=3)
    assert run.verdict == "true", run.headline
    run = sweep(tmp_path / "other", Service, "set", invariants=[has_no_unknown_outcome])
    assert (run.verdict, run.record.culprit.outcome) == ("false", "info")


def test_a_message_that_does_not_come_again_narrows_the_pass(tmp_path):
    run = sweep(tmp_path, model.StopsNotifying, "unique-ids")
    assert (run.verdict, run.gaps) == ("true", {"not-reached"})
    # The slow heartbeat becomes a doubtful point if it happens to fall within an operation.
    assert {aim.point.key.label for aim in run.record.missed} - {"probe"} == {"notify"}


@pytest.mark.parametrize("limits", [{}, {"time_limit": 5, "faults_seconds_max": 40}])
def test_a_budget_that_runs_out_narrows_the_pass(tmp_path, limits):
    run = sweep(tmp_path, Service, **{"time_limit": 0.4, **limits})
    assert (run.verdict, run.gaps) == ("true", {"over-budget"})


def test_a_later_share_performs_what_an_earlier_one_had_no_time_for(tmp_path):
    folders = []
    for limit, is_narrowed in (0.2, True), (60, False), (60, False):
        folders.append(tmp_path / str(len(folders)))
        share = SweepShare(tmp_path / "claims", limit)
        run = sweep(folders[-1], Service, "unique-ids", time_limit=2, sweep_share=share)
        assert (run.verdict, run.gaps) == ("true", set()), run.headline
        assert any(gap.code == "over-budget" for gap in gaps_of_shares(folders)) == is_narrowed


@pytest.mark.parametrize("label, verdict", [("notify", "true"), ("renamed", "unknown")])
def test_a_replay_passes_only_if_its_message_comes(tmp_path, label, verdict):
    path = tmp_path / "trial.txt"
    path.write_text(f"message entry>store:{label}:1 during=add entry=app do=reset times=3")
    run = sweep(tmp_path, Service, replay=path, time_limit=1)
    assert (run.verdict, len(run.record.trials)) == (verdict, 3 * (label == "notify"))


@pytest.mark.parametrize("stop_at", range(3, 30, 4))
def test_a_stopped_sweep_undoes_its_fault_and_does_not_pass(tmp_path, stop_at):
    run = sweep(tmp_path, Service, "unique-ids", stop_at=stop_at)
    assert (run.verdict, run.gaps, run.record.culprit) == ("unknown", {"stopped"}, None)
    assert len(run.cluster.running()) == 3
    assert not run.cluster.proxy.tracer.is_on
    assert run.cluster.now() < (stop_at + 4) * 1e9


@pytest.mark.parametrize("request_number", [*range(30, 130, 12)])
def test_a_sweep_that_is_cut_off_during_a_request_leaves_a_valid_history(
    tmp_path, monkeypatch, request_number
):
    """The clients work on after such a stop, so none may be left with a request in flight."""
    numbers, requests = count(), []

    class Slow(Service):
        async def call(self, method, *arguments):
            if next(numbers) == request_number:
                requests.append(method)
                await asyncio.sleep(0.4)
            return await super().call(method, *arguments)

    def cause(*_):
        return Stop(StopCode.TOO_LONG, "it took too long") if requests else None

    monkeypatch.setattr("jepsen_lite.run.features.early_stop.FIRST_CHECK_SECONDS", 0)
    monkeypatch.setattr("jepsen_lite.run.features.early_stop.EarlyStop._cause", cause)
    run = sweep(tmp_path, Slow, "register")
    assert (run.verdict, run.gaps) == ("unknown", {"stopped"})
