"""Check that each rule's test fails when that rule is broken.

    python -m tests.huffleraft.core.patches

The bugs are those of `tests.bugs.known_bugs.catalogue` with a `RuleTest` or `Script` check. Each
runs in a forked process, which imports the core after the bug is planted. A bug does not count as
killed if the test also fails without it, or if the patched code cannot run. The exit code is 1 if
any bug survives.
"""

import importlib
import os
import sys
from concurrent.futures import ProcessPoolExecutor
from functools import cache
from multiprocessing import get_context
from pathlib import Path

from huffleraft.playground.import_hook import patch_imports
from huffleraft.playground.patching import Patch, PatchRefused
from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import RuleTest, Script

SCRIPTS = "scripts"
"""Used in place of a test file when the test is a golden script."""

PASSED, FAILED, REFUSED = 0, 1, 2

_PASSING: set[tuple[str, str]] = set()
"""The tests, with their files, that are known to pass on the correct core."""


def main() -> int:
    for library in ("hypothesis.strategies", "pytest"):  # or else each fork would import them
        importlib.import_module(library)
    runs = [(bug, check.rule, check.file, check.tests) for bug, check in select(RuleTest)]
    runs += [(bug, check.rule, SCRIPTS, check.name) for bug, check in select(Script)]
    with ProcessPoolExecutor(1, get_context("fork")) as pool:
        _PASSING.update(pool.submit(_passing, {run[2:] for run in runs}).result())
    killed = 0
    for bug, rule, test_file, tests in runs:
        said = verdict(test_file, tests, bug.patches)
        killed += said == "killed by"
        print(f"{rule:8} {bug.name}: {said} {tests}*", flush=True)
    print(f"{killed} of {len(runs)} patches killed")
    return int(killed < len(runs))


def _passing(tests: set[tuple[str, str]]) -> set[tuple[str, str]]:
    """Return the *tests* that pass. This imports the correct core once for all of them."""
    for module in ("huffleraft.scripts.scenario", "tests.huffleraft.core.building"):
        importlib.import_module(module)
    return {one for one in tests if _outcome(*one, ()) == PASSED}


def verdict(test_file: str, tests: str, patches: tuple[Patch, ...]) -> str:
    """Check that the tests pass on the correct core, and fail once *patches* are applied.

    Return "killed by" if so. Otherwise return a phrase that says what went wrong.
    """
    if (test_file, tests) not in _PASSING and _outcome(test_file, tests, ()) != PASSED:
        return "NOT TESTED, because the correct core also fails"
    return "killed by" if _outcome(test_file, tests, patches) == FAILED else "SURVIVED"


@cache
def _outcome(test_file: str, tests: str, patches: tuple[Patch, ...]) -> int:
    """Run the tests in a child process, with *patches* applied to the Raft core."""
    sys.stdout.flush()
    child = os.fork()
    if child == 0:
        os._exit(_try(test_file, tests, patches))
    _, status = os.waitpid(child, 0)
    return os.waitstatus_to_exitcode(status)


def _try(test_file: str, tests: str, patches: tuple[Patch, ...]) -> int:
    """Apply *patches* and run the tests. Return REFUSED if the patched code cannot run."""
    try:
        patch_imports(patches)
        if test_file == SCRIPTS:
            return _run_script(tests)
        found = vars(importlib.import_module(f"tests.huffleraft.core.test_{test_file}"))
        for name, test in found.items():
            if name.startswith(f"test_{tests}"):
                test()
    except (PatchRefused, SyntaxError, ImportError, NameError, TypeError, AttributeError) as why:
        print(f"not accepted: {why!r}", flush=True)
        return REFUSED
    except Exception:  # noqa: BLE001 - a test noticed
        return FAILED
    return PASSED


def _run_script(name: str) -> int:
    """Return PASSED if the scripted scenario called *name* produces its recorded output."""
    scenario = importlib.import_module("huffleraft.scripts.scenario")
    text = (Path(__file__).parent / "scripts" / f"{name}.txt").read_text()
    return PASSED if scenario.run_script(text) == text else FAILED


if __name__ == "__main__":
    sys.exit(main())
