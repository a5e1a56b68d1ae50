"""Every planted bug's patch applies to the current source, and some check plants it."""

import re
import subprocess
import sys
from collections import Counter
from functools import cache
from pathlib import Path

import pytest

from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from tests.bugs.known_bugs.catalogue import ALL
from tests.verification.spec.test_vector_bugs import IN_HANDLERS, UNSEEN

ROOT = Path(__file__).parents[3]

PROGRAMS = {
    "tests.huffleraft.core.patches": ["tests/huffleraft/core/test_patches.py"],
    "tests.verification.service_simulator.planted_bugs": [".ci/stages.toml", "Makefile"],
}
"""The programs that plant bugs outside pytest, and the files of which one must start each."""


@cache
def patched_sources(patches):
    sources = {}
    for patch in patches:
        file = ROOT.joinpath(*patch.module.split(".")).with_suffix(".py")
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


def test_each_bug_has_a_patch_and_is_listed_once():
    programs = Counter(patched_sources(tuple(bug.patches)) for bug in ALL)

    assert [bug.name for bug in ALL if programs[patched_sources(tuple(bug.patches))] > 1] == []
    assert [bug.name for bug in ALL if not bug.patches] == []


def kinds_that_are_run():
    """Return the names of the kinds of check that a test, or a program that is started, selects."""
    files = [*ROOT.glob("tests/verification/*/test_*.py"), *ROOT.glob("tests/bugs/*/test_*.py")]
    for program, starters in PROGRAMS.items():
        if any(program in (ROOT / one).read_text("utf-8") for one in starters):
            files.append(ROOT.joinpath(*program.split(".")).with_suffix(".py"))
    return set(re.findall(r"\bselect\((\w+)\)", "".join(one.read_text("utf-8") for one in files)))


def test_each_bug_has_a_check_and_each_check_is_run():
    caught_by_vectors = set(IN_HANDLERS) - set(UNSEEN)
    kinds = {type(check).__name__ for bug in ALL for check in bug.checks}

    assert [bug.name for bug in ALL if not (bug.checks or bug.name in caught_by_vectors)] == []
    assert kinds - kinds_that_are_run() == set()
