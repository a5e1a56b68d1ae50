"""However a harness exits, `clean` finds all the processes that it left, and no others."""

import asyncio
import json
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from jepsen_lite.cli.clean import clean as clean_command
from jepsen_lite.machine.cluster.family import TAG_FILE, Family
from jepsen_lite.machine.cluster.leftovers import clean, clean_all, left_behind
from jepsen_lite.machine.cluster.process_events import read_processes
from tests.jepsen_lite.machine.cluster.forking import PROCESSES, eventually, pids, states

needs_tags = pytest.mark.skipif(sys.platform != "linux", reason="tags need Linux")


@contextmanager
def harness(folder, moment):
    """Start a harness, and yield it with the PIDs of its node once *moment* has come."""
    command = [sys.executable, "-m", "tests.jepsen_lite.machine.cluster.forking", folder, moment]
    expected = {"paused": PROCESSES, "unrecorded": PROCESSES - 1, "prepare": 1}[moment]
    data = folder / "nodes/n1/data"
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            process.stdout.readline()
            asyncio.run(eventually(lambda: len(pids(data)) == expected))
            yield process, pids(data)
        finally:
            process.kill()
            process.wait()
            clean(folder)


@pytest.mark.long
@pytest.mark.parametrize("moment", ["paused", "unrecorded", "prepare"])
@needs_tags
def test_no_process_of_a_killed_harness_survives_clean(tmp_path, moment):
    with harness(tmp_path, moment) as (process, started):
        process.kill()
        process.wait()
        assert len(states(started)) == len(started)
        assert bool(read_processes(tmp_path)) == (moment == "paused")

        killed = clean_all([tmp_path])[tmp_path]

        assert states(started) == []
        assert {one.pid for one in killed} >= set(started)
        assert left_behind(tmp_path) == ()


@pytest.mark.long
@needs_tags
def test_ctrl_c_leaves_nothing_behind_even_while_a_node_is_paused(tmp_path):
    with harness(tmp_path, "paused") as (process, started):
        process.send_signal(signal.SIGINT)
        process.wait()

        assert states(started) == []
        assert left_behind(tmp_path) == ()


@pytest.mark.long
@needs_tags
def test_the_command_spares_a_live_run_and_a_bystander(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("jepsen_lite.support.folders.temporary_folders", list)
    dead, live = tmp_path / "20260101T000000Z-1", tmp_path / "20260101T000000Z-2"
    with harness(dead, "paused") as (process, doomed), harness(live, "paused") as (_, spared):
        process.kill()
        process.wait()
        with subprocess.Popen(["cat"], cwd=dead / "nodes/n1", stdin=subprocess.PIPE) as bystander:
            assert clean_command.callback(runs=tmp_path) == 0

            assert bystander.poll() is None
        assert (states(doomed), len(states(spared))) == ([], PROCESSES)
    assert f"n1 (process {doomed[-1]})" in capsys.readouterr().out.replace("n1/2", "n1")


def test_a_reused_pid_is_not_killed(tmp_path):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, start_new_session=True) as bystander:
        event = {"time_ns": 0, "name": "n1", "event": "started", "pid": bystander.pid, "birth": 1}
        (tmp_path / "processes.jsonl").write_text(json.dumps(event) + "\n")

        assert (clean(tmp_path), bystander.poll()) == ((), None)


@pytest.mark.parametrize(
    "content, is_killed", [("{} {}", True), ("{} 1", False), ("{}", False), ("", False)]
)
@pytest.mark.long
@needs_tags
def test_a_tag_counts_only_if_it_is_complete_and_from_this_pid_namespace(
    tmp_path, content, is_killed
):
    folder = tmp_path / "nodes/n1"
    folder.mkdir(parents=True)

    async def main():
        family = Family(folder)
        process = await family.spawn(["sleep", "600"])
        try:
            file = folder / TAG_FILE
            file.write_text(content.format(*file.read_text().split()))

            assert bool(clean_all([tmp_path])) == is_killed
            assert bool(states([process.pid])) != is_killed
        finally:
            await family.kill()
            await process.wait()

    asyncio.run(main())
