"""Run the Python clients under simulated faults, one seed after another.

Exits with 1 if a check fails.
"""

# ruff: noqa: PLC0415, T201  # time is replaced before the product is imported; it prints a report

import argparse
import math
import os
import pickle
import sys
import time
from collections import Counter
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from jepsen_lite.targets.huffleraft.planted_bugs.patching import install as plant
from jepsen_lite.targets.huffleraft.simulation import system
from tests.tools.client_simulator import blocking_sockets
from tests.tools.known_bugs.catalogue import BUGS

_COMMAND = "python -m tests.tools.client_simulator"


def main():
    arguments = _parser().parse_args()
    run = _prepare(arguments)
    given = _given(arguments, "workload", "faults", "duration", "bug", "check")
    options = [f"--{name} {value}" for name, value in given.items()]
    counts, simulated, failed = Counter(), 0.0, False
    for seed in range(arguments.seed, arguments.seed + arguments.count):
        with TemporaryDirectory() as temporary:
            result = _in_fork(run, seed, folder=(arguments.logs or Path(temporary)) / str(seed))
        counts += result.counts
        simulated += result.seconds
        print(f"seed {seed}: {result.description}: {'FAILED' if result.failures else 'ok'}")
        if result.failures:
            failed = True
            for line in result.faults:
                print(line)
            for check, message in result.failures.items():
                print(f"{check}: {message}")
            print(f"repeat it: {_COMMAND} --seed {seed}", *options)
        is_found = arguments.check in result.failures if arguments.check else failed
        if (is_found and not arguments.keep_going) or _cpu_seconds() >= arguments.seconds:
            break
    for name, count in sorted(counts.items()):
        print(f"{count:>10,}  {name}")
    print(f"{simulated / 3600:.3f} simulated hours in {_cpu_seconds():.0f} s of CPU")
    return int(failed)


def _parser():
    parser = argparse.ArgumentParser(prog=_COMMAND, description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=1, help="the first seed")
    add("--count", type=int, default=1, help="the number of seeds")
    add("--seconds", type=float, default=math.inf, help="stop after this much CPU time")
    add("--workload", choices=("requests", "watches", "streams", "locks"), help="the only workload")
    add(
        "--faults",
        choices=("none", "follower", "one_node", "any"),
        help="the kind of faults to inject",
    )
    add("--duration", type=float, metavar="SECONDS", help="how long faults last; 20 by default")
    add("--bug", choices=BUGS, metavar="NAME", help="plant this bug from the catalogue")
    add("--check", metavar="NAME", help="stop as soon as this check fails, and for no other")
    add("--keep-going", action="store_true", help="do not stop at the first seed that fails")
    add("--logs", type=Path, metavar="FOLDER", help="keep the nodes' logs there")
    return parser


def _prepare(arguments):
    """Switch this process to simulated time, and return a function that runs one seed."""
    bug = BUGS.get(arguments.bug)
    if bug is not None:
        plant(arguments.bug, bug.patches)
    clock = system.install()
    system.reseed(0)  # some modules draw numbers when they are imported
    time.sleep = blocking_sockets.sleep
    from jepsen_lite.targets.huffleraft.simulation.loop import StandardError
    from jepsen_lite.targets.huffleraft.simulation.node import parse_serve_options
    from tests.tools.client_simulator.run import run

    parse_serve_options(("serve", "--data-dir=none"))  # import this once, and not in each fork
    sys.stderr = StandardError()
    options = _given(arguments, "workload", "faults", "duration")
    return partial(run, clock=clock, stop_at=arguments.check, **options)


def _given(arguments, *names):
    options = {name: getattr(arguments, name) for name in names}
    return {name: value for name, value in options.items() if value is not None}


def _in_fork(function, *arguments, **options):
    """Call *function* in a fork, so that earlier runs cannot affect it."""
    sys.stdout.flush()
    reading, writing = os.pipe()
    if (child := os.fork()) == 0:
        with os.fdopen(writing, "wb") as pipe:
            pickle.dump(function(*arguments, **options), pipe)
        os._exit(0)  # killed nodes and clients must not clean up
    os.close(writing)
    with os.fdopen(reading, "rb") as pipe:
        result = pickle.load(pipe)
    os.waitpid(child, 0)
    return result


def _cpu_seconds():
    return sum(os.times()[:4])  # user and system time, of this process and of its forks


if __name__ == "__main__":
    sys.exit(main())
