"""The guide to job queues shows the code and the commands that `make targets` tests."""

import re
from pathlib import Path

import pytest

from tests.end_to_end.targets.cases import JOBS, Case

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
EXAMPLE = "examples/celery_jobs/"
GUIDE = (ROOT / "docs/jepsen-lite/background-jobs.md").read_text("utf-8")


def test_the_code_in_the_guide_is_that_of_the_example():
    source = "".join(path.read_text("utf-8") for path in (ROOT / EXAMPLE).glob("*.py"))
    blocks = re.findall(r"^```py\n(.*?)^```", GUIDE, re.DOTALL | re.MULTILINE)
    assert [block in source for block in blocks] == [True] * 3


def test_each_command_that_needs_no_earlier_run_is_a_case():
    commands = {one for one in re.findall(r"jepsen-lite run (.*)", GUIDE) if "lost-job" not in one}
    assert commands == {" ".join(case.command_line()).replace(EXAMPLE, "") for case in JOBS}


def test_a_case_with_stuck_workers_accepts_no_other_inconclusive_run():
    def is_expected(message, *blamed):
        checks = {"recovery": {"message": message, "blamed": list(blamed)}}
        return Case("a", "", "", stuck=("n2",)).is_expected({"valid": "unknown", "checks": checks})

    assert is_expected("n2 is a stuck worker", "n2")
    assert not is_expected("n3 is a stuck worker", "n3")
    assert not is_expected("n2 never rejoined", "n2")
