"""A limit of the machine is reported as such, and is not blamed on the target."""

import os
import sys
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from jepsen_lite import Verdict, run_target
from jepsen_lite.machine import probe
from jepsen_lite.machine.clocks import node_clocks
from jepsen_lite.machine.disks import global_syncs
from jepsen_lite.nemeses.faults import Kill, PowerLoss
from jepsen_lite.outcome.gaps import UNSEEN_SYNCS, GapCode
from jepsen_lite.outcome.verdict import Check
from jepsen_lite.run_checks.evidence import without_effect
from jepsen_lite.run_checks.power import doubt_if_syncs_unseen
from jepsen_lite.support.visibility import HIDDEN, is_hidden
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.run.toy.targets import Toy

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")


def raising(error):
    def fail(*_):
        raise error

    return fail


@pytest.mark.parametrize("error", [PermissionError, FileNotFoundError, ProcessLookupError])
def test_a_process_that_has_exited_is_not_hidden(monkeypatch, error):
    monkeypatch.setattr(Path, "readlink", raising(error))
    assert is_hidden(os.getpid()) == (error is PermissionError)


@pytest.mark.parametrize(
    "group, files, cores",
    [
        ("0::/", {"cpu.max": "max 100000"}, 64),
        ("0::/", {"cpu.max": "50000 100000"}, 1),
        ("0::/a/b", {"a/cpu.max": "250000 100000", "a/b/cpu.max": "max 100000"}, 3),
        ("2:cpu:/docker/a", {"cpu/cpu.cfs_quota_us": "200", "cpu/cpu.cfs_period_us": "100"}, 2),
        ("2:cpu:/", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100"}, 64),
    ],
)
def test_a_quota_limits_the_usable_cores(tmp_path, monkeypatch, group, files, cores):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(64))
    files = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in (files | {"proc/self/cgroup": group}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert probe.usable_cores(tmp_path) == cores


@pytest.mark.parametrize("owners", [set(), {os.getpid()}])
def test_a_hidden_server_is_not_said_to_ignore_its_clock(tmp_path, monkeypatch, owners):
    monkeypatch.setattr(Path, "readlink", raising(PermissionError))
    monkeypatch.setattr(node_clocks, "port_owners", lambda *_: owners)
    monkeypatch.setattr(node_clocks, "await_reader", lambda *_: False)

    gap = node_clocks.Clocks(tmp_path).why_unread("n1", {os.getpid(): 0}, [1], threading.Event())

    assert gap.code is GapCode.MAY_NOT_LOOK
    clocks, kills = without_effect(["clock-jump", "kill"], [gap])
    assert (clocks.code, kills.code) == (GapCode.MACHINE_PREVENTS, GapCode.NO_EFFECT)


@pytest.mark.parametrize("gaps", [(), (UNSEEN_SYNCS,)])
@pytest.mark.parametrize("fault", [Kill, PowerLoss])
def test_unseen_syncs_excuse_a_violation_only_after_a_disk_fault(gaps, fault):
    ending, record = SimpleNamespace(gaps=gaps), SimpleNamespace(fault=fault(("n1",)))
    [check] = doubt_if_syncs_unseen([Check("set", Verdict.FALSE, "lost")], ending, [record])
    assert check.valid is (Verdict.UNKNOWN if gaps and fault is PowerLoss else Verdict.FALSE)


@pytest.mark.long
def test_hidden_nodes_are_not_said_to_be_silent(tmp_path, monkeypatch):
    monkeypatch.setattr(probe, "is_hidden", lambda _: True)
    result = run_target(Toy, nodes=3, faults="partition", time_limit=1, runs=tmp_path)
    assert result.verdict is Verdict.UNKNOWN
    assert HIDDEN in result.headline
    assert GapCode.NO_PEER_TRAFFIC not in {gap.code for gap in result.gaps}


@pytest.mark.long
def test_a_run_without_the_sync_filter_reports_no_violation(tmp_path, monkeypatch):
    require_disks()
    assert probe.why_syncs_are_unseen() is None
    monkeypatch.setattr(global_syncs, "install_filter", lambda _: None)
    assert probe.why_syncs_are_unseen()
    monkeypatch.setattr("jepsen_lite.run.target_load.TargetLoad.may_converge_late", lambda _: False)
    monkeypatch.setattr(Toy, "recovery_seconds", 10)  # It never recovers from zeros in its file.

    result = run_target(Toy, nodes=1, faults="power-loss-all", time_limit=1, runs=tmp_path)

    assert result.verdict is Verdict.UNKNOWN
    assert "this machine hides sync and syncfs, which may have saved" in result.headline


@pytest.mark.long
def test_a_run_works_in_a_folder_without_symlinks(tmp_path, monkeypatch):
    symlink_to = Path.symlink_to

    def refuse(path, target):
        if path.is_relative_to(tmp_path):
            raise PermissionError
        symlink_to(path, target)

    monkeypatch.setattr(Path, "symlink_to", refuse)
    result = run_target(Toy, nodes=1, time_limit=1, runs=tmp_path, keep=True)
    assert result.passed
    assert (result.folder / "nodes/n1/data/set").stat().st_size
