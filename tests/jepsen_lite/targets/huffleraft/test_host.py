"""What is made of a run for the machine that it is made on."""

from __future__ import annotations

import dataclasses
import tomllib
from pathlib import Path

import msgspec
import pytest

from jepsen_lite.machine.cluster import read_processes
from jepsen_lite.report import write_report
from jepsen_lite.targets.huffleraft.cluster import ClusterConfig
from jepsen_lite.targets.huffleraft.host import start_adapted_cluster
from jepsen_lite.targets.huffleraft.host_speed import RATE_MIN, SLOWNESS_MAX, Host
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from tests.jepsen_lite.machine.cluster.three import stand_ins
from tests.jepsen_lite.report.runs import make_run, stale_read
from tests.jepsen_lite.targets.huffleraft.settings import write_plan

pytestmark = pytest.mark.anyio

QUICK = Host(start_seconds=3.0, late_seconds=0.005, sync_seconds=0.002, answers_a_second=500)
USUAL = ClusterConfig(lease_reads=True)  # the default on Linux


def test_a_quick_machine_changes_nothing() -> None:
    assert QUICK.suits(USUAL)
    assert USUAL.suited(QUICK.slowness, QUICK.rate) == USUAL


@pytest.mark.parametrize(
    "measured,slowness",
    [
        ({"start_seconds": 15.0}, 3),
        ({"late_seconds": 0.12}, 2),
        ({"sync_seconds": 0.12}, 4),
        ({"start_seconds": 500.0}, int(SLOWNESS_MAX)),
    ],
)
def test_whatever_is_slow_makes_all_times_longer(measured: dict[str, float], slowness: int) -> None:
    machine = msgspec.structs.replace(QUICK, **measured)
    config = USUAL.suited(machine.slowness, machine.rate)

    assert not machine.suits(USUAL)
    assert machine.suits(config)
    assert config.election_ms == (400 * slowness, 800 * slowness)
    assert config.heartbeat_ms == 60 * slowness


def test_a_machine_that_answers_little_is_asked_less_and_has_to_show_as_much_in_all() -> None:
    machine = msgspec.structs.replace(QUICK, answers_a_second=80)
    config = USUAL.suited(machine.slowness, machine.rate)
    whole, less = Demands(), Demands().of_cluster(config)

    assert not machine.suits(USUAL)
    assert config.rate == 60
    assert (config.snapshot_entries, config.trailing_entries) == (100, 10)
    assert less == msgspec.structs.replace(whole, ok_a_second=10.0)
    assert msgspec.structs.replace(machine, answers_a_second=0).rate == RATE_MIN


def test_of_a_handful_of_operations_a_second_less_than_their_share_is_demanded() -> None:
    few = dataclasses.replace(USUAL, rate=6)

    assert Demands().of_cluster(few) == msgspec.structs.replace(Demands(), ok_a_second=0.7)


def test_without_leases_no_reads_under_them_are_demanded() -> None:
    config = dataclasses.replace(USUAL, lease_reads=False)  # where no clock runs in sleep

    assert Demands().of_cluster(config) == msgspec.structs.replace(Demands(), lease_reads=0)


@pytest.mark.deep
async def test_a_cluster_that_the_machine_cannot_bear_is_started_anew_and_leaves_no_trace(
    tmp_path: Path,
) -> None:
    """Stand-ins acknowledge nothing, as a machine that is far too busy."""
    async with start_adapted_cluster(stand_ins(), tmp_path) as (cluster, machine):
        assert cluster.config.rate == machine.rate == RATE_MIN
        assert cluster.leader() is not None
        pids = {event.pid for event in read_processes(tmp_path)}
        assert pids == {process.pid for process in cluster.nodes.values()}
        assert [process.boot for process in cluster.nodes.values()] == [1, 1, 1]


def test_what_was_made_of_a_run_for_its_machine_is_stored_and_told(tmp_path: Path) -> None:
    folder = make_run(tmp_path / "run", stale_read(seen="new"))
    machine = msgspec.structs.replace(QUICK, start_seconds=15.0, answers_a_second=80)
    for config, is_told in ((USUAL, False), (USUAL.suited(machine.slowness, machine.rate), True)):
        write_plan(Plan(seed=3), folder, config, machine)

        told = tomllib.loads((folder / "run.toml").read_text())
        assert told["machine"] == msgspec.structs.asdict(machine)
        assert (told["slowness"], told["operations_a_second"]) == (config.slowness, config.rate)
        sentence = "Timeouts are 3 times as long as usual, clients send 60 operations per second"
        assert (sentence in write_report(folder).read_text()) == is_told
