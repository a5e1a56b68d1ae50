"""Check that a connected quorum makes progress while all other faults stay (`make progress`).

Each failure is printed with the command that repeats it. The exit code is 1 if a run failed, or if
50 runs or more never reached one of the situations that the check is meant to cover.
"""

from __future__ import annotations

import argparse
import secrets
import sys
from functools import partial
from importlib import import_module

from jepsen_lite.targets.huffleraft.planted_bugs.patching import install
from tests.tools.known_bugs.catalogue import BUGS
from tests.tools.progress.runs import check_seeds

SIMULATORS = {
    "core": "tests.tools.core_simulator.progress",
    "hosts": "tests.driver.progress",
    "nodes": "tests.tools.node_simulator.progress",
}
"""Each module has `SITUATIONS`, and `run_progress(seed)`, which returns those that it reached."""


def main() -> int:
    """Run the check that the command line selects."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.progress", description=__doc__)
    add = parser.add_argument
    add("--simulator", choices=SIMULATORS, required=True, help="what to simulate")
    add("--seed", type=int, default=secrets.randbits(32), help="the first seed; random by default")
    add("--count", type=int, default=100, help="the number of runs; 100 by default")
    add("--bug", default="", help="plant this bug of tests/tools/known_bugs/catalogue")
    add("--verbose", action="store_true", help="print each run, and the traceback of each failure")
    arguments = parser.parse_args()
    if arguments.count < 1:
        parser.error(f"--count is {arguments.count}; it must be at least 1")
    if bug := arguments.bug:
        if bug not in BUGS:
            parser.error(f"tests/tools/known_bugs/catalogue has no bug called {bug!r}")
        install(bug, BUGS[bug].patches)
    module = import_module(SIMULATORS[arguments.simulator])
    run = module.run_progress
    return check_seeds(
        arguments.simulator,
        partial(run, bug=bug) if arguments.simulator == "nodes" else run,  # they run in a child
        module.SITUATIONS,
        range(arguments.seed, arguments.seed + arguments.count),
        bug=bug,
        verbose=arguments.verbose,
    )


if __name__ == "__main__":
    sys.exit(main())
