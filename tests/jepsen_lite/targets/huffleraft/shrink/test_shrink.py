"""`jepsen-lite shrink` reduces a failed run to a few steps, and saves them as a test."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.cli import main
from jepsen_lite.nemeses.faults import Cut, isolation
from jepsen_lite.replay import Plan, TimedFault, TimedOperation, Verdict, replay
from tests.jepsen_lite.run_checks.test_checks import CORRECT_EVENTS, check_stored_run

PLAN = Plan(seed=3, nodes=3, plant="stale-reads", simulated=True)
STEPS = [
    TimedOperation(0.0, 1, "n1", "read", "k"),
    TimedFault(
        0.1,
        3.0,
        "isolate-leader",
        Cut(isolation("n1", ("n1", "n2", "n3"))),
        target=("n1",),
        leader="n1",
    ),
    TimedOperation(1.6, 3, "n2", "write", "k", "3.1"),
    TimedOperation(1.6, 4, "n3", "write", "other", "4.1"),
    TimedOperation(2.9, 1, "n1", "read", "k"),
]
"""A leader that serves stale reads is isolated. The second write is not needed for the failure."""


def run_shrink(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    """Run `shrink` with *arguments*, and return its exit code, stdout and stderr."""
    with pytest.raises(SystemExit) as exited:
        main(["shrink", *arguments])
    assert isinstance(exited.value.code, int)
    return exited.value.code, *capsys.readouterr()


@pytest.mark.full
def test_a_planted_bug_shrinks_to_a_handful_of_steps(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert replay(PLAN, STEPS, tmp_path).check("linearizable").valid is Verdict.FALSE

    code, out, err = run_shrink(capsys, str(tmp_path), "--jobs=1")

    assert (code, err) == (1, "")
    assert "1 fault and 4 operations" in out
    steps = "\n".join(line for line in out.splitlines() if line.startswith("   "))
    assert all(step in steps for step in ("isolate-leader", "write k", "read k"))
    assert "other" not in steps
    saved = tmp_path / "shrunk" / "test_linearizable.py"
    assert f"python -m pytest {saved}" in out
    check_the_saved_test(tmp_path, capsys)


def test_a_run_without_a_failure_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    check_stored_run(tmp_path / "run", CORRECT_EVENTS)

    code, out, err = run_shrink(capsys, str(tmp_path / "run"))

    assert (code, out) == (254, "")
    assert err.startswith("jepsen-lite: nothing to shrink: no check failed")
    assert err.count("\n") == 1


def check_the_saved_test(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Check that the saved test passes only without the bug, and that shrinking then stops."""

    def python(*arguments: object) -> tuple[int, str]:
        command = [sys.executable, "-m", *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout

    saved = run / "shrunk" / "test_linearizable.py"
    code, out = python("pytest", saved)
    assert code == 1
    assert "Not linearizable" in out
    saved.write_text(saved.read_text().replace("plant='stale-reads'", "plant=None"))
    assert python("pytest", saved)[0] == 0

    plan = run / "run.toml"  # Remove the bug, so that a replay does not fail.
    plan.write_text(plan.read_text().replace('"stale-reads"', '"none"'))
    shutil.rmtree(saved.parent)
    code, out, _ = run_shrink(capsys, str(run))
    assert code == 2
    assert "nothing to shrink" in out
    assert not saved.parent.exists()
