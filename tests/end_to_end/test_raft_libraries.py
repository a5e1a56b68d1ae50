"""The adapters in examples/raft_libraries work. `raft_libraries.py` runs them at length."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
EXAMPLES = ROOT / "examples/raft_libraries"
NEW_GO = ROOT / "build/programs/new-go/bin"


@pytest.fixture
def run(tmp_path):
    """Run a copy of an example, so that tests do not share a build."""
    copy = shutil.copytree(EXAMPLES, tmp_path / "labs", ignore=shutil.ignore_patterns("build"))

    def run(arguments, code, finding=""):
        name, *options = arguments.split()
        command = [sys.executable, "-m", "huffleraft", "lab", "run", name, "--jobs=1", *options]
        env, tries = dict(os.environ), 1
        if name.startswith("hashicorp"):
            if not NEW_GO.exists():
                pytest.skip("run .ci/programs new-go hashicorp-raft")
            env["PATH"] = f"{NEW_GO}{os.pathsep}{env['PATH']}"
            tries = 5  # Its runs do not always repeat. Only a missing finding is tried again.
        for _ in range(tries):
            done = subprocess.run(
                command, cwd=copy, env=env, capture_output=True, text=True, check=False
            )
            if found := re.search(finding, done.stdout):
                break
        assert found, done.stdout + done.stderr
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    return run


def test_the_guide_shows_the_whole_adapter():
    guide = (ROOT / "docs/learn/test-your-library.md").read_text("utf-8")
    assert (EXAMPLES / "adapter.py").read_text("utf-8") in guide


@pytest.mark.full
@pytest.mark.parametrize("name", ["core", "pysyncobj"])
def test_an_adapter_serves_clients_without_faults(name, run):
    assert "stage 6, clients: passed" in run(f"{name} --stage 6 --seed 0", 0)
