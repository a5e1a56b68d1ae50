"""The adapters in examples/raft_libraries have the results that the manual gives."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
EXAMPLES = ROOT / "examples/raft_libraries"


@pytest.fixture
def run(tmp_path):
    """Run a copy of an example, so that tests do not share a build."""
    copy = shutil.copytree(EXAMPLES, tmp_path / "labs", ignore=shutil.ignore_patterns("build"))

    def run(arguments, code):
        name, *options = arguments.split()
        command = [sys.executable, "-m", "huffleraft", "lab", "run", name, "--jobs=1", *options]
        done = subprocess.run(command, cwd=copy, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    return run


def test_the_guide_shows_the_whole_adapter():
    guide = (ROOT / "docs/learn/test-your-library.md").read_text("utf-8")
    assert (EXAMPLES / "adapter.py").read_text("utf-8") in guide


@pytest.mark.deep
@pytest.mark.parametrize("name", ["core", "pysyncobj"])
def test_an_adapter_serves_clients_without_faults(name, run):
    assert "stage 6, clients: passed" in run(f"{name} --stage 6 --seed 0", 0)


@pytest.mark.release
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", ["core", "etcd"])
def test_a_sound_library_passes_every_stage_with_no_gap(name, run):
    output = run(f"{name} --fail-on-gaps", 0)
    assert output.count(": passed\n") == 6
    assert "does not repeat" not in output


@pytest.mark.release
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "arguments, finding",
    [
        ("etcd_follower_reads --stage 6", r"(?s)gets MsgReadIndex.*the read may be stale"),
        ("pysyncobj --stage 5", r"gets InstallSnapshot.*done=False.*\n.* applies "),
        ("pysyncobj --stage 3", r"in this term only .* vouched for"),
    ],
)
def test_a_listed_defect_is_found_with_the_default_seeds(arguments, finding, run):
    assert f"`{arguments}`" in (ROOT / "docs/defects.md").read_text("utf-8")
    assert re.search(finding, output := run(arguments, 1)), output
    if arguments.startswith("pysyncobj"):
        assert re.search(r"syncobj\.py:\d+: ", output), output
