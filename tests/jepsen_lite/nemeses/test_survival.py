"""A fault is survived once writes succeed as before, without reaching the node that was hit."""

from math import inf
from pkgutil import resolve_name

import pytest
from msgspec.structs import replace

from jepsen_lite import Role, Target
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.nemeses.write_samples import Sample
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.run.recovery.waits.warm_up import BASELINE_REQUESTS
from jepsen_lite.run_checks.evidence import check_faults
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.shipped import SHIPPED
from jepsen_lite.support.shares import Share
from jepsen_lite.target import promises_failover
from tests.jepsen_lite.nemeses.model_system import TICK, Behavior, run_model

SPLIT_BRAIN = {"isolated_leader_writes": True, "redirects": True}
ENDING = RunEnd(
    seed=1,
    nodes=(),
    faults_seconds=1,
    faults_begin_ns=0,
    healed_ns=1,
    settled_ns=1,
    responses_min=0,
    wants_faults=True,
)


@pytest.fixture
def run(tmp_path):
    def run(faults, *, size=3, **behavior):
        warm_up = BASELINE_REQUESTS * TICK / size  # A real run waits for as many.
        options = {"expected": Expectations(failover_seconds=12), "warm_up": warm_up}
        return run_model(tmp_path, faults, Behavior(**behavior), size=size, **options)

    return run


def codes(faults):
    return [gap.code for gap in check_faults(faults, ENDING).gaps]


def test_a_cut_outlasts_the_writes_that_are_redirected_to_the_isolated_node(run):
    result = run("isolate-one", names_leader=False, failover=8, **SPLIT_BRAIN)

    assert result.faults[0].end_ns - result.faults[0].begin_ns > 8e9
    assert result.elections
    assert codes(result.faults) == []


def test_writes_that_keep_needing_the_isolated_node_narrow_the_pass(run):
    result = run("isolate-one", names_leader=False, failover=inf, **SPLIT_BRAIN)

    assert [one.bit.failover for one in result.faults] == [None, True, True]
    assert codes(result.faults) == [GapCode.TAKEOVER_UNCLEAR]


@pytest.mark.parametrize("names_leader", [True, False])
def test_a_pair_is_held_to_its_failover(run, names_leader):
    result = run(
        "kill-one,kill-leader" if names_leader else "kill-one", size=2, names_leader=names_leader
    )

    assert codes(result.faults) == [GapCode.NO_TAKEOVER]


@pytest.mark.parametrize("apps", [1, 2])
def test_a_lone_node_of_a_role_promises_no_failover(tmp_path, apps):
    roles = (Role("database", clients=False), *[Role("app", nodes=apps)] * apps)
    behavior = Behavior(failover=inf)

    result = run_model(tmp_path, "kill-leader", behavior, size=len(roles), roles=roles)

    assert codes(result.faults) == []


@pytest.mark.parametrize("name", ["etcd", "huffleraft", "pysyncobj", "redis"])
def test_a_shipped_target_that_needs_a_majority_promises_no_failover_as_a_pair(name):
    target = resolve_name(SHIPPED[name])()

    assert [promises_failover(target, nodes) for nodes in (2, 3)] == [False, True]
    assert promises_failover(Target(), 2)


@pytest.mark.parametrize(
    "usual, seen, is_like, is_worse",
    [
        ((30, 100), (33, 100), True, False),
        ((30, 100), (40, 100), False, False),
        ((30, 100), (53, 100), False, True),
        ((0, 100), (1, 15), False, False),
        ((0, 3), (4, 15), False, False),
    ],
)
def test_writes_are_like_the_usual_ones_worse_or_neither(usual, seen, is_like, is_worse):
    usual, seen = Sample(share=Share(*usual)), Sample(share=Share(*seen))

    assert (seen.is_like(usual), seen.is_worse_than(usual)) == (is_like, is_worse)


def test_the_writes_of_another_shard_are_no_failover(run):
    result = run("kill-leader", shards=True, redirects=True)

    assert codes(result.faults) == [GapCode.NO_TAKEOVER]


@pytest.mark.long
@pytest.mark.parametrize("size, names_leader", [(3, False), (6, True)])
@pytest.mark.parametrize("kind", ["kill-one", "isolate-one", "pause-one"])
def test_each_shard_needs_its_own_failover(run, kind, size, names_leader):
    result = run(kind, size=size, shards=True, redirects=True, names_leader=names_leader)

    assert not any(one.bit.failover for one in result.faults)
    assert codes(result.faults) == [GapCode.NO_TAKEOVER]


@pytest.mark.long
@pytest.mark.parametrize("kind, behavior", [("isolate-leader", SPLIT_BRAIN), ("kill-leader", {})])
def test_a_shard_whose_loss_shows_in_no_new_error_is_no_plain_pass(run, kind, behavior):
    assert codes(run(kind, shards=True, **behavior).faults) == [GapCode.TAKEOVER_UNCLEAR]


@pytest.mark.long
@pytest.mark.parametrize(
    "behavior",
    [{"leaderless": True}, {"followers_refuse": True}, {"errors": 0.3}, SPLIT_BRAIN],
    ids=str,
)
def test_unusual_but_correct_systems_survive(run, behavior):
    result = run("kill-one,isolate-one,pause-one", names_leader=False, **behavior)

    assert all(one.bit.failover for one in result.faults)


def test_an_earlier_failover_makes_up_for_a_missing_one_only_in_an_old_journal(run):
    faults = run("kill-all", elections=1).faults
    old = [replace(one, bit=replace(one.bit, kept_failing=None, doubt=None)) for one in faults]

    assert codes(faults) == [GapCode.NO_TAKEOVER]
    assert codes(old) == []


@pytest.mark.long
def test_a_standby_that_was_only_behind_narrows_the_pass(run):
    assert codes(run("kill-all", catch_up=4).faults) == [GapCode.TAKEOVER_UNCLEAR]


def test_a_run_that_lacks_load_goes_on_without_faults(tmp_path):
    result = run_model(tmp_path, "kill-leader", Behavior(), time_limit=1, most=12, is_enough=bool)

    assert len(result.faults) == 1
    assert result.seconds > 12


def test_faults_that_use_up_all_the_time_are_still_followed_by_load(tmp_path):
    result = run_model(tmp_path, "kill-leader", Behavior(failover=15), is_enough=bool)

    assert result.seconds - result.faults[-1].end_ns / 1e9 > 4


@pytest.mark.long
def test_a_failover_that_only_the_opening_kill_gets_is_suspected_later(tmp_path):
    expected = Expectations(failover_seconds=6, recovery_seconds=6, suspect=lambda _: None)

    result = run_model(tmp_path, "kill,kill-all,crash", Behavior(elections=1), expected=expected)

    assert any(one.bit.failover_lost for one in result.faults)
