"""Campaigns of real processes on this machine."""

import os
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from jepsen_lite.campaign.supervision import SupervisedRun
from jepsen_lite.campaign.supervisor import TIMED_OUT
from tests.jepsen_lite.campaign import processes
from tests.jepsen_lite.campaign.processes import runs_of, toy_campaign, wait_for_nodes

pytestmark = [pytest.mark.long, pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")]


@pytest.mark.full
def test_a_finding_is_counted_and_its_folder_can_be_checked_again(tmp_path):
    options = ("--option=durable=false", "--seeds=2", "--jobs=2", "--time-limit=1")
    with toy_campaign(tmp_path, *options) as client:
        output, errors = client.communicate()

    assert (client.returncode, errors) == (1, ""), output
    assert "\nfailed in 2 of 2 runs: set/stale\n" in output
    assert "\nnot tested in 2 of 2 runs: " in output
    assert not processes.run_folders(tmp_path)
    both = [path for path in (tmp_path / "results").iterdir() if path.is_dir()]
    assert sorted(path.name for path in both) == ["1", "2"]
    [kept] = (path for path in both if f"    folder: results/{path.name}\n" in output)
    assert f"report: {kept.as_uri()}/report.html" in (kept / "jepsen-lite.out").read_text()
    check = [sys.executable, "-m", "jepsen_lite", "check", kept]
    assert subprocess.run(check, capture_output=True, check=False).returncode == 1


def test_a_target_that_does_not_start_is_reported_once(tmp_path):
    with toy_campaign(tmp_path, "--target=mine.py:Exiting", "--jobs=2") as client:
        output, errors = client.communicate()

    assert (client.returncode, output) == (253, "")
    assert errors.count("error in the target") == 1
    assert Path(errors.splitlines()[1].split(", ")[1]).read_text().count("unknown flag") == 1
    assert not runs_of(tmp_path)


@pytest.mark.full
def test_nodes_are_stopped_whichever_process_dies(tmp_path):
    with toy_campaign(tmp_path, "--time-limit=3600") as client:
        for generation in (1, 2, 3):  # the run, its supervisor and its worker
            nodes = wait_for_nodes(client)
            assert not ignored_signals(nodes[0]) & {signal.SIGINT, signal.SIGTERM}
            nodes[0].parents()[generation - 1].kill()
            processes.assert_they_exit(nodes)
        wait_for_nodes(client)
        children = processes.descendants(client)
        client.kill()
        processes.assert_they_exit(children)

    assert not processes.run_folders(tmp_path)
    assert not runs_of(tmp_path)


def ignored_signals(process):
    lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
    fields = dict(line.split(":", 1) for line in lines)
    mask = int(fields["SigIgn"], 16) | int(fields["SigBlk"], 16)
    return {number for number in signal.Signals if mask >> (number - 1) & 1}


def test_ctrl_c_returns_when_the_nodes_are_gone(tmp_path):
    with toy_campaign(tmp_path, "--time-limit=3600") as client:
        nodes = wait_for_nodes(client)
        os.killpg(client.pid, signal.SIGINT)
        client.wait()

        assert not any(node.is_running() for node in nodes)
        assert (client.returncode, client.stderr.read()) == (130, "jepsen-lite: interrupted\n")
    assert not processes.run_folders(tmp_path)


def test_clean_finds_the_nodes_if_every_other_process_was_killed(tmp_path):
    with toy_campaign(tmp_path, "--time-limit=3600") as client:
        nodes = wait_for_nodes(client)
        others = nodes[0].parents()[:4]
        watchdogs = [one for one in others[0].children() if "clean_after" in str(one.cmdline())]
        processes.kill(watchdogs)
        for process in others:
            process.suspend()
        processes.kill(others)
        processes.assert_they_exit(others)
    try:
        with processes.started(tmp_path, "-m", "jepsen_lite", "clean") as cleaner:
            assert "killed leftover processes" in cleaner.communicate()[0]
        assert all(map(processes.has_exited, nodes))
    finally:
        processes.kill(nodes)


def test_a_run_that_hangs_is_stopped(tmp_path):
    program = [sys.executable, "-c", "import signal; signal.pause()"]

    with closing(SupervisedRun(program, [], tmp_path, 0.2)) as run:
        assert run.wait(60) == TIMED_OUT
