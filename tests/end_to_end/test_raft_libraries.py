"""The adapters in examples/raft_libraries have the results that the manual gives."""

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


@pytest.mark.deep
@pytest.mark.parametrize("name", ["core", "pysyncobj"])
def test_an_adapter_serves_clients_without_faults(name, run):
    assert "stage 6, clients: passed" in run(f"{name} --stage 6 --seed 0", 0)


@pytest.mark.full
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", ["core", "etcd"])
def test_a_sound_library_passes_every_stage_with_no_gap(name, run):
    output = run(f"{name} --fail-on-gaps", 0)
    assert output.count(": passed\n") == 7
    assert "does not repeat" not in output


@pytest.mark.full
@pytest.mark.timeout(900)
@pytest.mark.parametrize("options", ["--stage 1 --fail-on-gaps", "--seed 0"])
def test_a_library_with_threads_passes_where_its_defects_cannot_show(options, run):
    assert "skipped" not in run(f"hashicorp {options}", 0)


@pytest.mark.full
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "arguments, finding",
    [
        ("etcd_follower_reads --stage 6", r"(?s)gets MsgReadIndex.*the read may be stale"),
        ("etcd_follower_reads --stage 7", r"gets read \d+.*\n.*serves read(?s:.*)but no peer had"),
        ("etcd_joint --stage 7", r"(?s)can't leave a non-joint config.*raft/raft\.go:\d+: "),
        ("hashicorp --stage 5 --seed 12", r"(?s)no leader had both.*raft/raft\.go:\d+: "),
        ("hashicorp --stage 6 --seed 5", r"rejects requests .* although its snapshot"),
        ("hashicorp_verify_leader --stage 6", r"the read may be stale"),
        ("pysyncobj --stage 5", r"gets InstallSnapshot.*done=False.*\n.* applies "),
        ("pysyncobj --stage 3", r"in this term only .* vouched for"),
    ],
)
def test_a_listed_defect_is_found_with_its_arguments(arguments, finding, run):
    assert f"`{arguments}`" in (ROOT / "docs/defects.md").read_text("utf-8")
    output = run(arguments, 1, finding)
    if arguments.startswith("pysyncobj"):
        assert re.search(r"syncobj\.py:\d+: ", output), output


@pytest.mark.full
@pytest.mark.timeout(900)
def test_stage_7_stops_hashicorp_for_the_reason_in_its_lab_file(run):
    run("hashicorp --stage 7", 1, r"had already reached term|after its term was over")
