"""The example of docs/learn/changing-a-rule.md applies, and is shown safe as that page says."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.verification.spec.conftest import tlc  # noqa: F401 - a fixture

ROOT = Path(__file__).parents[3]
PATCH = Path(__file__).with_name("flexible_quorums.patch")
SCRIPT = Path(__file__).with_name("two_of_four.txt")
MONITOR = ("-m", "tests.verification.monitor", SCRIPT)

pytestmark = pytest.mark.skipif(shutil.which("git") is None, reason="git is not installed")


def apply_patch(folder, *options):
    # Inside another repository, git would skip the files that are outside the current folder.
    environment = {**os.environ, "GIT_CEILING_DIRECTORIES": str(folder.parent)}
    subprocess.run(["git", "apply", *options, PATCH], cwd=folder, env=environment, check=True)


@pytest.fixture
def checkout(tmp_path):
    """A copy of the source, of the specification and of the tests."""
    for name in ("huffleraft", "jepsen_lite", "spec", "tests"):
        shutil.copytree(ROOT / name, tmp_path / name, ignore=shutil.ignore_patterns("__pycache__"))
    return tmp_path


def python(checkout, *arguments):
    """Run Python on the modules in *checkout*, and return its exit code and its output."""
    result = subprocess.run(
        [sys.executable, *arguments],
        cwd=checkout,
        env={**os.environ, "PYTHONPATH": str(checkout)},
        capture_output=True,
        text=True,
        check=False,
    )
    return result.returncode, result.stdout + result.stderr


def test_the_patch_still_applies():
    apply_patch(ROOT, "--check")


@pytest.mark.full
@pytest.mark.timeout(600)
def test_the_monitor_and_the_proof_reject_the_change_until_it_is_complete(checkout):
    pytest.importorskip("z3")

    apply_patch(checkout, "--include=huffleraft/*")
    code, output = python(checkout, *MONITOR)
    assert code == 1
    assert "breaks the rule 'commit with a quorum'" in output

    protocol = ("logic", "concrete", "symbolic", "state", "protocol")
    apply_patch(checkout, *(f"--include=spec/proof/{name}.py" for name in protocol))
    assert python(checkout, *MONITOR) == (0, f"{SCRIPT}: no violation\n")
    code, output = python(checkout, "-m", "spec.proof")
    assert code == 1
    assert "Not proved: commit" in output

    argument = ("axioms", "majorities", "invariants", "lemmas", "outline")
    apply_patch(checkout, *(f"--include=spec/proof/{name}.py" for name in argument))
    code, output = python(checkout, "-m", "spec.proof")
    assert code == 0, output


@pytest.mark.full
@pytest.mark.timeout(600)
@pytest.mark.usefixtures("tlc")
def test_the_changed_specification_holds_and_allows_the_traces_of_the_changed_core(checkout):
    apply_patch(checkout, "--include=huffleraft/*")
    traces = ("-m", "tests.verification.trace_check", "--count", "16")
    code, output = python(checkout, *traces)
    assert code == 1
    assert "was rejected" in output

    apply_patch(checkout, "--include=spec/*.tla")
    code, output = python(checkout, *traces)
    assert code == 0, output
    for model in ("rivals", "resizing"):
        code, output = python(checkout, "-m", "huffleraft", "spec", "check", model, "--record")
        assert code == 0, output
