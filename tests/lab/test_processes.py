"""The last step of the labs: a server as real processes, under jepsen-lite."""

import pytest

from huffleraft.lab.files import write_lab
from jepsen_lite import TargetError, Verdict, run_target
from jepsen_lite.run.launch import load_target
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.lab.edits import SOURCE, edited

pytestmark = pytest.mark.full


def run(source, folder, faults):
    write_lab(folder)
    (folder / "raft.py").write_text(source, encoding="utf-8")
    target = f"{folder / 'target.py'}:MyRaft"
    return run_target(target, faults=faults, time_limit=1, seed=1, runs=folder / "runs")


def test_the_solution_survives_partitions_and_power_losses(tmp_path):
    require_disks()
    result = run(SOURCE, tmp_path, "partition,power-loss-all")
    assert result.passed, result


def test_a_server_that_never_saves_is_caught(tmp_path):
    require_disks()
    forgetful = edited(("self.host.save(Saved(", "self.host.id or self.host.save(Saved("))
    result = run(forgetful, tmp_path, "power-loss-all")
    assert result.verdict is Verdict.FALSE, result


def test_a_machine_without_disks_leaves_out_power_losses_and_reports_it(tmp_path, monkeypatch):
    monkeypatch.setenv("JEPSEN_LITE_FUSE_DEVICE", "/nonexistent")
    write_lab(tmp_path)
    (tmp_path / "raft.py").write_text(SOURCE, encoding="utf-8")
    _, target = load_target(f"{tmp_path / 'target.py'}:MyRaft", {})
    target.faults = [
        one for one in target.faults if one not in {"isolate", "kill"}
    ]  # They are slow.
    result = run_target(target, time_limit=1, seed=1, runs=tmp_path / "runs")
    assert result.passed, result
    assert "gap: power-loss: this machine cannot" in result.summary
    assert "--faults partition " in result.repeat


def test_a_failed_build_is_reported_before_any_node_starts(tmp_path):
    write_lab(tmp_path, "other")
    build = '["sh", "-c", "echo line $((3 + 4)) is wrong; exit 1"]'
    (tmp_path / "lab.toml").write_text(f'build = {build}\nrun = ["./raft"]\n')
    with pytest.raises(TargetError, match="could not be built:\n\nline 7 is wrong"):
        run_target(f"{tmp_path / 'target.py'}:MyRaft", runs=tmp_path / "runs")
    assert not (tmp_path / "runs").exists()
