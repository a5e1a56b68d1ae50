"""Whole runs of a small journal under power losses and disk faults, with and without mistakes."""

import sys
from pathlib import Path

import pytest

from jepsen_lite import TargetError, Verdict, run_target
from jepsen_lite.nemeses.journal import read_faults
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.run.toy.targets import Toy

pytestmark = pytest.mark.long

SERVER = str(Path(__file__).with_name("server.py"))


class Journal(Toy):
    nodes = 1
    faults = ("power-loss",)
    fault_seconds = 0.4

    def __init__(self, mistake="", path="journal"):
        self.mistake, self.path = mistake, path

    def commands(self, me, nodes):
        address = me.host, me.listen["client"]
        return [[sys.executable, "-IS", SERVER, *address, self.path, self.mistake]]


@pytest.fixture
def run(tmp_path, monkeypatch):
    require_disks()
    monkeypatch.setattr("jepsen_lite.run.chaos.OVERTIME_FACTOR_MAX", 1200)
    # A journal has no replica to wait for, but a restart may need all of recovery_seconds.
    monkeypatch.setattr("jepsen_lite.run.target_load.TargetLoad.may_converge_late", lambda _: False)

    def run(target, **arguments):
        return run_target(
            target, seed=1, runs=tmp_path / "runs", **({"time_limit": 0.1} | arguments)
        )

    return run


def kinds_with_effect(result):
    return {one.kind for one in read_faults(result.folder / "faults.jsonl") if one.did_bite}


@pytest.mark.full
@pytest.mark.parametrize("model", ["ext4", "strict"])
def test_a_careful_journal_survives_every_kind_of_power_loss(run, model):
    result = run(Journal(), crash_model=model)
    assert result.passed, result
    assert len(kinds_with_effect(result)) == 4
    losses = [one.fault for one in read_faults(result.folder / "faults.jsonl")]
    assert {one.syncs for one in losses} >= {None, 0, 1, 2, 3}  # Each step of a write is tried.
    assert any("power-loss-partitioned:" in line for line in result.untested)
    assert not list(result.folder.glob("nodes/*/images"))


@pytest.mark.parametrize("mistake", ["no-sync", "late-sync"])
def test_a_write_that_is_acknowledged_before_its_sync_is_lost(run, mistake):
    result = run(Journal(mistake))
    assert result.findings[0].kind == "lost", result
    assert "journal" in str(result)
    assert list(result.folder.glob("nodes/n1/images/fault-*/journal"))


def test_kills_miss_a_missing_sync_and_the_run_says_so(run):
    result = run(Journal("no-sync"), faults="crash")
    assert result.passed, result
    assert "power-loss" in str(result)


def test_a_node_that_exits_after_a_power_loss_is_a_finding(run):
    result = run(Journal("no-repair"), faults="power-loss-majority", time_limit=30)
    assert [one.kind for one in result.findings] == ["no-recovery"], result
    assert "the last record is torn" in str(result)


def test_a_node_that_hangs_after_a_power_loss_is_a_finding(run):
    target = Journal("hangs")
    target.recovery_seconds = 1.0
    assert [one.kind for one in run(target).findings] == ["no-recovery"]


def test_a_busy_port_is_not_blamed_on_the_power_loss(run):
    assert run(Journal("port-in-use")).verdict is Verdict.UNKNOWN


def test_data_outside_the_directory_does_not_pass(run, tmp_path):
    result = run(Journal("no-sync", str(tmp_path / "elsewhere")), faults="power-loss-majority")
    assert result.verdict is Verdict.UNKNOWN, result
    assert "elsewhere" in result.headline


def test_a_container_that_relies_on_sync_passes_with_its_directory_as_a_volume(run, tmp_path):
    class Contained(Journal):
        def commands(self, me, nodes):
            script = 'mkdir -p "$0" && mount --bind . "$0" && cd "$0" && exec "$@"'
            container = "unshare", "--map-root-user", "--mount", "sh", "-c", script
            return [[*container, tmp_path / "volume", *super().commands(me, nodes)[0]]]

    result = run(Contained("global-sync"), faults="power-loss-majority")
    assert result.passed, result


def test_data_that_is_never_written_to_the_directory_does_not_pass(run, tmp_path):
    class Elsewhere(Toy):
        def commands(self, me, nodes):  # This server closes its file after each request.
            (me.dir / "started").write_text("yes")
            return [[*super().commands(me, nodes)[0][:-1], tmp_path / "set"]]

    result = run(Elsewhere(), nodes=1, faults="power-loss-majority")
    assert result.verdict is Verdict.UNKNOWN, result
    assert "no node wrote to its directory" in result.headline


def test_a_log_in_the_directory_does_not_hide_data_that_is_elsewhere(run, tmp_path):
    class Logging(Toy):
        def commands(self, me, nodes):
            server = [*super().commands(me, nodes)[0][:-1], tmp_path / "set"]
            return [server, ["sh", "-c", "while sleep 0.1; do echo alive >> log; done"]]

    result = run(Logging(), nodes=1, faults="power-loss-majority")
    assert result.verdict is Verdict.UNKNOWN, result
    assert "no node synced anything" in result.headline


def test_a_node_may_stop_or_refuse_after_a_disk_fault(run):
    result = run(Journal(), faults="disk")
    assert result.passed, result
    assert {"disk-full", "fsync-error", "slow-disk", "bit-flip"} <= kinds_with_effect(result)
    assert "n1 exited with code 1" in result.check("alive").message


@pytest.mark.full
@pytest.mark.parametrize(
    "mistake, fault",
    [
        ("ignores-errors", "disk-full"),
        ("ignores-errors", "fsync-error"),
        ("retries", "fsync-error"),
        ("skips-damage", "bit-flip"),
    ],
)
def test_a_node_that_hides_a_disk_fault_loses_writes(run, mistake, fault):
    result = run(Journal(mistake), faults=fault)
    assert result.findings[0].kind == "lost", result
    assert fault != "bit-flip" or "of journal" in str(result)


def test_a_machine_without_fuse_refuses_disk_faults(run, monkeypatch):
    monkeypatch.setenv("JEPSEN_LITE_FUSE_DEVICE", "/nonexistent")
    with pytest.raises(TargetError, match="/nonexistent"):
        run(Journal(), faults="disk")
