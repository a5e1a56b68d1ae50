"""Each kind of partition or pause is held once until the system has reacted, or the run says so."""

from math import inf

import pytest

from jepsen_lite import Role
from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.journal import CUTS_AND_PAUSES, longest_holds
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.outcome.gaps import LONG_CUTS, GapCode
from jepsen_lite.run_checks.evidence import check_faults
from tests.jepsen_lite.nemeses.fakes import FakeNetwork
from tests.jepsen_lite.nemeses.model_system import Behavior, ModelSystem, run_model
from tests.jepsen_lite.nemeses.test_survival import ENDING, SPLIT_BRAIN

LIMIT = 20


@pytest.fixture
def run(tmp_path):
    def run(faults, *, size=3, seed=1, roles=(), promised=LIMIT, **behavior):
        expected = Expectations(failover_seconds=promised, notice_seconds=LIMIT)
        options = {"size": size, "seed": seed, "roles": roles, "expected": expected, "warm_up": 4}
        return run_model(tmp_path, faults, Behavior(**behavior), **options)

    return run


def lasted(fault):
    return (fault.end_ns - fault.begin_ns) / 1e9


def long_ones(result, seconds):
    return [one for one in result.faults if lasted(one) >= seconds]


def test_every_partition_and_pause_but_slow_gets_a_long_cut():
    names = {row.name for row in BUILT_IN if {"partition", "pause"}.intersection(row.groups)}

    assert names - CUTS_AND_PAUSES == {"slow"}


def test_a_bridge_is_held_once_briefly_and_once_for_twice_the_failover(run):
    result = run("isolate-leader,bridge", failover=5)

    short, long = (lasted(one) for one in result.faults if one.kind == "bridge")
    assert (short < 4, long) == (True, pytest.approx(10, abs=0.5))
    assert not result.gaps


@pytest.mark.long
@pytest.mark.parametrize(
    "size, names_leader, failover", [(3, True, 6), (3, False, 1.5), (5, True, 1.5), (5, False, 6)]
)
def test_every_kind_outlasts_the_failover(run, size, names_leader, failover):
    result = run("partition,pause,kill", size=size, names_leader=names_leader, failover=failover)

    held = longest_holds(result.faults)
    assert len(held) == (8 if names_leader else 6)
    assert min(held.values()) >= 2 * failover - 0.2
    assert max(map(lasted, result.faults)) < 2 * failover + 4
    assert all(lasted(one) < 4 for one in result.faults if one.kind == "slow")
    assert not result.gaps
    assert not check_faults(result.faults, ENDING).gaps


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("size, names_leader", [(3, True), (3, False), (5, True), (5, False)])
def test_halves_alone_finds_the_leader_and_waits_for_its_successor(run, size, names_leader, seed):
    result = run("halves", size=size, names_leader=names_leader, seed=seed, failover=6)

    first, _ = long_ones(result, 11.8)
    assert "n1" in first.target
    assert first.bit.failover_ms == pytest.approx(6000, abs=300)


@pytest.mark.parametrize("size", [3, pytest.param(5, marks=pytest.mark.long)])
def test_halves_that_stop_all_writes_only_narrow_the_pass(run, size):
    [gap] = check_faults(run("halves", size=size, failover=inf).faults, ENDING).gaps

    assert gap.code is GapCode.TAKEOVER_UNCLEAR
    assert "stopped all writes" in gap.reason
    assert "failover_seconds" in gap.remedy


@pytest.mark.long
def test_halves_wait_if_each_role_keeps_its_majority(run):
    result = run("halves", size=5, roles=[Role("replica", nodes=5)] * 5, failover=6)

    assert any(one.bit.failover_ms for one in result.faults)


@pytest.mark.long
@pytest.mark.parametrize(
    "faults, options",
    [
        ("halves", {"size": 4}),
        ("halves", {"promised": None}),
        ("bridge,one-way", {}),
    ],
)
def test_no_failover_is_due_where_none_is_promised(run, faults, options):
    result = run(faults, failover=inf, **options)

    assert not check_faults(result.faults, ENDING).gaps
    assert len(long_ones(result, LIMIT)) == 1


@pytest.mark.long
@pytest.mark.parametrize("faults", ["partition,pause", "pause", "bridge", "one-way,kill"])
@pytest.mark.parametrize("behavior", [{"names_leader": False}, {"invents_leader": True}], ids=str)
def test_a_system_that_never_stops_serving_gets_one_long_fault(run, faults, behavior):
    result = run(faults, leaderless=True, failover=inf, **behavior)

    assert [round(lasted(one)) for one in long_ones(result, 8)] == [LIMIT]
    assert result.gaps == {LONG_CUTS: GapCode.METHOD_LIMIT}


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
def test_errors_that_are_common_anyway_are_not_timed_as_a_failover(run, seed):
    result = run("partition,pause", seed=seed, leaderless=True, failover=inf, errors=0.3)

    assert not any(one.bit.failover_ms for one in result.faults)
    assert long_ones(result, LIMIT)
    assert result.gaps == {LONG_CUTS: GapCode.METHOD_LIMIT}


def test_a_failover_after_a_kill_says_nothing_about_a_cut(run):
    result = run("kill-leader,bridge", failover=2)

    assert [one.kind for one in long_ones(result, LIMIT)] == ["bridge"]


@pytest.mark.long
def test_a_new_leader_counts_although_the_writes_never_stopped(run):
    result = run("isolate-leader,bridge", leaderless=True, failover=12)

    assert min(longest_holds(result.faults).values()) >= 1.5 * 12


@pytest.mark.long
def test_a_write_that_waits_out_the_failover_does_not_hide_its_length(run):
    result = run("isolate-leader,bridge", failover=8, patient_clients=True)

    assert longest_holds(result.faults)["bridge"] == pytest.approx(16, abs=1)


@pytest.mark.long
def test_writes_that_are_redirected_to_the_isolated_leader_do_not_hide_the_failover(run):
    result = run("isolate-one,bridge", names_leader=False, failover=8, **SPLIT_BRAIN)

    assert longest_holds(result.faults)["bridge"] > 1.5 * 8


def test_without_long_cuts_a_follower_is_still_isolated_for_a_failover(tmp_path):
    result = run_model(tmp_path, "isolate-one", Behavior(names_leader=False, failover=6))

    assert 6 < lasted(result.faults[-1]) < 8
    assert not result.faults[-1].bit.failover_ms


def test_a_single_node_has_nobody_to_notice_its_pause(run):
    result = run("pause-one", size=1)

    assert (long_ones(result, 4), result.gaps) == ([], {})


@pytest.mark.long
def test_a_long_cut_without_an_effect_narrows_the_pass(run, monkeypatch):
    heal, held = FakeNetwork.heal, []

    async def heal_and_fall_silent(network, fates):
        held.append(report := await heal(network, fates))
        network.is_busy = lambda _: len(held) < 2
        return report

    monkeypatch.setattr(FakeNetwork, "heal", heal_and_fall_silent)

    assert run("isolate-leader,bridge", failover=5).gaps == {"a long bridge": GapCode.NOT_REACHED}


@pytest.mark.long
def test_only_a_role_that_calls_another_may_exit_in_a_long_cut(run, monkeypatch):
    heal, excused, systems = FakeNetwork.heal, [], []
    start = ModelSystem._start_node

    async def start_and_dial(system, node):
        systems.append(system)
        system.proxy.counts[Link("n2", "n1")]["dials"] = 1
        await start(system, node)

    async def note_and_heal(network, fates):
        excused.append(set(systems[0].supervisor.excused))
        return await heal(network, fates)

    monkeypatch.setattr(ModelSystem, "_start_node", start_and_dial)
    monkeypatch.setattr(FakeNetwork, "heal", note_and_heal)
    run("halves", size=2, roles=(Role("database"), Role("app")), names_leader=False)

    assert (excused[0], excused[1]) == (set(), {"n2"})
