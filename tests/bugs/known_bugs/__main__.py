"""Plant known bugs one at a time, and measure which layers of tests catch them (`make mutants`).

Each bug runs against each layer in a separate process. Only results that are missing or out of
date are measured, so an interrupted run resumes where it stopped. The results are saved next to
this program, and kill-matrix.md is written from them.

The exit code is 0 if every bug was caught as required and no harmless change was flagged, 1 if not
or if a run gave no result, and 2 if the program was interrupted.
"""

import argparse
import signal
import sys
from pathlib import Path

from tests.bugs.known_bugs.catalogue import MATRIX
from tests.bugs.known_bugs.checks import Breaks
from tests.bugs.known_bugs.first_tier import misses
from tests.bugs.known_bugs.layers import LAYERS
from tests.bugs.known_bugs.results import RESULTS, Results
from tests.bugs.known_bugs.running import run_all
from tests.bugs.known_bugs.table import ABOVE_CORE_ROWS, PAGE, holes, holes_of, page


def main() -> int:
    """Run the selected bugs, print any misses and false alarms, and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.bugs.known_bugs", description=__doc__)
    add = parser.add_argument
    add("--bug", choices=[*MATRIX, "all"], default="all", metavar="ID", help="rerun only this bug")
    add("--layer", choices=[*LAYERS, "all"], default="all", help="run only this layer")
    add("--above", action="store_true", help="run only the bugs outside the core")
    add("--enough", action="store_true", help="skip a bug's other layers once it has been caught")
    add(
        "--tier",
        choices=["1", "all"],
        default="all",
        help="1 is a short check: the worst bugs and all controls, with nothing saved",
    )
    add("--seconds", type=float, default=30.0, help="the CPU time limit for each bug and layer")
    add("--jobs", type=int, default=2, help="the number of bugs to run in parallel")
    add("--results", type=Path, default=RESULTS, help="use this file, and leave the page alone")
    add("--table", action="store_true", help="run nothing; write the page from the saved results")
    arguments = parser.parse_args()
    # Treat SIGTERM like Ctrl-C, so that the child processes are stopped too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        problems = misses(arguments.jobs) if arguments.tier == "1" else _measure(arguments)
    except KeyboardInterrupt:
        sys.stderr.write("interrupted; run the same command again to resume\n")
        return 2
    sys.stdout.writelines(f"{problem}\n" for problem in problems)
    return bool(problems)


def _measure(arguments: argparse.Namespace) -> list[str]:
    """Rerun the selected bugs, rewrite the page of results, and return the problems found."""
    results = Results(arguments.results)
    rows = ABOVE_CORE_ROWS if arguments.above else list(MATRIX)
    rows = [row for row in rows if arguments.bug in {"all", row}]
    layers = [layer for layer in LAYERS if arguments.layer in {"all", layer}]
    pairs = [(row, layer) for row in rows for layer in layers if layer in MATRIX[row].layers]

    def is_enough(row: str) -> bool:
        may_stop = arguments.enough or (row in ABOVE_CORE_ROWS and arguments.bug == "all")
        is_bug = MATRIX[row].breaks is not Breaks.NOTHING
        return may_stop and is_bug and not any(holes_of(row, results))

    problems = []
    if not arguments.table:
        if arguments.bug != "all":
            results.forget(pairs)
        limits = {"limit": arguments.seconds, "jobs": arguments.jobs}
        # The monitor is measured on its own, so it runs even if another layer has caught the bug.
        monitored = [pair for pair in pairs if pair[1] == "monitor"]
        others = [pair for pair in pairs if pair[1] != "monitor"]
        # An outdated catch by the monitor must not make `--enough` skip the other layers.
        results.forget([one for one in monitored if not results.suffices(*one, arguments.seconds)])
        broken = run_all(others, results, **limits, enough=is_enough)
        if broken := broken + run_all(monitored, results, **limits):
            problems.append(f"{broken} runs gave no result")
    results.compact()
    outdated = sum(not results.is_current(*pair) for pair in results.latest)
    sys.stdout.write(f"{outdated} of {len(results.latest)} cells were measured on other code\n")
    if arguments.results == RESULTS:
        PAGE.write_text(page(results), encoding="utf-8")
    return problems + (holes(rows, results) if arguments.layer == "all" else [])


if __name__ == "__main__":
    sys.exit(main())
