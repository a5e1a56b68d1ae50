"""The program that checks the core and the driver on other interpreters."""

import subprocess
import sys

import pytest

from huffleraft.driver import DiskImage, Driver
from tests.end_to_end.interpreters import __main__ as launcher
from tests.end_to_end.interpreters import checks, finding

pytestmark = pytest.mark.long

SCRIPT = checks.TESTS / "core/scripts/durability_a_crash_undoes_an_unsynced_truncation.txt"


def test_a_golden_script_passes_through_the_driver():
    assert checks.check_script(SCRIPT)


@pytest.mark.parametrize(
    "owner, name, wrong, message",
    [
        (Driver, "outgoing", lambda self: [*self._outgoing, *self._held], "O3"),
        (Driver, "results", lambda _: [], "O1"),
        (DiskImage, "after", lambda self, *_: self, "the journal is wrong"),
    ],
)
def test_a_golden_script_catches_a_bug_in_the_driver(monkeypatch, owner, name, wrong, message):
    monkeypatch.setattr(owner, name, wrong)
    with pytest.raises(AssertionError, match=message):
        checks.check_script(SCRIPT)


def fake_pypy(monkeypatch, code, digest):
    """Replace every subprocess, so that the launcher finds one PyPy and can install nothing."""

    def run(*command):
        answers = {
            ("pypy3", "-c"): (0, "pypy 3.11.11\n"),
            ("pypy3", "-m"): (code, digest),
            (sys.executable, "-m"): (0, "same"),
        }
        return subprocess.CompletedProcess(command, *answers.get(command[:2], (1, "")), "no luck")

    monkeypatch.setattr(finding, "run", run)
    monkeypatch.setattr(finding, "system_commands", lambda: [("pypy3",)])


@pytest.mark.parametrize(
    "code, digest, arguments, exit_code, message",
    [
        (0, "same", [], 0, "--install pyodide"),
        (0, "other", [], 1, "the digest other instead of same"),
        (1, "same", [], 1, "pypy3 exited with 1:\nno luck"),
        (0, "same", ["--install", "pyodide"], 1, "installed no working pyodide:\nno luck"),
    ],
)
def test_the_launcher_fails_unless_an_interpreter_passes_or_is_merely_missing(
    monkeypatch, tmp_path, capsys, code, digest, arguments, exit_code, message
):
    fake_pypy(monkeypatch, code, digest)
    monkeypatch.setattr(finding, "BUILD", tmp_path)
    assert launcher.main(arguments) == exit_code
    assert message in "".join(capsys.readouterr())
