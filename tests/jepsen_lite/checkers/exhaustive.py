"""Check that the search agrees with brute force.

    python -m tests.jepsen_lite.checkers.exhaustive [--length 4] [--random 100000] [--seed 1]

The two are compared on 100,000 random histories, and on every history of up to four calls over two
values, where any call may be indefinite. The program prints what it compared, and exits with 1 if
they ever disagree.
"""

import argparse
import sys
import time
from random import Random

from tests.jepsen_lite.checkers.agreement import Tally, compare
from tests.jepsen_lite.checkers.small_histories import every_history, random_history


def main() -> int:
    """Run the comparison, print the counts, and return the exit code."""
    parser = argparse.ArgumentParser(description="Compare the search with brute force.")
    parser.add_argument("--length", type=int, default=4, help="calls in the longest history")
    parser.add_argument("--random", type=int, default=100_000, help="number of random histories")
    parser.add_argument("--seed", type=int, default=1, help="seed of the random histories")
    arguments = parser.parse_args()
    began = time.process_time()
    tallies = []
    for length in range(1, arguments.length + 1):
        tallies.append(compare(every_history(length)))
        _print(f"every history of {length} calls: {tallies[-1]}")
    rng = Random(arguments.seed)
    tallies.append(compare(random_history(rng) for _ in range(arguments.random)))
    _print(f"random histories of seed {arguments.seed}: {tallies[-1]}")
    for tally in tallies:
        for example in tally.examples:
            _print(f"disagreement: {example}")
    total = Tally(
        sum(tally.histories for tally in tallies),
        sum(tally.impossible for tally in tallies),
        sum(tally.disagreements for tally in tallies),
    )
    _print(f"in all: {total}, {time.process_time() - began:.0f} s of CPU")
    return 1 if total.disagreements else 0


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
