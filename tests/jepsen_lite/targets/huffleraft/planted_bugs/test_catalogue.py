"""Every planted bug applies to the current source, and the product has no code for any of them."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

import huffleraft
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS, PlantedBug


@pytest.mark.long
@pytest.mark.parametrize("bug", PLANTED_BUGS.values(), ids=lambda bug: bug.name)
def test_a_planted_bug_applies_to_the_source_and_the_product_still_imports(bug: PlantedBug) -> None:
    modules = ", ".join(sorted({patch.module for patch in bug.patches} | {"huffleraft"}))
    program = (
        "from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS\n"
        "from jepsen_lite.targets.huffleraft.planted_bugs.patching import install\n"
        f"install({bug.name!r}, PLANTED_BUGS[{bug.name!r}].patches)\n"
        f"import {modules}\n"
    )

    run = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=False
    )

    assert run.returncode == 0, run.stderr


def test_a_planted_bug_runs_the_products_own_command_line() -> None:
    command = [
        sys.executable,
        "-m",
        "jepsen_lite.targets.huffleraft.planted_bugs",
        "stale-reads",
        "--",
        "--version",
    ]

    run = subprocess.run(command, capture_output=True, text=True, check=False)

    assert run.returncode == 0, run.stderr
    assert huffleraft.__version__ in run.stdout


def test_an_unknown_planted_bug_is_refused_by_name() -> None:
    command = [
        sys.executable,
        "-m",
        "jepsen_lite.targets.huffleraft.planted_bugs",
        "roses",
        "--",
        "serve",
    ]

    run = subprocess.run(command, capture_output=True, text=True, check=False)

    assert run.returncode == 254
    assert (
        "must be one of none, stale-reads, lost-write, early-durable, forgotten-vote" in run.stderr
    )


def test_the_product_never_mentions_planted_bugs() -> None:
    sources = Path(huffleraft.__file__).parent.rglob("*.py")

    assert not [path for path in sources if "planted" in path.read_text()]
