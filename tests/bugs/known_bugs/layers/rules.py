"""Searches for a bug with the Raft core's unit tests and scripted scenarios."""

from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis.errors import Flaky

from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.outcome import Outcome, Verdict, judge

CORE_TESTS = Path(__file__).parents[3] / "huffleraft" / "core"


class _Listener:
    """A pytest plugin that counts the tests, and records why the first one failed."""

    def __init__(self) -> None:
        self.ran = 0
        self.failed: tuple[Verdict, str] | None = None

    def pytest_runtest_call(self) -> None:
        """Count a test."""
        self.ran += 1

    def pytest_exception_interact(
        self, node: pytest.Item | pytest.Collector, call: pytest.CallInfo[object]
    ) -> None:
        """Record the first exception from a test or from collecting its module."""
        if call.excinfo is not None and self.failed is None:
            error = _one_of(call.excinfo.value)
            if isinstance(error, pytest.fail.Exception):  # as where nothing was raised
                error = AssertionError(str(error)).with_traceback(error.__traceback__)
            verdict, said = judge(error)
            self.failed = verdict, node.name if verdict is Verdict.KILLED else said


def _one_of(error: BaseException) -> BaseException:
    """Pick one exception from a group that Hypothesis raised, preferring a failed assertion."""
    while isinstance(error, BaseExceptionGroup) and not isinstance(error, Flaky):
        error = (error.subgroup(AssertionError) or error).exceptions[0]
    return error


def look(row: str, budget: Budget) -> Outcome:
    """Run the core's tests until one fails. Each test counts as one step in the outcome."""
    return run_tests(["--ignore", str(CORE_TESTS / "test_patches.py"), str(CORE_TESTS)], budget)


def run_tests(chosen: list[str], budget: Budget) -> Outcome:
    """Run pytest with the arguments in *chosen*, and stop at the first failure."""
    listener = _Listener()
    arguments = ["-x", "-q", "--assert=plain", "-p", "no:cacheprovider"]
    code = pytest.main([*arguments, *chosen], plugins=[listener])
    if listener.failed is not None:
        return Outcome(*listener.failed, listener.ran, budget.spent())
    ran_through = code == pytest.ExitCode.OK
    verdict = Verdict.SURVIVED if ran_through else Verdict.BROKEN
    return Outcome(verdict, "" if ran_through else f"pytest: {code}", listener.ran, budget.spent())
