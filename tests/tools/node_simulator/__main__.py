"""Simulate whole nodes under faults, one seed after another, until a check fails.

The exit code is 1 if a check fails. It is also 1 if a run of 50 or more seeds, or a run with
--limits, never reaches one of the nodes' configured limits.
"""

from __future__ import annotations

import argparse
import math
import sys
from collections import Counter

from jepsen_lite.targets.huffleraft.planted_bugs.patching import install as plant
from tests.tools.known_bugs.catalogue import BUGS
from tests.tools.known_bugs.outcome import Verdict
from tests.tools.node_simulator.system import install

LONG_RUN = 50
"""A run of at least this many seeds must reach every limit."""


def main() -> int:
    """Run the selected seeds, and return the exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.tools.node_simulator", description=__doc__
    )
    add = parser.add_argument
    add("--seed", type=int, default=1, help="the first seed")
    add("--count", type=int, default=1, help="the number of seeds")
    add("--seconds", type=float, default=math.inf, help="stop after this much CPU time")
    add("--bug", choices=BUGS, metavar="NAME", help="plant this bug from the catalogue")
    add("--alone", action="store_true", help="run one state machine and its store, with no cluster")
    add("--limits", action="store_true", help="stop as soon as every limit has been reached")
    arguments = parser.parse_args()
    bug = arguments.bug
    if bug is not None:
        plant(bug, BUGS[bug].patches)
    clock = install()
    from tests.tools.node_simulator.apart import run_apart  # noqa: PLC0415 - once time is replaced
    from tests.tools.node_simulator.limits import never_reached  # noqa: PLC0415

    spent, reached, runs = 0.0, Counter[str](), 0
    missed = never_reached(reached, alone=arguments.alone)
    for seed in range(arguments.seed, arguments.seed + arguments.count):
        told = run_apart(seed, clock, alone=arguments.alone)
        spent, reached, runs = spent + told.seconds, reached + told.reached, runs + 1
        sys.stdout.write(f"seed {seed}: {told.text.rstrip()} in {told.seconds:.2f} s of CPU\n")
        sys.stdout.flush()
        if told.verdict is not Verdict.SURVIVED:
            planted = f" --bug {bug}" if bug is not None else ""
            planted += " --alone" if arguments.alone else ""
            sys.stdout.write(
                f"to reproduce: python -m tests.tools.node_simulator --seed {seed}{planted}\n"
            )
            return 1
        missed = never_reached(reached, alone=arguments.alone)
        if spent >= arguments.seconds or (arguments.limits and not missed):
            break
    if arguments.limits or runs >= LONG_RUN:
        for name in sorted({*reached, *missed}):
            sys.stdout.write(f"{reached[name]:>12,} times reached: {name}\n")
        if missed:
            sys.stdout.write(f"never reached: {', '.join(missed)}\n")
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
