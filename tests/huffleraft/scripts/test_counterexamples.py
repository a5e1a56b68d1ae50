"""Counterexamples from Hypothesis, the small worlds and TLC open in the playground."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from huffleraft.playground import api
from huffleraft.scripts.counterexample import save_counterexample
from tests.verification.diagram.counterexample import save
from tests.verification.spec.conftest import tlc  # noqa: F401 - a fixture

ROOT = Path(__file__).parents[3]


def run_checker(folder, *arguments):
    """Run a module in *folder*. Return the script and the bug of the command that it prints."""
    run = subprocess.run(
        [sys.executable, "-m", *arguments],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr
    [(file, bug)] = re.findall(r"run: huffleraft playground (\S+)(?: --bug (\S+))?\n", run.stdout)
    return (folder / file).read_text("utf-8"), bug or None


def violations(script, bug):
    """Play all of *script* in the playground, and return the invariants that fail at its end."""
    request = {"op": "run", "script": script.splitlines(), "bug": bug}
    response = json.loads(api.handle(json.dumps(request)))
    assert response["error"] is None, script
    return {one["name"] for one in response["frames"][-1]["invariants"] if not one["holds"]}


@pytest.mark.long
def test_a_counterexample_from_hypothesis(tmp_path):
    script, bug = run_checker(
        tmp_path, "tests.verification.properties.canary", "E03b", "--cluster-checks-only"
    )

    assert bug == "E03b"
    assert violations(script, bug)


@pytest.mark.long
def test_a_counterexample_from_a_small_world(tmp_path):
    options = ["--world", "figure-8", "--bound", "small", "--bug"]
    script, bug = run_checker(tmp_path, "tests.verification.state_explorer", *options)

    assert bug == "C01"
    assert violations(script, bug)
    assert not violations(script, None)


@pytest.mark.full
@pytest.mark.usefixtures("tlc")
def test_a_counterexample_from_tlc(tmp_path):
    options = ["vote-twice", "--spec", str(ROOT / "spec")]
    script, _ = run_checker(tmp_path, "huffleraft", "spec", "mutants", *options)

    assert violations(script, "E03b")  # the same bug in the code


def test_a_bug_that_the_playground_lacks_is_not_put_in_the_command(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    command, note = save("# A run.\n", "Q07").splitlines()

    assert command.endswith(".txt")
    assert "does not offer the bug Q07" in note


def test_a_folder_that_cannot_be_created_does_not_hide_the_counterexample(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "runs").touch()

    assert "could not be saved" in save_counterexample("# A run.\n")
