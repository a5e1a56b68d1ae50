"""What docs/platforms.md expects of macOS, in the imitation."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(sys.platform != "linux", reason="the imitation needs Linux"),
]

ROOT = Path(__file__).parents[3]


def python(*arguments, code=0):
    command = [sys.executable, "-m", "tests.end_to_end.macos", sys.executable, *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_a_crash_test_is_refused_in_one_sentence(tmp_path):
    options = "--run", "echo new > f", "--check", "true", "--runs", tmp_path

    [line] = python("-m", "jepsen_lite", "crash-test", *options, code=254).splitlines()

    assert "a crash test needs Linux" in line


def test_the_doctor_finds_signals_but_no_disks():
    rows = [line.split()[:2] for line in python("-m", "jepsen_lite", "doctor").splitlines()]

    assert ["signals", "yes"] in rows
    assert ["disks", "no"] in rows


def test_a_chaos_run_leaves_out_power_loss_and_does_not_advise_tracing():
    program = """
from jepsen_lite.run.launch import new_run
print(new_run("huffleraft").system.mixed.fault_choice().left_out)
"""
    gaps = python("-c", program)

    assert "power-loss" in gaps
    assert "trace" not in gaps


def test_an_embedded_node_keeps_a_value(tmp_path):
    program = """
import sys
from huffleraft import RaftStore
with RaftStore.open(sys.argv[1]) as store:
    store.set("greeting", b"hello")
with RaftStore.open(sys.argv[1]) as store:
    print(store.get("greeting").value)
"""
    assert "b'hello'" in python("-c", program, tmp_path)


def test_the_everyday_tests_that_depend_most_on_the_system_pass():
    files = [
        "huffleraft/cli/test_dev.py",
        "huffleraft/cli/test_token.py",
        "huffleraft/raftstore/test_earlier_promise.py",
        "huffleraft/node/store/test_directory.py",
        "huffleraft/node/store/test_os_errors.py",
        "jepsen_lite/machine/cluster/test_cluster.py",
        "jepsen_lite/machine/cluster/test_commands.py",
    ]

    python("-m", "pytest", "--stage=test", *(f"tests/{file}" for file in files))
