"""The pytest plugin, with the fixtures `jepsen` and `crash_test`. See docs/jepsen-lite/pytest.md.

pytest imports this module wherever the package is installed. The rest of the suite is therefore
imported only when a test requests a fixture.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import pytest

if TYPE_CHECKING:
    from jepsen_lite.tester import CrashTester, Tester

NOTE: Final = "jepsen_note"
"""The name of the test properties that hold the lines of the terminal summary."""


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    """Add the options of the fixture. This runs before any conftest.py is imported."""
    _skip_rewriting(pluginmanager)
    group = parser.getgroup("jepsen-lite", "testing under faults with jepsen-lite")
    group.addoption(
        "--jepsen-seed",
        type=int,
        metavar="N",
        help="The seed of each test's first run. Default: a random one.",
    )
    group.addoption(
        "--jepsen-time-limit",
        type=float,
        metavar="SECONDS",
        help="The time limit of every run. It overrides the limits that tests set.",
    )
    group.addoption(
        "--jepsen-fail-on-gaps",
        action="store_true",
        help="Fail a test whose run or crash test passed only in part, unless the test itself "
        "sets fail_on_gaps=False.",
    )
    group.addoption(
        "--jepsen-runs",
        metavar="DIR",
        help="Where the run folders are kept. Default: runs, in the rootdir.",
    )


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the warnings about each test's targets, and what its passing runs did not test."""
    notes: dict[str, dict[str, None]] = {}
    for reports in terminalreporter.stats.values():
        for report in reports:
            for name, value in getattr(report, "user_properties", ()):
                if name == NOTE:
                    notes.setdefault(report.nodeid, {})[value] = None
    tests: dict[tuple[str, ...], list[str]] = {}
    for test in sorted(notes):
        tests.setdefault(tuple(notes[test]), []).append(test)
    if tests:
        terminalreporter.section("jepsen-lite")
    for lines, names in tests.items():
        for line in (*names, *(f"  {line}" for line in lines)):
            terminalreporter.line(line)


@pytest.fixture
def jepsen(request: pytest.FixtureRequest) -> Tester:
    """Test a target under faults, with `jepsen.assert_passes` or `jepsen.assert_caught`."""
    from jepsen_lite.tester import Tester  # noqa: PLC0415

    return Tester(request.node)


@pytest.fixture
def crash_test(request: pytest.FixtureRequest) -> CrashTester:
    """Crash a function at every sync, with `crash_test.assert_passes` or `assert_caught`."""
    from jepsen_lite.tester import CrashTester  # noqa: PLC0415

    return CrashTester(request.node)


def _skip_rewriting(pluginmanager: pytest.PytestPluginManager) -> None:
    """Keep pytest from rewriting the asserts in our packages, which makes importing them slow.

    pytest rewrites every package of a distribution that has a plugin. It has no public way to opt
    out, so this does nothing if its private attribute disappears.
    """
    marked = getattr(getattr(pluginmanager, "rewrite_hook", None), "_must_rewrite", None)
    if isinstance(marked, set):
        marked.difference_update({"huffleraft", "jepsen_lite"})
