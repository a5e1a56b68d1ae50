"""Every test runs in `.ci/run` or in `.ci/run full`, or is a measurement in the manual."""

import os
import re
import shlex
import subprocess
from collections import Counter
from functools import cache
from pathlib import Path

import pytest

from tests.stages.table import STAGES_AT_ONCE, TIERS, load_stages

ROOT = Path(__file__).parents[2]
STAGES = load_stages(ROOT)

RUN_BY_OTHERS = {
    "examples/guest_list/test_guest_list.py": "tests/end_to_end/test_tutorial.py",
    "tests/end_to_end/windows/only_under_wine.py": "tests/end_to_end/windows/__main__.py",
}
"""The files with tests that only another test or program runs, and which one does."""

HARMLESS_OPTIONS = r"-m ''|-n ?\d+|--dist worksteal|--split-files|-v|--stage=\S+"
"""The options of pytest that cannot leave out a test of the stage."""


@cache
def expanded(command):
    """Return *command*, or what make would run for it."""
    if not command.startswith("make "):
        return command
    env = {"PATH": os.environ["PATH"]}  # without the variables of the make that runs this test
    words = [*shlex.split(command), "--dry-run"]
    return subprocess.check_output(words, cwd=ROOT, env=env, text=True).replace('""', "''")


def measurements():
    """Return the command, the result and the commit of each measurement in the manual."""
    page = (ROOT / "docs/verification/README.md").read_text("utf-8")
    _header, _rule, *rows = re.findall(r"(?m)^\|.*", page.partition("## Measurements")[2])
    return [[cell.strip(" `") for cell in row.split("|")[1:-1]] for row in rows]


def all_commands():
    commands = [*(stage.command for stage in STAGES), *(row[0] for row in measurements())]
    return "\n".join(map(expanded, commands))


def test_the_tests_of_each_tier_and_path_have_exactly_one_stage():
    claims = Counter((stage.tier, path) for stage in STAGES if stage.tier for path in stage.paths)

    assert {tier for tier, path in claims if not path} == set(TIERS)
    assert {tier for tier, _ in claims} == set(TIERS)
    assert [claim for claim, count in claims.items() if count > 1] == []
    assert [path for _, path in claims if not (ROOT / "tests" / path).exists()] == []


@pytest.mark.parametrize("stage", STAGES, ids=lambda stage: stage.name)
def test_a_stage_is_valid_and_its_command_runs_all_of_its_tests(stage):
    printed = expanded(stage.command)

    assert stage.phase in STAGES_AT_ONCE
    assert set(stage.programs) <= set(re.findall(r"[\w-]+", (ROOT / ".ci/programs").read_text()))
    if stage.tier:
        (options,) = re.findall(r"[ /]pytest (.*)", printed)
        assert re.findall(r"--stage=(\S+)", options) == [stage.name]
        assert re.sub(HARMLESS_OPTIONS, "", options).strip() == ""
        assert "-m ''" in options
        assert stage.full == (stage.tier == "full")


def test_no_test_is_in_a_file_that_nothing_runs(pytestconfig):
    skipped = pytestconfig.getini("norecursedirs")

    def is_collected(file):
        is_hidden = any(folder.match(pattern) for folder in file.parents for pattern in skipped)
        return file.parts[0] == "tests" and file.match("test_*.py") and not is_hidden

    folders = "benchmarks", "docs", "examples", "huffleraft", "jepsen_lite", "spec", "tests"
    files = [
        file.relative_to(ROOT)
        for folder in folders
        for file in (ROOT / folder).rglob("*.py")
        if re.search(rb"\n((async )?def test_\w+\(|class Test[A-Z])", file.read_bytes())
    ]
    named = set(all_commands().split())

    assert {str(file) for file in files if not is_collected(file)} - named == set(RUN_BY_OTHERS)


def test_every_test_program_is_a_stage_a_measurement_or_a_tool():
    tools = (ROOT / "tests/README.md").read_text("utf-8").partition("## Tools")[2]
    named = re.findall(r"tests\.[\w.]+", all_commands() + tools + (ROOT / ".ci/run").read_text())
    programs = [
        ".".join(file.parent.relative_to(ROOT).parts)
        for file in (ROOT / "tests").rglob("__main__.py")
    ]

    assert [name for name in programs if name not in named] == []


def test_each_measurement_has_a_result_and_a_commit():
    for _command, result, commit in measurements():
        assert result
        assert re.fullmatch("[0-9a-f]{8}", commit)


def test_the_workflows_start_both_runs():
    for name, command in ("tests", ".ci/run"), ("nightly", ".ci/run full"):
        assert f"- run: {command}\n" in (ROOT / f".github/workflows/{name}.yml").read_text("utf-8")
