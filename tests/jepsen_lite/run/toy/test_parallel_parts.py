"""Thorough tests whose parts run side by side, with real nodes."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite import run_target
from jepsen_lite.machine.cluster.leftovers import is_harness_alive, left_behind
from jepsen_lite.support.folders import run_folders
from tests.jepsen_lite.run.toy.targets import Client, Toy

pytestmark = pytest.mark.long


def test_a_local_target_is_caught_by_one_of_several_parts(tmp_path):
    class Local(Toy):
        thorough_faults = ()

        class client_class(Client):  # noqa: N801
            def generate_id(self):
                return 7

    result = run_target(Local, thorough=True, jobs=2, time_limit=0.1, runs=tmp_path)
    assert [one.kind for one in result.findings] == ["duplicated"]


class Announcing(Toy):
    """Prints a line once its first fault is active."""

    faults = ("announce",)
    thorough_faults = ()

    def extra_faults(self):
        return {"announce": lambda *_: os.write(1, b"injected\n") > 0}


@pytest.mark.full
@pytest.mark.parametrize(
    "name, code", [("SIGINT", 2), ("SIGTERM", 2), ("SIGHUP", 130), ("SIGKILL", -9)]
)
def test_a_signal_leaves_no_process(tmp_path, name, code):
    words = f"run --target {__name__}:Announcing --thorough --jobs 2 --time-limit 3000".split()
    command = [sys.executable, "-m", "jepsen_lite", *words, "--runs", tmp_path]
    root = Path(__file__).parents[4]
    with subprocess.Popen(command, cwd=root, stdout=subprocess.PIPE, text=True) as test:
        assert "injected\n" in test.stdout
        test.send_signal(signal.Signals[name])
        output = test.stdout.read()  # The part keeps the pipe open until it exits.

    assert test.returncode == code, output
    assert ("verdict: unknown" in output) == (code == 2)
    [folder] = run_folders(tmp_path)
    assert not is_harness_alive(folder)
    assert not left_behind(folder)
