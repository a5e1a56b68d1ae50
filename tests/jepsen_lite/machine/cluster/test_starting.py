"""Forming a cluster, the errors of a failed start, and the paths of the nodes' directories."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster.leftovers import clean_all
from jepsen_lite.machine.cluster.logs import describe_log
from jepsen_lite.machine.cluster.short_paths import data_directories
from tests.jepsen_lite.machine.cluster.test_commands import Sleeping, become_ready, needs_tags, run

__all__ = ["run"]


def refuse(_):
    raise ConnectionRefusedError("not yet")


async def hang(_):
    await asyncio.Event().wait()


def test_form_cluster_is_retried_and_comes_before_ready(run):
    calls = []

    def form(nodes):
        calls.append(len(nodes))
        if len(calls) == 1:
            refuse(nodes)

    run(Sleeping(form_cluster=form, ready=lambda _: not calls.append("ready")), 2, become_ready)

    assert calls == [2, 2, "ready", "ready"]


@pytest.mark.long
@pytest.mark.parametrize("hook, why", [(refuse, "failed with .*not yet"), (hang, "had not")])
def test_form_cluster_has_start_seconds_to_succeed(run, hook, why):
    target = Sleeping(form_cluster=hook)

    def shorten(_):
        target.start_seconds = 0.3  # the calls before this one keep the default timeout
        return {}

    target.environment = shorten
    with pytest.raises(TargetError, match=rf"after 0.3 s \(start_seconds\), .* still {why}"):
        run(target, 1, become_ready)


@pytest.mark.parametrize(
    "script, expected",
    [
        ("sleep 600 &", "left a process in the background .keep the server in the foreground"),
        ("setsid -f sleep 600", "left a process in the background"),
        ("exit 0", "If the command only starts the server and returns, keep"),
        ("sleep 600 & echo oops; exit 3", "with code 3 .sh.\nThe log of n1.*\n    oops"),
    ],
)
@pytest.mark.long
@needs_tags
def test_an_exit_stops_form_cluster_and_a_fork_gets_a_hint(run, script, expected):
    target = Sleeping(form_cluster=hang, commands=lambda *_: [["sh", "-c", script]])

    with pytest.raises(TargetError, match=expected):
        run(target, 1, become_ready)


def test_only_the_ends_of_a_huge_log_are_read(tmp_path):
    with (tmp_path / "log").open("wb") as log:
        log.write(b"first\n")
        log.seek(2**36)
        log.write(b"\nlast\n")

    text = describe_log("n1", tmp_path / "log")

    assert ("\n    first\n" in text, text.endswith("last"), len(text) < 5_000) == (True,) * 3


@pytest.fixture
def deep(tmp_path):
    folder = tmp_path / ("deep" * 30)
    folder.mkdir()
    return folder


@pytest.mark.parametrize("can_rename", [True, False])
def test_a_socket_fits_and_the_data_moves_to_a_deep_run_folder(deep, monkeypatch, can_rename):
    if not can_rename:
        monkeypatch.setattr(Path, "rename", lambda *_: refuse(None))
    with data_directories(deep, ["n1"]) as directories, socket.socket(socket.AF_UNIX) as server:
        data = directories["n1"]
        server.bind(str(data.resolve() / ("s" * 42)))
        (data / "file").write_text("kept")
        assert not data.parents[2].stat().st_mode & 0o066
        clean_all([deep])
        assert data.is_dir(), "a run in progress is left alone"

    assert (deep / "nodes/n1/data/file").read_text() == "kept"
    assert not data.parents[2].exists()


@pytest.mark.long
@pytest.mark.parametrize("is_listed", [True, False])
def test_cleaning_removes_the_temporary_directory_of_a_killed_run(deep, is_listed):
    script = f"""
import os, pathlib
from jepsen_lite.machine.cluster.short_paths import data_directories
with data_directories(pathlib.Path({str(deep)!r}), ["n1"]) as directories:
    (directories["n1"] / "file").touch()
    os.write(1, bytes(directories["n1"].parents[2]))
    os.kill(os.getpid(), 9)
"""
    killed = subprocess.run([sys.executable, "-c", script], capture_output=True, check=False)
    assert killed.returncode == -signal.SIGKILL

    clean_all([deep] if is_listed else [])

    assert not Path(os.fsdecode(killed.stdout)).exists()
    assert (deep / "nodes/n1/data/file").exists()
