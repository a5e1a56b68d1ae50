"""The pytest plugin that fails a skipped test in CI, unless the skip is on the list below.

A test therefore just skips when the machine lacks something, and never asks whether it runs in CI.
"""

import os
from collections.abc import Generator

import pytest

ALLOWED = {
    "only asyncio cancels tasks": "The same test runs on asyncio.",
    "annotations are evaluated at once": "It needs Python 3.14, and runs in the stage `newest`.",
    "needs anyio 4.16": "Only the stage `lowest` has an older one; leading.md states its limit.",
    "no public histories here": "Other tools' histories are not part of the repository.",
    "needs x86-64": "CI cannot install another processor.",
    "this kernel runs no 32-bit programs": "CI cannot install another kernel.",
}
"""The exact message of each skip that CI accepts, and why it does."""

Report = pytest.TestReport | pytest.CollectReport


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport() -> Generator[None, Report, Report]:
    report = yield
    if report.skipped and os.environ.get("HUFFLERAFT_CI") and not hasattr(report, "wasxfail"):
        file, line, message = report.longrepr
        if (reason := message.removeprefix("Skipped: ")) not in ALLOWED:
            report.outcome = "failed"
            report.longrepr = (
                f"CI may not skip this test: {reason} ({file}:{line})\n"
                "Provide what it needs, or list the skip in tests/stages/skips.py."
            )
    return report


pytest_make_collect_report = pytest_runtest_makereport  # for a whole file that is skipped
