"""A pytest plugin that starts with the tests that killed other mutants of the same function.

mutmut runs the tests that reach the function, from the fastest to the slowest, until one fails. The
order changes how soon a mutant is killed, but not whether it is.
"""

import os
from pathlib import Path

import pytest

KILLS = Path(__file__).with_name("kills.txt")
"""A function and a test on each line. The plugin runs only in a copy of the project."""


def _mutated_function() -> str:
    return os.environ.get("MUTANT_UNDER_TEST", "").rpartition("__mutmut_")[0]


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if (function := _mutated_function()) and KILLS.exists():
        kills = set(KILLS.read_text("utf-8").splitlines())
        items.sort(key=lambda item: f"{function} {item.nodeid}" not in kills)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if report.failed and (function := _mutated_function()):
        with KILLS.open("a", encoding="utf-8") as file:
            file.write(f"{function} {report.nodeid}\n")
