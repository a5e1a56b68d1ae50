"""Simulate clusters of cores under random faults, until a check fails (`make simulation`).

A failure is printed with the command that reproduces it. The exit code is 0 if nothing failed, and
1 otherwise. With --bug it is the reverse: 0 means that the bug was caught.
"""

from __future__ import annotations

import argparse
import secrets
import sys

from jepsen_lite.targets.huffleraft.planted_bugs.patching import install
from tests.tools.known_bugs.catalogue import BUGS


def main() -> int:
    """Plant the bug, if there is one, and simulate."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.tools.core_simulator", description=__doc__
    )
    add = parser.add_argument
    add("--seed", type=int, help="the first seed; random by default")
    add("--cpu", type=float, default=30, help="stop after this many CPU seconds")
    add("--runs", type=int, help="stop after this many simulations")
    add(
        "--judge",
        choices=["history", "invariants", "monitor", "both"],
        default="both",
        help="what to check; both, the default, runs all three checks",
    )
    add("--bug", choices=BUGS, metavar="NAME", help="plant this bug from the catalogue")
    add("--steps", action="store_true", help="run one simulation, and print every step")
    arguments = parser.parse_args()
    if arguments.seed is None:
        arguments.seed = secrets.randbits(32)
    if arguments.bug is not None:
        install(arguments.bug, BUGS[arguments.bug].patches)
    # The core must be imported after the bug is planted.
    from tests.tools.core_simulator.output import print_steps, simulate

    if arguments.steps:
        return print_steps(arguments.seed, arguments.judge)
    found = simulate(arguments.seed, arguments.cpu, arguments.judge, arguments.runs, arguments.bug)
    return 0 if found == (arguments.bug is not None) else 1


if __name__ == "__main__":
    sys.exit(main())
