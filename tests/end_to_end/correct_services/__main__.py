"""Test correct services with jepsen-lite, both with and without --fail-on-gaps.

The exit code is 1 if a verdict is worse than the recorded releases require.
"""
# ruff: noqa: T201  # it prints a table

import argparse
import shlex
import sys
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.end_to_end.correct_services.catalogue import SERVICES
from tests.end_to_end.correct_services.checkout import Checkout
from tests.end_to_end.correct_services.verdicts import (
    MODES,
    Verdict,
    read_records,
    required_verdict,
    write_records,
)

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = "python -m tests.end_to_end.correct_services"

STAGGER_SECONDS = 0.75
"""The time between the starts of two runs. A run needs a core while it starts, and then waits."""


def parse(arguments):
    """Return the options, with the selected `services` and the checkout's `release`."""
    parser = argparse.ArgumentParser(prog=PROGRAM, description=__doc__)
    parser.add_argument("names", nargs="*", metavar="SERVICE", help="run only these services")
    parser.add_argument("--checkout", type=Path, default=ROOT, help="test this checkout's code")
    parser.add_argument("--record", action="store_true", help="save the verdicts for its version")
    parser.add_argument("--seed", type=int, default=1, help="the seed of every run (default: 1)")
    parser.add_argument(
        "--runs", type=Path, default=Path("runs/correct-services"), help="the output folder"
    )
    options = parser.parse_args(arguments)
    known = sorted(service.name for service in SERVICES)
    for name in options.names:
        if name not in known:
            parser.error(f"{name} is not a service; choose from {', '.join(known)}")
    options.services = [one for one in SERVICES if one.name in (options.names or known)]
    options.checkout = Checkout(options.checkout.resolve())
    try:
        options.release = options.checkout.release()
    except ValueError as error:
        parser.error(str(error))
    return options


def run_side_by_side(options):
    """Start every run, and yield each service and mode with its `Run`, in order."""
    cases = [(service, mode) for service in options.services for mode in MODES]
    with ThreadPoolExecutor(len(cases)) as pool:
        futures = {}
        for case in cases:
            futures[case] = pool.submit(options.checkout.run, *case, options.seed, options.runs)
            time.sleep(STAGGER_SECONDS)
        for (service, mode), future in futures.items():
            yield service, mode, future.result()


def repeat_command(service, options):
    root = options.checkout.root
    elsewhere = "" if root == ROOT else f" --checkout {shlex.quote(str(root))}"
    return f"{PROGRAM} {service.name} --seed {options.seed}{elsewhere}"


def main(arguments=None):
    options = parse(arguments)
    print(f"Testing jepsen-lite {options.release} in {options.checkout.root}.", flush=True)
    records, measured, failures = read_records(), {}, []
    for service, mode, run in run_side_by_side(options):
        measured.setdefault((service.name, options.release), {})[mode] = run.verdict
        print(f"{service.name:14} {mode:13} {run.verdict!s:13} {run.seconds:3.0f} s", flush=True)
        if run.verdict < (required := required_verdict(records, service, mode)):
            failures.append(
                f"\nFAILED: {service.name} ({mode}) got '{run.verdict}' instead of '{required}'.\n"
                f"{textwrap.indent(run.summary.strip(), '    | ')}\n"
                f"To repeat: {repeat_command(service, options)}"
            )
    print("\n".join(failures) or "Every verdict is as good as required.")
    if options.record:
        complete = {key: row for key, row in measured.items() if Verdict.ERROR not in row.values()}
        write_records(records | complete)
        print(f"Recorded {len(complete)} of {len(measured)} services for {options.release}.")
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
