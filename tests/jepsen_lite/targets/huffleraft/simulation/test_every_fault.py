"""The workload `mixed` accepts every fault that its mode can inject, and keeps all its checks."""

from itertools import combinations
from types import SimpleNamespace

import pytest

from jepsen_lite.campaign import plan_for_seed
from jepsen_lite.machine.cluster.process_events import UnexpectedEnd, read_processes
from jepsen_lite.nemeses import machine
from jepsen_lite.nemeses.catalogue import CHURN, FREEZE, fault_names
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.nemeses.rounds import PlannedFault
from jepsen_lite.replay import TimedFault, recorded_plan, recorded_steps, replay
from jepsen_lite.support.clock import RunClock
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from jepsen_lite.targets.huffleraft.nemeses.policy import RaftPolicy
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.target import Huffleraft
from tests.jepsen_lite.targets.huffleraft.settings import write_plan
from tests.jepsen_lite.targets.huffleraft.simulation.test_runs import run
from tests.support.planted import first_in_ci

CATALOGUE = {kind.name: kind for kinds in fault_names(Huffleraft()).values() for kind in kinds}
SERIES = {"crash", "freeze", "churn"}


@pytest.fixture
def capable_machine(monkeypatch):
    monkeypatch.setattr(machine, "why_unavailable", lambda: None)
    monkeypatch.setattr(machine, "adapted_library", lambda: b"")


@pytest.fixture
def cluster(tmp_path):
    """A cluster whose node has not been started."""
    network = SimpleNamespace(addresses={"n1": ""})
    cluster = Cluster(ClusterConfig(size=1), tmp_path, network, RunClock())
    yield cluster
    cluster._statuses.close()
    cluster._process_events.close()


def names_of(plan):
    return {kind.name for kind in plan.fault_choice().kinds}


@pytest.mark.long
@pytest.mark.parametrize("name", sorted(CATALOGUE.keys() - {"loss", "every-message"}))
def test_each_kind_of_the_catalogue_is_accepted_and_can_be_shrunk(capable_machine, tmp_path, name):
    plan = Plan(seed=1, faults=[name])
    write_plan(plan, tmp_path)
    needs_real_nodes = CATALOGUE[name].needs_disks or name in {
        "clock-jump",
        "restart-in-the-past",
        "graceful-restart",
        "outage",
        "lost-response",
        "late-request",
    }
    expected = {name, "kill-all-late-return"} if name == "kill-all" else {name}

    assert names_of(plan) == expected
    assert (names_of(recorded_plan(tmp_path)) == expected) != needs_real_nodes


def test_default_runs_and_campaigns_have_the_timed_series():
    assert names_of(Plan(seed=1)) & names_of(plan_for_seed(1)) > SERIES


@pytest.mark.parametrize("simulated", [False, True])
def test_the_advised_option_adds_all_that_was_not_selected(capable_machine, simulated):
    default = Plan(seed=1, simulated=simulated, power_loss=not simulated)
    full = Plan(seed=1, simulated=simulated, faults=["everything"])

    gaps = default.fault_choice().gaps(names_of(default))
    impossible = {gap for gap in gaps if gap.code == "not-applicable"}

    assert {gap.remedy for gap in set(gaps) - impossible} == {"use --faults everything"}
    assert set(full.fault_choice().gaps(names_of(full))) == impossible


@pytest.mark.parametrize("code", [0, 1, 11, 20, 24, -11])
@pytest.mark.parametrize("damaged", [{"n1"}, set()])
def test_a_damaged_disk_excuses_only_an_exit_that_blames_the_disk(cluster, damaged, code):
    cluster.damaged = damaged

    cluster.nodes["n1"]._on_unexpected_end(UnexpectedEnd("n1", 0, code, "exited", ""))

    assert (not cluster.unexpected_ends) == (bool(damaged) and code in {11, 20})


@pytest.mark.parametrize("kind", [FREEZE, CHURN], ids=lambda kind: kind.name)
def test_a_series_that_should_depose_the_leader_counts_only_if_it_did(cluster, kind):
    policy = RaftPolicy(
        WantedMembers(cluster), None, owed=(), wants_snapshots=False, recovers=False
    )
    failed = SimpleNamespace(bit=FaultEffect(bytes_held=1, failover=False))
    deposed = SimpleNamespace(bit=FaultEffect(bytes_held=1, failover=True, new_leader="n2"))

    assert not policy.is_satisfied(kind, [failed])
    assert policy.is_satisfied(kind, [failed, deposed])


@pytest.mark.parametrize("is_crowded", [False, True])
@pytest.mark.parametrize("is_first", [False, True])
def test_only_a_crowded_first_round_has_shorter_gaps(cluster, is_crowded, is_first):
    options = {"owed": (), "wants_snapshots": False, "recovers": False, "is_crowded": is_crowded}
    policy = RaftPolicy(WantedMembers(cluster), None, **options)

    turn = policy.adapted(PlannedFault(FREEZE, seconds=3, calm=2, roll=0), is_first=is_first)

    assert (turn.seconds, turn.calm < 2) == (3, is_crowded and is_first)


def simulate(runs, options):
    """Return the exit code, the output and the folder of a small simulated run."""
    done = run(*f"--simulated --values --nodes 3 {options}".split(), runs=runs)
    return SimpleNamespace(
        code=done.returncode, output=done.stdout + done.stderr, folder=runs / "latest"
    )


@pytest.mark.full
@pytest.mark.timeout(300)
def test_a_default_run_of_half_a_minute_has_each_series_alone_and_passes(tmp_path):
    result = simulate(tmp_path, "--seed 1 --time-limit 30 --rate 20")
    faults = read_faults(result.folder / "faults.jsonl")

    assert result.code == 0
    assert "[not-reached]" in result.output, "only a whole minute waits for every kind"
    assert {one.kind for one in faults if one.did_bite} > SERIES
    overlaps = [{a.kind, b.kind} for a, b in combinations(faults, 2) if a.is_on(b.begin_ns)]
    assert all(one in ({"freeze"}, {"churn", "slow"}) for one in overlaps if one & SERIES)


@pytest.mark.long
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "fault, bug",
    first_in_ci(
        [
            ("crash", "early-durable"),
            ("freeze", "lease-drift"),
            ("slow-followers", "forwarded-read-old-number"),
        ]
    ),
)
def test_a_fault_catches_the_bug_that_it_is_meant_for(tmp_path, fault, bug):
    options = f"--faults {fault} --time-limit 14 --plant {bug}"
    results = (simulate(tmp_path, f"--seed {seed} {options}") for seed in (1, 2, 3))

    assert any(result.code == 1 for result in results)


@pytest.mark.long
@pytest.mark.timeout(300)
def test_a_node_that_returned_late_also_does_so_in_a_replay(tmp_path):
    folder = simulate(tmp_path / "runs", "--seed 1 --faults crash --time-limit 1 --rate 20").folder
    steps = [step for step in recorded_steps(folder) if isinstance(step, TimedFault)][:2]
    (again := tmp_path / "again").mkdir()

    replay(recorded_plan(folder), steps, again)

    (late,) = (one for one in read_faults(again / "faults.jsonl") if one.kind == "late-return")
    starts = [one for one in read_processes(again) if one.event.value == "started"][3:6]
    assert [one.time_ns > (late.begin_ns + late.end_ns) / 2 for one in starts] == [
        False,
        False,
        True,
    ]
    assert (starts[-1].name,) == late.nodes
