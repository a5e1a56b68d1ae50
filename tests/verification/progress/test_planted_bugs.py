"""The progress check and the other searches fail when a protection is taken out."""

import re
import subprocess
import sys
from functools import cache

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Hosts, Leases, Progress, Searched
from tests.support.planted import first_in_ci
from tests.verification.search.testing import ROOT, search

SEEDS_TRIED = 150
CORE_FIRST = sorted(select(Progress), key=lambda case: case[1].simulator != "core")
CORE_LAST = select(Searched)[::-1]
"""So that CI plants a bug of the nodes, and not one of the core, in the search `nodes`."""


def search_of(check):
    if isinstance(check, Searched):
        return check.search
    if isinstance(check, Leases):
        return "leases"
    return "hosts" if isinstance(check, Hosts) else f"{check.search}-{check.simulator}"


def find_failure(bug, check):
    """Return the first seed that fails with the message of *check*, or None."""
    command = [sys.executable, "-m", "tests.verification.search", search_of(check)]
    command += [f"--bug={bug.name}", f"--seed={check.seed}", f"--count={SEEDS_TRIED}"]
    command += ["--keep-going"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=ROOT) as child:
        try:
            for line in child.stdout:
                if failure := re.search(r"seed (\d+) FAILED", line):
                    # The lines that describe the run are indented, or begin with a time.
                    reason = next(one for one in child.stdout if one[0].isalpha())
                    if check.message in reason:
                        return int(failure[1])
        finally:
            child.terminate()
            child.stdout.read()
    return None


@cache  # Many bugs are caught by the same seed.
def run_without_a_bug(name, seed):
    return search(name, f"--seed={seed}", "--count=1")


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "bug, check",
    first_in_ci(
        [*CORE_FIRST, *select(Hosts), *select(Leases), *CORE_LAST],
        per=lambda _, check: check.search if isinstance(check, Searched) else type(check),
        name=lambda bug, check: f"{search_of(check)}-{bug.name}",
    ),
)
def test_a_run_fails_with_the_bug_and_passes_without_it(bug, check):
    seed = find_failure(bug, check)
    assert seed is not None, f"none of {SEEDS_TRIED} runs failed with {check.message!r}"
    correct = run_without_a_bug(search_of(check), seed)
    assert correct.returncode == 0, correct.stdout + correct.stderr
