"""Searches for a bug with the property-based tests of replicated classes."""

from __future__ import annotations

import os
from pathlib import Path

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.layers.rules import run_tests
from tests.bugs.known_bugs.outcome import Outcome

TESTS = Path(__file__).parents[3] / "huffleraft" / "node" / "classes"


def look(row: str, budget: Budget) -> Outcome:
    """Run the property-based tests with a fixed seed, until one fails."""
    os.environ["HUFFLERAFT_SEED"] = "1"
    return run_tests(sorted(map(str, TESTS.rglob("test_generated_*.py"))), budget)
