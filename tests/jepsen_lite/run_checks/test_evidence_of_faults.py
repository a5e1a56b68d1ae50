"""Faults last until the system reacts, and a run's verdict depends on that reaction."""

from math import inf

import pytest
from msgspec.structs import replace

from jepsen_lite import Verdict
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.report.effects import describe_effect
from jepsen_lite.run_checks.evidence import check_faults, check_load
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.run_checks.recovery import check_recovery
from tests.jepsen_lite.nemeses.model_system import Behavior, run_model

SECOND = 10**9


@pytest.fixture
def run(tmp_path):
    def run(faults, *, size=3, expected=None, **behavior):
        result = run_model(tmp_path, faults, Behavior(**behavior), size=size, expected=expected)
        ending = RunEnd(
            seed=1,
            nodes=(),
            faults_seconds=1,
            faults_begin_ns=0,
            healed_ns=1,
            settled_ns=1,
            responses_min=0,
            wants_faults=True,
            unbitten=result.unbitten,
            steps=result.steps,
        )
        result.check = check_faults(result.faults, ending)
        result.load = check_load([], result.faults, replace(ending, responses_min=1))
        result.recovery = check_recovery(ending, result.faults)
        return result

    return run


@pytest.mark.long
@pytest.mark.parametrize("failover", [1, 10, 25])
@pytest.mark.parametrize("kind", ["kill-leader", "pause-leader", "isolate-leader"])
def test_a_fault_on_the_leader_lasts_until_its_successor_has_accepted_writes(run, kind, failover):
    result = run(kind, failover=failover)

    (fault,) = result.faults
    assert result.check.valid is Verdict.TRUE
    assert max(3, failover + 0.5) <= (fault.end_ns - fault.begin_ns) / SECOND <= failover + 3
    assert sum(fault.begin_ns + SECOND < time < fault.end_ns for time in result.acknowledged) >= 5


@pytest.mark.long
@pytest.mark.parametrize("kind", ["kill-one", "isolate-one"])
@pytest.mark.parametrize("failover, verdict", [(10, Verdict.TRUE), (inf, Verdict.UNKNOWN)])
def test_without_a_leader_hook_the_writes_show_the_failover(run, kind, failover, verdict):
    result = run(kind, failover=failover, names_leader=False)

    assert result.check.valid is verdict
    assert result.faults[0].end_ns - result.faults[0].begin_ns > 10 * SECOND
    assert (f"during {kind} of n1, within" in result.check.message) == (failover == inf)


@pytest.mark.long
def test_a_node_that_blocks_others_only_while_isolated_is_not_taken_to_be_essential(run):
    result = run("kill-one,isolate-one", names_leader=False, notices_isolation=False)

    (gap,) = result.check.gaps
    assert "although writes continued during kill-one of n1" in gap.reason
    assert "failover = False" not in gap.remedy


def test_a_kind_that_was_only_a_step_of_another_is_not_listed_as_tested(run):
    result = run("kill-mid-request,cut-mid-request,slow", size=1)

    assert result.steps == ("cut-mid-request", "slow")
    assert result.check.message.endswith(f": {len(result.faults)} kill-mid-request")
    assert not any(kind in result.check.message for kind in result.steps)


def test_a_system_that_never_fails_over_is_unknown_and_is_waited_for_only_once(run):
    result = run("kill-leader,pause-leader,isolate-leader", failover=inf)

    assert result.check.valid is Verdict.UNKNOWN
    assert "failover_seconds" in result.check.gaps[0].remedy
    assert "failover = False" in result.check.gaps[0].remedy
    assert "because no other node took over" in result.load.message
    assert "no other node took over" in describe_effect(result.faults[0])
    assert 30 < result.seconds < 60


@pytest.mark.parametrize("kind", ["kill-leader", "pause-leader"])
def test_a_new_leader_that_accepts_no_write_is_not_a_failover(run, kind):
    result = run(kind, failover=inf, invents_leader=True)

    assert result.check.valid is Verdict.UNKNOWN
    assert "no other node took over" in result.check.message


def test_a_target_can_say_that_it_has_no_failover(run):
    result = run(
        "kill-leader,isolate-leader", failover=inf, expected=Expectations(failover_seconds=None)
    )

    assert result.check.valid is Verdict.TRUE
    assert "stopped all writes" not in result.recovery.message
    assert result.seconds < 12


def test_writes_that_are_redirected_to_an_isolated_leader_are_not_a_failover(run):
    result = run(
        "kill-leader,isolate-leader",
        notices_isolation=False,
        isolated_leader_writes=True,
        redirects=True,
    )

    assert result.check.valid is Verdict.UNKNOWN
    assert "took over during isolate-leader, within" in result.check.message


def test_writes_show_a_failover_that_the_leader_hook_misses(run):
    result = run("isolate-leader", stale_leader_hook=True)

    assert result.check.valid is Verdict.TRUE
    assert result.seconds < 10


@pytest.mark.long
@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.parametrize("kind", ["kill-leader", "pause-leader"])
def test_a_fault_during_which_the_node_kept_answering_had_no_effect(run, kind, size):
    result = run(kind, size=size, out_of_reach="n1")

    assert not any(fault.did_bite for fault in result.faults)
    assert result.check.valid is Verdict.UNKNOWN
    assert "n1 kept answering" in result.check.message


@pytest.mark.long
@pytest.mark.parametrize("names_leader", [True, False])
@pytest.mark.parametrize("redirects", [True, False])
def test_a_correct_system_passes_every_fault_in_about_two_minutes(run, names_leader, redirects):
    result = run("all", names_leader=names_leader, redirects=redirects, start=0.2)

    assert (result.check.valid, result.stuck) == (Verdict.TRUE, "")
    assert not result.check.gaps
    assert result.seconds < (120 if names_leader else 135)  # with three more faults at the start


@pytest.mark.long
def test_an_outage_with_a_connected_majority_is_reported(run):
    quick, slow = (run("pause-one,halves,kill-majority", failover=s) for s in (0.5, 20))
    stuck = run("isolate-leader", notices_isolation=False)

    assert "stopped all writes" not in quick.recovery.message
    assert "kill-majority" not in slow.recovery.message
    assert stuck.recovery.message.endswith("but stopped all writes: 1 isolate-leader")


@pytest.mark.long
def test_the_next_fault_waits_until_restarted_nodes_accept_writes(run):
    faults = run("kill-all", start=8).faults
    late = next(fault for fault in faults if fault.kind == "late-return")
    first, second = run("kill-one,pause-one", size=1, start=8).faults

    assert late.end_ns - late.begin_ns > 8 * SECOND
    assert (second.begin_ns - first.end_ns > 8 * SECOND) == (first.kind == "kill-one")


def test_a_system_that_stops_accepting_writes_ends_the_faults(run):
    result = run("kill-one,kill-majority", read_only_after=1)

    assert len(result.faults) == 1
    assert "no write succeeded in the 30 s after the fault kill-" in result.stuck


@pytest.mark.long
@pytest.mark.parametrize("starts", [1, 2])
def test_a_system_that_stops_accepting_writes_over_slow_links_ends_the_faults(run, starts):
    result = run("churn", read_only_after=starts)

    assert "no write succeeded in the 30 s after the fault churn was healed" in result.stuck
    assert result.seconds < 120


@pytest.mark.long
@pytest.mark.parametrize("names_leader", [True, False])
@pytest.mark.parametrize("kind", ["freeze", "churn"])
def test_a_timed_series_needs_a_failover_too(run, kind, names_leader):
    result = run(kind, failover=inf, names_leader=names_leader)

    assert result.check.valid is Verdict.UNKNOWN
    assert f"no other node took over during {kind}" in result.check.message


def test_a_crash_kills_all_nodes_at_the_moment_of_an_acknowledgement(run):
    result = run("crash")

    crashes = [fault for fault in result.faults if fault.kind == "crash"]
    assert [fault.nodes for fault in crashes] == [("n1", "n2", "n3")] * 3
    assert all(fault.begin_ns in result.acknowledged for fault in crashes)
    late = [fault.target for fault in result.faults if fault.kind == "late-return"]
    assert late == [(crashes[0].leader,), (crashes[2].leader,)]


def test_a_frozen_leader_wakes_up_replaced_and_still_isolated(run):
    cut, pause, *_ = run("freeze", failover=10).faults

    assert cut.target == pause.nodes == ("n1",)
    assert pause.bit.new_leader == "n2"
    assert pause.end_ns < cut.end_ns
