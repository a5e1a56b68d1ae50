"""The command and the fixture, as the manual shows them."""

import os
import re
import select
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.cli import main
from tests.jepsen_lite.machine.disks.machine import TIMEOUT, require_disks

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[3]
GUIDE = (ROOT / "docs/jepsen-lite/crash-test.md").read_text("utf-8")


def command_in(page):
    return re.search(r"^    jepsen-lite (crash-test .*)", page, re.MULTILINE)[1]


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    require_disks()
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "command, code",
    [
        (command_in((ROOT / "README.md").read_text("utf-8")), 1),
        (command_in(GUIDE), 1),
        (command_in(GUIDE).replace("gzip", "gzip --synchronous"), 0),
        ("crash-test --run false --check true", 254),
        ("crash-test --replay . --check true", 254),
    ],
)
def test_the_exit_code_is_the_verdict(capsys, command, code):
    with pytest.raises(SystemExit) as exited:
        main(shlex.split(command))
    assert exited.value.code == code
    assert bool(capsys.readouterr().err) == (code == 254)


def test_a_machine_without_fuse_uses_ptrace_unless_fuse_is_named(capsys, monkeypatch):
    monkeypatch.setenv("JEPSEN_LITE_FUSE_DEVICE", "missing")
    with pytest.raises(SystemExit, match="1"):
        main(shlex.split(command_in(GUIDE)))
    assert "The recorder was ptrace" in capsys.readouterr().out
    with pytest.raises(SystemExit, match="254"):
        main([*shlex.split(command_in(GUIDE)), "--recorder", "fuse"])
    assert "does not work on this machine" in capsys.readouterr().err


def test_the_guide_leads_to_a_safe_save():
    first, *improvements = re.findall(r"```py\n(.*?)```", GUIDE, re.DOTALL)
    for number, save in enumerate(["", *improvements]):
        Path(f"test_{number}.py").write_text(first + save)
    output = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "jepsen_lite.pytest_plugin"],
        env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    ).stdout
    assert re.findall(r"^test_\d.py (.)", output, re.MULTILINE) == ["F", "F", "."], output
    for line in re.search(r"```text\n(.*?)```", GUIDE, re.DOTALL)[1].splitlines():
        assert line in output
    assert "crash test: Tried 3 crash points" in output


@pytest.mark.parametrize(
    "recorder, stage, number, code",
    [
        ("fuse", "--run", signal.SIGKILL, -9),
        ("fuse", "--check", signal.SIGINT, 130),
        ("ptrace", "--run", signal.SIGINT, 130),
    ],
)
def test_no_process_outlives_an_interruption(tmp_path, recorder, stage, number, code):
    os.mkfifo(fifo := tmp_path / "fifo")
    endless = f"setsid sh -c 'echo; while :; do true > g; done' > {fifo} & wait"
    arguments = ["crash-test", "--run", "touch f", "--check", "true", stage, endless]
    with (
        subprocess.Popen(
            [sys.executable, "-m", "jepsen_lite", *arguments, "--recorder", recorder],
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509
        ) as process,
        fifo.open("rb", buffering=0) as pipe,
    ):
        assert pipe.read(1) == b"\n"
        process.send_signal(number)
        assert process.wait(TIMEOUT) == code
        assert select.select([pipe], [], [], TIMEOUT)[0], "a process still has the pipe open"
