"""The adapters in examples/raft_libraries have the results that the manual gives.

This is a measurement, so pytest collects the file only if it is named. First run
`.ci/programs etcd-raft go hashicorp-raft new-go` and `.ci/venv targets`.
"""

import re

import pytest

from tests.end_to_end.test_raft_libraries import ROOT
from tests.end_to_end.test_raft_libraries import run as run  # noqa: PLC0414


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", ["core", "etcd"])
def test_a_sound_library_passes_every_stage_with_no_gap(name, run):
    output = run(f"{name} --fail-on-gaps", 0)
    assert output.count(": passed\n") == 7
    assert "does not repeat" not in output


@pytest.mark.timeout(900)
@pytest.mark.parametrize("options", ["--stage 1 --fail-on-gaps", "--seed 0"])
def test_a_library_with_threads_passes_where_its_defects_cannot_show(options, run):
    assert "skipped" not in run(f"hashicorp {options}", 0)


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


@pytest.mark.timeout(900)
def test_stage_7_stops_hashicorp_for_the_reason_in_its_lab_file(run):
    run("hashicorp --stage 7", 1, r"had already reached term|after its term was over")
