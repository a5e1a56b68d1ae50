"""The examples run, and print what they should."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

EXAMPLES = Path(__file__).parents[2] / "examples"

FIVE_NODES = """\
n1 starts as a one-node cluster.
  n1 reads a: 1
  n1 reads a: nothing
n2 and n3 join, and receive the keys that were set earlier.
  n3 reads b: 2
  n2 reads b: 2
100 keys are set through n3, which does not have to be the leader.
  n1 reads key-99: 99
  n2 reads key-99: 99
  n3 reads key-99: 99
  n1 reads key-99: nothing
  n2 reads key-99: nothing
  n3 reads key-99: nothing
n4 joins through n3, and n5 through n2.
  n4 reads key-42: 42
  n5 reads key-42: 42
The voters are now: n1 n2 n3 n4 n5
"""

JOBS = """\
worker 1 takes sweep and crashes
worker 2 takes cook and finishes: True
no other job is available: None
after the timeout, the abandoned job is available again: sweep
"""

LIMITER = """\
anna sends ten requests at once, and 5 are allowed
ben sends ten requests at once, and 5 are allowed
"""

TOTALS = """\
[1, 3, 6]
[7, 9, 12]
"""


@pytest.mark.full
@pytest.mark.parametrize(
    "name,printed",
    [
        ("five_nodes", FIVE_NODES),
        ("job_queue", JOBS),
        ("rate_limiter", LIMITER),
        ("replicated_counter", TOTALS),
    ],
)
def test_an_example_runs_and_has_less_than_150_lines(name: str, printed: str) -> None:
    file = EXAMPLES / f"{name}.py"
    assert len(file.read_text("utf-8").splitlines()) < 150

    run = subprocess.run(
        [sys.executable, file], capture_output=True, text=True, check=False, timeout=150
    )

    assert (run.returncode, run.stdout) == (0, printed), run.stderr
