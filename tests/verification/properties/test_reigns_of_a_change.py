"""What the short reigns say about a core that differs from the last commit.

Each test edits a copy of the package in a repository of its own, as a reader would.
"""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests.verification.properties.reigns.script import FIRST_DIFFERENCE
from tests.verification.properties.reigns.shrinking import GAVE_UP
from tests.verification.search.testing import ROOT

pytestmark = [pytest.mark.full, pytest.mark.timeout(300)]

SHOWS_NOTHING = "THIS PASS SHOWS NOTHING ABOUT THE CHANGE"
COMMITS_ALONE = "huffleraft/core/commit.py", "matched.get(voter, 0)", "matched[server.id]"
SEARCH = """
from tests.verification.properties.reigns import conclusion, search, shrinking
shrinking.MOST_MOVES = {moves}
print(conclusion.conclusion(search.search(1, {schedules})))
"""


class Checkout:
    def __init__(self, folder):
        self.folder = folder
        ignored = shutil.ignore_patterns("static")
        shutil.copytree(ROOT / "huffleraft", folder / "huffleraft", ignore=ignored)
        for command in ("init", "add huffleraft/core", "commit --message=Start"):
            identity = ["-c", "user.name=A", "-c", "user.email=a@example.org"]
            assert self.run("git", *identity, *command.split()).returncode == 0

    def run(self, *command, **environment):
        return subprocess.run(
            command,
            cwd=self.folder,
            env={
                "PATH": os.environ["PATH"],
                "PYTHONPATH": f"{self.folder}{os.pathsep}{ROOT}",
                **environment,
            },
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )

    def edit(self, pattern, old, new):
        files = [one for one in self.folder.glob(pattern) if old in one.read_text("utf-8")]
        assert files, f"{pattern} no longer has {old}"
        for file in files:
            file.write_text(file.read_text("utf-8").replace(old, new), "utf-8")

    def search(self, schedules=10, moves="shrinking.MOST_MOVES", **environment):
        code = SEARCH.format(schedules=schedules, moves=moves)
        return self.run(sys.executable, "-c", code, **environment)

    def script(self):
        (file,) = self.folder.glob("runs/counterexamples/*.txt")
        replayed = self.run(sys.executable, "-m", "tests.verification.properties.reigns", file)
        lines = file.read_text("utf-8").splitlines()
        assert replayed.stdout.startswith(f"line {len(lines)}: "), replayed.stdout
        return lines


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_an_unchanged_core_is_not_compared(checkout):
    assert checkout.search(1).stdout.startswith("The core is the same as in the last commit")


def test_a_refactoring_passes_and_pytest_says_that_this_shows_nothing(checkout):
    checkout.edit("huffleraft/core/*.py", "reads_asked", "questions")
    test = f"{ROOT}/tests/verification/properties/test_any_schedule.py::TestAnyReigns"
    options = ["-m", "", "-n", "1", "-p", "no:cacheprovider", "--import-mode=append"]

    ran = checkout.run(sys.executable, "-m", "pytest", *options, test, HYPOTHESIS_PROFILE="brief")

    assert ran.returncode == 0, ran.stdout
    assert "made a difference in 0 of 96 schedules" in ran.stdout
    assert SHOWS_NOTHING in ran.stdout


def test_the_schedules_in_which_a_change_matters_are_counted(checkout):
    checkout.edit("huffleraft/core/transfer.py", "Reason.TARGET_INVALID", "Reason.NOT_READY")

    ran = checkout.search(20)

    assert 0 < int(re.search(r"made a difference in (\d+) of 20 schedules", ran.stdout)[1]) < 20
    assert SHOWS_NOTHING not in ran.stdout


def test_a_renamed_message_is_neither_a_difference_nor_none(checkout):
    checkout.edit("huffleraft/**/*.py", "PreVoteRequest", "Poll")

    ran = checkout.search(1)

    assert "did not compare 1 of 1 schedules" in ran.stdout
    assert "difference" not in ran.stdout


def test_without_git_the_search_says_that_it_did_not_compare(checkout):
    without_the_program = checkout.search(1, PATH="")
    shutil.rmtree(checkout.folder / ".git")

    for ran in without_the_program, checkout.search(1):
        assert ran.returncode == 0, ran.stdout
        assert ran.stdout.startswith("The search did not compare")


@pytest.mark.parametrize(
    "module,old,new,said",
    [
        (
            "commit",
            ".reached_by_quorum(",
            ".reached_by_half(",
            "10 of 10 schedules were abandoned. The first error was AttributeError",
        ),
        (
            "follower",
            "common_last_index(server.log) < server.commit_index",
            "common_last_index(server.log) < server.log.last_index",
            "halted: ",
        ),
        ("commit", "index <= server.commit_index or", "True or", "nothing was committed"),
    ],
    ids=["raises", "halts", "idles"],
)
def test_a_core_that_does_not_work_fails_the_search(checkout, module, old, new, said):
    checkout.edit(f"huffleraft/core/{module}.py", old, new)

    ran = checkout.search()

    assert ran.returncode == 1
    assert re.search(f"NotJudged: .*{said}", ran.stdout), ran.stdout


def test_a_shrunk_script_marks_the_first_difference(checkout):
    checkout.edit(*COMMITS_ALONE)
    checkout.search()

    lines = checkout.script()

    assert f"# {GAVE_UP}" not in lines
    assert lines.count(FIRST_DIFFERENCE) == 1
    # The leader commits as soon as its own write is durable.
    assert lines[lines.index(FIRST_DIFFERENCE) + 1].startswith(("flush", "stabilize"))


def test_a_script_names_its_messages_and_says_that_the_shrinker_gave_up(checkout):
    checkout.edit(*COMMITS_ALONE)
    checkout.search(moves=0)

    lines = checkout.script()

    assert f"# {GAVE_UP}" in lines
    assert "deliver n1 -> n2 prevote? t1 last 1:1" in lines
