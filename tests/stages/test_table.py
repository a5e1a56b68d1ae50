"""Every test belongs to exactly one stage or to a named target, and that stage really runs it."""

import os
import re
import shlex
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from tests.stages.table import OUTSIDE_CI, STAGES_AT_ONCE, TIERS, load_stages

ROOT = Path(__file__).parents[2]
STAGES = load_stages(ROOT)

RUN_BY_OTHERS = {
    "examples/guest_list/test_guest_list.py": "tests/end_to_end/test_tutorial.py",
    "tests/end_to_end/windows/only_under_wine.py": "make windows",
}
"""The files with tests that pytest does not collect by itself, and what runs them."""

HARMLESS_OPTIONS = r"-m ''|-n ?\d+|--dist worksteal|--split-files|-v|--stage=\S+"
"""The options of pytest that cannot leave out a test of the stage."""


def test_the_tests_of_each_tier_and_path_have_exactly_one_stage():
    claims = Counter((stage.tier, path) for stage in STAGES if stage.tier for path in stage.paths)

    assert {tier for tier, path in claims if not path} == set(TIERS)
    assert {tier for tier, _ in claims} == set(TIERS)
    assert [claim for claim, count in claims.items() if count > 1] == []
    assert [path for _, path in claims if not (ROOT / "tests" / path).exists()] == []


@pytest.mark.parametrize("stage", STAGES, ids=lambda stage: stage.name)
def test_a_stage_is_valid_and_its_command_runs_all_of_its_tests(stage):
    env = {"PATH": os.environ["PATH"]}  # without the variables of the make that runs this test
    command = [*shlex.split(stage.command), "--dry-run"]
    printed = subprocess.check_output(command, cwd=ROOT, env=env, text=True)

    assert stage.phase in STAGES_AT_ONCE
    assert set(stage.programs) <= set(re.findall(r"[\w-]+", (ROOT / ".ci/programs").read_text()))
    if stage.tier:
        (options,) = re.findall(r" -m pytest (.*)", printed.replace('""', "''"))
        assert re.findall(r"--stage=(\S+)", options)[-1] == stage.name
        assert re.sub(HARMLESS_OPTIONS, "", options).strip() == ""
        assert "-m ''" in options or stage.tier == "everyday"
        assert stage.tier == stage.group or not {stage.tier, stage.group} & set(OUTSIDE_CI)


def test_no_test_is_in_a_file_that_nothing_runs(pytestconfig):
    skipped = pytestconfig.getini("norecursedirs")

    def is_collected(file):
        is_hidden = any(folder.match(pattern) for folder in file.parents for pattern in skipped)
        return file.parts[0] == "tests" and file.match("test_*.py") and not is_hidden

    files = [
        file.relative_to(ROOT)
        for folder in (
            "benchmarks",
            "docs",
            "examples",
            "huffleraft",
            "jepsen_lite",
            "spec",
            "tests",
        )
        for file in (ROOT / folder).rglob("*.py")
        if re.search(rb"\n((async )?def test_\w+\(|class Test[A-Z])", file.read_bytes())
    ]

    assert {str(file) for file in files if not is_collected(file)} == set(RUN_BY_OTHERS)


def test_every_test_program_has_a_target_or_is_in_the_guide():
    files = (
        "Makefile",
        "tests/README.md",
        "tests/checks.md",
        "tests/verification/search/README.md",
    )
    named = "".join((ROOT / file).read_text("utf-8") for file in files)
    programs = [file.parent.name for file in (ROOT / "tests").rglob("__main__.py")]

    assert [name for name in programs if not re.search(rf"[.`]{name}\b", named)] == []


def test_the_workflow_has_a_job_for_each_group():
    workflow = (ROOT / ".github/workflows/tests.yml").read_text("utf-8")
    (jobs,) = re.findall(r"group: \[(.*)\]", workflow)

    assert {*jobs.split(", "), *OUTSIDE_CI} == {stage.group for stage in STAGES}
    weekly = (ROOT / ".github/workflows/weekly.yml").read_text("utf-8")
    assert "make release-check" in weekly
    assert ".ci/run weekly" in weekly
