"""Every planted bug's patch applies to the current source, and the kill matrix is up to date.

The kill matrix is the generated page that shows which tests catch which bugs.
"""

import subprocess
import sys
from collections import Counter
from dataclasses import replace
from functools import cache

import pytest

from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from tests.bugs.known_bugs import digests
from tests.bugs.known_bugs.catalogue import ALL, LEFT_OUT, MATRIX, REQUIRED
from tests.bugs.known_bugs.results import RESULTS, Results
from tests.bugs.known_bugs.table import (
    MONITOR_ROWS,
    PAGE,
    holes,
    monitor_exceptions,
    monitor_kills,
    page,
)


@cache
def patched_sources(patches):
    sources = {}
    for patch in patches:
        file = digests.ROOT.joinpath(*patch.module.split(".")).with_suffix(".py")
        sources[file] = patch.applied_to(sources.get(file) or file.read_text("utf-8"))
    return frozenset(sources.items())


@pytest.mark.long  # The next test applies each patch too.
def test_a_patch_leaves_valid_code_without_an_undefined_name(tmp_path):
    """Otherwise a check could catch the crash instead of the bug."""
    for number, bug in enumerate([*ALL, *PLANTED_BUGS.values()]):
        for file, source in patched_sources(tuple(bug.patches)):
            name = f"{number}-{bug.name}-{file.parent.name}-{file.name}"
            (tmp_path / name).write_text(source, "utf-8")
    rules = "--select=F7,F821,F823", "--config=builtins=['planted']", "--target-version=py311"
    command = [sys.executable, "-m", "ruff", "check", "--isolated", "--no-cache", *rules, tmp_path]

    checked = subprocess.run(command, capture_output=True, text=True, check=False)

    assert (checked.returncode, checked.stderr) == (0, ""), checked.stdout


def test_each_bug_has_a_check_and_is_listed_once():
    programs = Counter(patched_sources(tuple(bug.patches)) for bug in ALL)

    assert [bug.name for bug in ALL if programs[patched_sources(tuple(bug.patches))] > 1] == []
    assert [bug.name for bug in ALL if not (bug.checks and bug.patches)] == []


def test_each_required_bug_is_either_planted_or_listed_as_left_out():
    planted = {row[:3] for row in MATRIX}

    assert set(REQUIRED) - planted - set(LEFT_OUT) == set()
    assert planted & set(LEFT_OUT) == set()


def test_the_results_page_is_up_to_date_with_the_bugs_and_the_saved_results():
    assert PAGE.read_text("utf-8") == page(Results(RESULTS)), "run make mutants ARGS=--table"


def test_the_saved_results_have_no_missed_bug_and_no_false_alarm():
    assert holes(MATRIX, Results(RESULTS)) == [], "run make mutants BUG=ID for a new bug"


def test_the_results_page_names_the_measured_commit_and_ignores_later_code_changes(monkeypatch):
    results = Results(RESULTS)
    first = next(iter(results.latest.values()))
    results.latest[first.row, first.layer] = replace(first, commit="0123abcd+")
    before = page(results)
    monkeypatch.setattr(digests, "of_core", lambda: "another")

    assert "| `0123abcd+` | 1 |" in before
    assert page(results) == before
    assert not results.is_current(first.row, first.layer)


def test_the_protocol_monitor_catches_90_percent_of_its_bugs_and_each_miss_is_explained():
    results = Results(RESULTS)

    assert monitor_kills(results) >= 0.9 * len(MONITOR_ROWS), "run make mutants LAYER=monitor"
    assert [row for row in monitor_exceptions(results) if not MATRIX[row].monitor] == []


def test_the_source_hash_changes_with_the_code_but_not_with_comments_or_messages():
    def bare(source):
        return digests.bare_code(source, messages=False)

    before = bare('def f(x):\n    """Old."""\n    require(x > 1, "Name", "is no {}")  # old')

    assert before == bare('def f(x):\n    require(x > 1, "Name", f"{x} is invalid")')
    assert before != bare('def f(x):\n    require(x > 2, "Name", "is no {}")')
    assert before != bare('def f(x):\n    require(x > 1, "Other", "is no {}")')
