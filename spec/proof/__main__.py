"""Check the proof that the abstract protocol is safe, and that the proof is not vacuous."""

from __future__ import annotations

import argparse
import difflib
import importlib.util
import signal
import sys
from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING

from huffleraft.system.installing import install_command
from spec.proof.axioms import AXIOMS
from spec.proof.counterexamples import COUNTEREXAMPLES
from spec.proof.logic import HiddenBranchError
from spec.proof.protocol import ACTIONS
from spec.proof.runs import false_axioms, run_with_every_action, unrefuted
from spec.proof.theorems import THEOREMS

if TYPE_CHECKING:
    from spec.proof.prover import Step


def main(argv: list[str] | None = None) -> int:
    """Return 0 if all checks pass, 1 if one fails, and 2 if they cannot be run."""
    parser = argparse.ArgumentParser(prog="python -m spec.proof", description=__doc__)
    parser.add_argument("--seed", type=int, default=0, help="the solver's random seed (default: 0)")
    parser.add_argument("--rules", action="store_true", help="list the rules, and exit")
    parser.add_argument("--without", metavar="RULE", help="show that the proof needs this rule")
    options = parser.parse_args(argv)
    if not 0 <= options.seed < 2**32:
        parser.error(f"--seed must be from 0 to {2**32 - 1}")
    if options.rules:
        for rule, example in COUNTEREXAMPLES.items():
            print(f"{rule} (needed for {example.theorem.__name__})")
        return 0
    if options.without is not None and options.without not in COUNTEREXAMPLES:
        close = difflib.get_close_matches(options.without, COUNTEREXAMPLES, 1)
        hint = f"did you mean '{close[0]}'?" if close else "--rules lists them"
        parser.error(f"there is no rule '{options.without}'; {hint}")
    if importlib.util.find_spec("z3") is None:
        print(
            f"The proof needs the Z3 solver. Install it with: {install_command('z3-solver')}",
            file=sys.stderr,
        )
        return 2

    from spec.proof import prover

    try:
        steps = list(prover.steps(options.without))
    except HiddenBranchError as error:
        print(error, file=sys.stderr)
        return 1
    problems = _prove(steps, options.seed, prover.LIMIT)
    if not problems and options.without is not None:
        problems = ["The proof is unsound: the solver does not need a rule that a run needs"]
    problems = problems or _check_runs(prover.rules())
    if not problems:
        print("Proved for any number of servers, terms and entries:")
        print(*(f"  {theorem.__name__}" for theorem in THEOREMS), sep="\n")
    if options.without is not None:
        example = COUNTEREXAMPLES[options.without]
        print(
            f"Without this rule, the run {example.script.__name__} "
            f"in spec/proof/counterexamples.py violates {example.theorem.__name__}."
        )
    for problem in problems:
        print(problem, file=sys.stderr)
    return 1 if problems else 0


def _prove(steps: Iterable[Step], seed: int, limit: int) -> list[str]:
    """Check each step, and return a message for each one that fails."""
    problems, work = [], []
    for number, step in enumerate(steps, 1):
        _show_progress(f"step {number}")
        if (used := step.check(seed)) is None:
            problems.append(f"Not proved: {step.name}")
        else:
            work.append(used)
    _show_progress("")
    print(
        f"The solver proved {len(work)} of {len(work) + len(problems)} steps. "
        f"The hardest of them used {max(work, default=0) / limit:.0%} of its limit."
    )
    return problems


def _show_progress(text: str) -> None:
    if sys.stderr.isatty():
        print(f"\r\x1b[K{text}", end="", file=sys.stderr, flush=True)


def _check_runs(rules: Collection[str]) -> list[str]:
    """Check that the proof is not vacuous, and return a message for each check that fails."""
    run = run_with_every_action()
    problems = [f"An axiom is false: {axiom.__name__}" for axiom in false_axioms()]
    problems += (
        f"No run has the action {one.__name__}" for one in ACTIONS if one not in run.actions
    )
    problems += (f"A legal run violates {theorem.__name__}" for theorem in run.violated())
    problems += (f"No counterexample for '{rule}'" for rule in rules if rule not in COUNTEREXAMPLES)
    problems += (
        f"No counterexample violates {theorem.__name__}, so it may follow from the axioms alone"
        for theorem in unrefuted(THEOREMS, COUNTEREXAMPLES.values())
    )
    for rule, example in COUNTEREXAMPLES.items():
        if problem := example.problem():
            problems.append(f"Without '{rule}', {problem}")
    if not problems:
        print(
            f"The {len(AXIOMS)} axioms have a model, and one run takes all {len(ACTIONS)} actions."
        )
        print(f"Without any one of the {len(rules)} rules, a run violates a theorem.")
        print("Each theorem is false in one of those runs, so none follows from the axioms alone.")
    return problems


if __name__ == "__main__":
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # exit quietly when piped into `head`
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
