"""A run adapts its timeouts and its load to the speed of the machine."""

from __future__ import annotations

import dataclasses
import tomllib
from pathlib import Path

import msgspec
import pytest

from jepsen_lite.machine.cluster.process_events import read_processes
from jepsen_lite.report.page import write_report
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig
from jepsen_lite.targets.huffleraft.host import start_adapted_cluster
from jepsen_lite.targets.huffleraft.host_speed import RATE_MIN, SLOWNESS_MAX, Host
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from tests.jepsen_lite.machine.cluster.three import fake_nodes
from tests.jepsen_lite.report.runs import make_run, stale_read
from tests.jepsen_lite.targets.huffleraft.settings import write_plan

pytestmark = pytest.mark.anyio

FAST = Host(start_seconds=3.0, late_seconds=0.005, sync_seconds=0.002, answers_a_second=500)
USUAL = ClusterConfig(lease_reads=True)  # the default on Linux


def test_a_fast_machine_changes_nothing() -> None:
    assert FAST.suits(USUAL)
    assert USUAL.suited(FAST.slowness, FAST.rate) == USUAL


@pytest.mark.parametrize(
    "measured,slowness",
    [
        ({"start_seconds": 15.0}, 3),
        ({"late_seconds": 0.12}, 2),
        ({"sync_seconds": 0.12}, 4),
        ({"start_seconds": 500.0}, int(SLOWNESS_MAX)),
    ],
)
def test_any_slow_measurement_lengthens_all_timeouts(
    measured: dict[str, float], slowness: int
) -> None:
    machine = msgspec.structs.replace(FAST, **measured)
    config = USUAL.suited(machine.slowness, machine.rate)

    assert not machine.suits(USUAL)
    assert machine.suits(config)
    assert config.election_ms == (400 * slowness, 800 * slowness)
    assert config.heartbeat_ms == 60 * slowness


def test_a_slow_machine_gets_a_lower_rate_but_must_reach_the_same_totals() -> None:
    machine = msgspec.structs.replace(FAST, answers_a_second=80)
    config = USUAL.suited(machine.slowness, machine.rate)
    usual, reduced = Demands(), Demands().of_cluster(config)

    assert not machine.suits(USUAL)
    assert config.rate == 60
    assert (config.snapshot_entries, config.trailing_entries) == (100, 10)
    assert reduced == msgspec.structs.replace(usual, ok_a_second=10.0)
    assert msgspec.structs.replace(machine, answers_a_second=0).rate == RATE_MIN


def test_the_minimum_rate_is_reduced_further_for_a_very_low_load() -> None:
    few = dataclasses.replace(USUAL, rate=6)

    assert Demands().of_cluster(few) == msgspec.structs.replace(Demands(), ok_a_second=0.7)


def test_no_lease_reads_are_required_without_leases() -> None:
    config = dataclasses.replace(
        USUAL, lease_reads=False
    )  # as on a system without a suitable clock

    assert Demands().of_cluster(config) == msgspec.structs.replace(Demands(), lease_reads=0)


@pytest.mark.long
async def test_an_overloaded_cluster_is_restarted_and_the_first_attempt_leaves_no_trace(
    tmp_path: Path,
) -> None:
    """Fake nodes acknowledge nothing, so they look like an overloaded machine."""
    async with start_adapted_cluster(fake_nodes(), tmp_path) as (cluster, machine):
        assert cluster.config.rate == machine.rate == RATE_MIN
        assert cluster.leader() is not None
        pids = {event.pid for event in read_processes(tmp_path)}
        assert pids == {process.pid for process in cluster.nodes.values()}
        assert [process.boot for process in cluster.nodes.values()] == [1, 1, 1]


def test_the_adaptation_is_stored_and_reported(tmp_path: Path) -> None:
    folder = make_run(tmp_path / "run", stale_read(seen="new"))
    machine = msgspec.structs.replace(FAST, start_seconds=15.0, answers_a_second=80)
    for config, is_reported in (
        (USUAL, False),
        (USUAL.suited(machine.slowness, machine.rate), True),
    ):
        write_plan(Plan(seed=3), folder, config, machine)

        settings = tomllib.loads((folder / "run.toml").read_text())
        assert settings["machine"] == msgspec.structs.asdict(machine)
        assert (settings["slowness"], settings["operations_a_second"]) == (
            config.slowness,
            config.rate,
        )
        sentence = "Timeouts are 3 times as long as usual, clients send 60 operations per second"
        assert (sentence in write_report(folder).read_text()) == is_reported
