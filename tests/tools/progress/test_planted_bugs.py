"""The progress check fails when one of the protections that it covers is taken out."""

import os
import re
import signal
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from tests.tools.known_bugs.catalogue import select
from tests.tools.known_bugs.checks import Progress
from tests.tools.progress.__main__ import SIMULATORS

SEEDS_TRIED = 150


def find_failure(bug, check):
    """Return the first seed that fails with the message of *check*, or None."""
    command = [sys.executable, "-m", "tests.tools.progress", f"--simulator={check.simulator}"]
    command += [f"--bug={bug.name}", f"--seed={check.seed}", f"--count={SEEDS_TRIED}"]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, text=True, cwd=Path(__file__).parents[3], process_group=0
    ) as child:
        try:
            for line in child.stdout:
                if (failure := re.match(r"seed (\d+) FAILED", line)) and check.message in line:
                    return int(failure[1])
        finally:
            os.killpg(child.pid, signal.SIGKILL)
    return None


@pytest.mark.deep
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "bug, check",
    [pytest.param(bug, one, id=f"{one.simulator}-{bug.name}") for bug, one in select(Progress)],
)
def test_a_run_fails_with_the_bug_and_passes_without_it(bug, check):
    seed = find_failure(bug, check)
    assert seed is not None, f"none of {SEEDS_TRIED} runs failed with {check.message!r}"
    import_module(SIMULATORS[check.simulator]).run_progress(seed)
