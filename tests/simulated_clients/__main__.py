"""Run the shipped clients under simulated faults, one seed after another.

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
from pathlib import Path
from tempfile import TemporaryDirectory

from jepsen_lite.simulation import system

_COMMAND = "python -m tests.simulated_clients"


def main():
    parser = argparse.ArgumentParser(prog=_COMMAND, description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--count", type=int, default=1, help="the number of seeds")
    parser.add_argument("--seconds", type=float, default=math.inf, help="stop after this CPU time")
    parser.add_argument(
        "--workload", choices=("requests", "watches", "streams", "locks"), help="only this"
    )
    parser.add_argument("--keep-going", action="store_true", help="do not stop at a failure")
    parser.add_argument("--logs", type=Path, help="keep the nodes' logs in this folder")
    arguments = parser.parse_args()
    clock = system.install()
    system.reseed(0)  # some modules draw numbers when they are imported
    from tests.simulated_clients import blocking_sockets

    time.sleep = blocking_sockets.sleep
    from jepsen_lite.simulation.loop import StandardError
    from jepsen_lite.simulation.node import options_of
    from tests.simulated_clients.run import run

    options_of(("serve", "--data-dir=none"))  # import this once, and not in each fork
    sys.stderr = StandardError()
    counts, simulated, failed = Counter(), 0.0, False
    for seed in range(arguments.seed, arguments.seed + arguments.count):
        with TemporaryDirectory() as temporary:
            folder = (arguments.logs or Path(temporary)) / str(seed)
            result = _in_fork(run, seed, clock, folder, arguments.workload)
        counts += result.counts
        simulated += result.seconds
        print(f"seed {seed}: {result.description}: {'FAILED' if result.failures else 'ok'}")
        if result.failures:
            failed = True
            print(*result.faults, sep="\n")
            for check, message in result.failures.items():
                print(f"{check}: {message}")
            print(f"repeat it: {_COMMAND} --seed {seed}")
        if (failed and not arguments.keep_going) or _cpu_seconds() >= arguments.seconds:
            break
    for name, count in sorted(counts.items()):
        print(f"{count:>10,}  {name}")
    print(f"{simulated / 3600:.3f} simulated hours in {_cpu_seconds():.0f} s of CPU")
    return int(failed)


def _in_fork(function, *arguments):
    """Call *function* in a fork, so that a seed does the same whatever ran before it."""
    sys.stdout.flush()
    reading, writing = os.pipe()
    if (child := os.fork()) == 0:
        with os.fdopen(writing, "wb") as pipe:
            pickle.dump(function(*arguments), pipe)
        os._exit(0)  # killed nodes and clients must not clean up
    os.close(writing)
    with os.fdopen(reading, "rb") as pipe:
        result = pickle.load(pipe)
    os.waitpid(child, 0)
    return result


def _cpu_seconds():
    return time.process_time() + os.times().children_user + os.times().children_system


if __name__ == "__main__":
    sys.exit(main())
