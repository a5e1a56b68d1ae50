"""The order of the first round, and how faults are spread over nodes and roles."""

import pytest

from jepsen_lite import Role
from jepsen_lite.nemeses.observer import Expectations
from tests.jepsen_lite.nemeses.model_system import Behavior, run_model

EACH = [("n1",), ("n2",), ("n3",)]
DB, APP = Role("db", clients=False, failover=False), Role("app", 2)
ONE_DATABASE = Behavior(names_leader=False, failover=10**6)


def targets(result, kind):
    return sorted(one.target for one in result.faults if one.kind == kind)


@pytest.mark.long
@pytest.mark.parametrize("names_leader, seconds", [(True, 100), (False, 130)])
def test_the_default_round_starts_with_short_faults_and_hits_each_node(
    tmp_path, names_leader, seconds
):
    result = run_model(tmp_path, "all", Behavior(names_leader=names_leader, start=0.3))

    first = [
        f"{verb}-{'leader' if names_leader else 'one'}" for verb in ("kill", "isolate", "pause")
    ]
    assert [one.kind for one in result.faults[:4]] == [*first, "lost-response"]
    assert result.seconds < seconds  # of virtual time
    for kind in ("cut-mid-request", "kill-mid-request"):
        assert set(EACH) <= set(targets(result, kind))
    for kind in () if names_leader else ("kill-one", "pause-one", "one-way-in", "one-way-out"):
        assert sorted(set(targets(result, kind))) == EACH


@pytest.mark.long
def test_six_nodes_take_at_most_half_as_long_again_as_three(tmp_path):
    behavior = Behavior(names_leader=False, start=0.3)

    three, six = (run_model(tmp_path, "all", behavior, size=size) for size in (3, 6))

    assert [one.kind for one in six.faults[:3]] == ["kill-one", "isolate-one", "pause-one"]
    assert six.seconds <= 1.5 * three.seconds
    assert six.expected_seconds == pytest.approx(six.seconds, rel=0.2)


@pytest.mark.long
def test_kill_all_causes_elections_only_in_a_system_that_may_have_them(tmp_path):
    def kills(behavior, **options):
        return len(targets(run_model(tmp_path, "kill-all", behavior, **options), "kill-one"))

    assert kills(Behavior(names_leader=False)) == 6
    assert kills(ONE_DATABASE, expected=Expectations(failover_seconds=None)) == 0
    assert kills(ONE_DATABASE, roles=(DB, APP, APP)) == 0


def test_only_the_roles_that_promise_a_failover_need_one(tmp_path):
    right = run_model(tmp_path, "kill-one", ONE_DATABASE, roles=(DB, APP, APP))
    wrong = run_model(tmp_path, "kill-one", ONE_DATABASE, roles=(APP, APP, DB))

    assert [one.bit.failover for one in right.faults] == [None, True, True]
    assert [one.bit.failover for one in wrong.faults] == [False, True, None]


def test_with_roles_each_node_is_hit_although_there_is_a_leader(tmp_path):
    result = run_model(tmp_path, "kill-one", Behavior(), roles=(DB, APP, APP))

    assert targets(result, "kill-one") == EACH


def test_a_kind_is_repeated_if_the_standby_had_no_time_to_catch_up(tmp_path):
    result = run_model(tmp_path, "crash,pause-leader,kill-leader", Behavior(catch_up=4))

    pauses = [one for one in result.faults if one.kind == "pause-leader"]
    assert [one.bit.failover for one in pauses] == [False, True]
