"""A pytest plugin that keeps the driver's caches from hiding mutants.

The driver compiles each encoder once. mutmut runs the tests before it forks for a mutant, so a
mutant of the compiler would never run, and only the first test would seem to reach the compiler.
"""

import os
import sys


def _clear() -> None:
    for name, module in list(sys.modules.items()):
        if name.startswith("huffleraft.driver."):
            for value in vars(module).values():
                if hasattr(value, "cache_clear"):
                    value.cache_clear()


def pytest_sessionstart() -> None:
    _clear()


def pytest_runtest_setup() -> None:
    if os.environ.get("MUTANT_UNDER_TEST") == "stats":
        _clear()
