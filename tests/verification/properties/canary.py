"""Plant one bug in the core, and run a Hypothesis state machine until an invariant fails.

The search tries one seed after another, and prints the script of the run that caught the bug. The
exit code is 0 if the bug was caught, and 1 if it was not.
"""

from __future__ import annotations

import argparse
import math
import sys
import time
from pkgutil import resolve_name

from hypothesis import HealthCheck, Phase, seed, settings
from hypothesis.stateful import run_state_machine_as_test

from huffleraft.playground.import_hook import patch_imports
from tests.bugs.known_bugs.catalogue import BUGS

MACHINES = {
    "plain": "any_schedule:AnySchedule",
    "batches": "any_schedule:AnyScheduleOfBatches",
    "snapshots": "any_snapshots:AnySnapshots",
    "members": "any_membership:AnyMembership",
    "transfers": "any_transfers:AnyTransfers",
    "reads": "any_reads:AnyReads",
    "bad-luck": "any_bad_luck:AnyBadLuck",
}
"""The state machines in this package. One is imported only after the bug has been planted."""
EXAMPLES_PER_SEED = 100


def main() -> int:
    """Plant the bug, run the Hypothesis state machine, and print the result."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bug", choices=[*BUGS, "none"], metavar="BUG", help="a name, or none")
    parser.add_argument(
        "--cluster-checks-only", action="store_true", help="skip the invariants of single steps"
    )
    parser.add_argument(
        "--machine",
        choices=MACHINES,
        default="plain",
    )
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--examples", type=int, default=6000)
    parser.add_argument("--retell", action="store_true", help="replay the counterexample too")
    arguments = parser.parse_args()
    if arguments.bug != "none":
        patch_imports(BUGS[arguments.bug].patches)
    began = time.process_time()
    caught = _run(arguments)
    spent = time.process_time() - began
    print(f"{arguments.bug}: {caught or 'not caught'} ({spent:.1f} s of CPU)")
    return 0 if bool(caught) == (arguments.bug != "none") else 1


def _run(arguments: argparse.Namespace) -> str | None:
    """Return the name of the invariant that the patched core violated, or None."""
    # Imported only now: the bug has to be planted before the core is.
    from huffleraft.core.invariants import InvariantViolation
    from tests.verification.diagram.counterexample import save, script_in

    base = resolve_name(f"tests.verification.properties.{MACHINES[arguments.machine]}")
    looks_at = {"check_steps": not arguments.cluster_checks_only, "monitored": False}
    machine = type("Machine", (base,), looks_at)
    profile = settings(
        max_examples=min(arguments.examples, EXAMPLES_PER_SEED),
        stateful_step_count=40,
        deadline=None,
        database=None,
        phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    seeds = math.ceil(arguments.examples / EXAMPLES_PER_SEED)
    try:
        for number in range(arguments.seed, arguments.seed + seeds):
            run_state_machine_as_test(seed(number)(machine), settings=profile)
    except InvariantViolation as violation:
        print(f"seed {number}")
        script = script_in("\n".join(violation.__notes__))
        print(script, save(script, None if arguments.bug == "none" else arguments.bug), sep="\n")
        is_repeated = not arguments.retell or _replay(script) == violation.name
        return violation.name if is_repeated else None
    return None


def _replay(script: str) -> str | None:
    """Return the name of the invariant that *script* violates, or None."""
    from huffleraft.core.invariants import InvariantViolation
    from huffleraft.scripts import Scenario, play

    try:
        play(script, Scenario())
    except InvariantViolation as violation:
        return violation.name
    return None


if __name__ == "__main__":
    sys.exit(main())
