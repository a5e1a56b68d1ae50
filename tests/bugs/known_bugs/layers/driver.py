"""Searches for a bug with the tests of `huffleraft.driver`, starting with its simulations."""

from __future__ import annotations

import os
from pathlib import Path

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.layers.rules import run_tests
from tests.bugs.known_bugs.outcome import Outcome

TESTS = Path(__file__).parents[3] / "huffleraft" / "driver"


def look(row: str, budget: Budget) -> Outcome:
    """Run the driver's tests with a fixed seed, until one fails."""
    os.environ["HUFFLERAFT_SEED"] = "1"
    files = sorted(map(str, TESTS.rglob("test_*.py")), reverse=True)
    quick = ("test_identities.py", "test_readiness.py", "test_snapshot_repair.py")
    files.sort(key=lambda name: not name.endswith(quick))
    return run_tests(sorted(files, key=lambda name: "simulated" not in name), budget)
