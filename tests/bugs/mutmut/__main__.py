"""Run mutation testing on one part of the project (`make mutation`).

mutmut generates the changes (mutants) and runs the tests, in a copy of the project. This program
chooses a random sample of the mutants and reports the results. The exit code is 0 if enough mutants
were killed.
"""

from __future__ import annotations

import argparse
import random
import secrets
import sys
import time

from tests.bugs.mutmut.page import PAGE, Survivor, section, with_section
from tests.bugs.mutmut.parts import PARTS
from tests.bugs.mutmut.survivors import REASONS, changed_line
from tests.bugs.mutmut.workspace import MUTMUT, ROOT, Workspace

KILLED = {"killed", "timeout", "segfault"}
"""A mutant that loops forever or crashes Python counts as killed."""


def main() -> int:
    """Choose a random sample of mutants, test them, and print the results."""
    parser = argparse.ArgumentParser(prog="python -m tests.bugs.mutmut", description=__doc__)
    parser.add_argument("--part", choices=PARTS, default="core", help="the code to mutate")
    parser.add_argument("--seed", type=int, help="the seed of the sample; random by default")
    parser.add_argument("--count", type=int, default=300, help="the size of the sample")
    parser.add_argument("--all", action="store_true", help="run every mutant")
    parser.add_argument("--jobs", type=int, default=2, help="the number of parallel processes")
    parser.add_argument(
        "--least", type=float, default=90, metavar="PERCENT", help="the required share of kills"
    )
    parser.add_argument("--write", action="store_true", help="update mutation.md")
    arguments = parser.parse_args()
    seed = secrets.randbits(32) if arguments.seed is None else arguments.seed
    part, reasons = PARTS[arguments.part], REASONS[arguments.part]

    begin = time.monotonic()
    workspace = Workspace(ROOT / "runs" / "mutation" / arguments.part, part)
    names = workspace.generate()
    is_sample = not arguments.all and arguments.count < len(names)
    drawn = random.Random(seed).sample(names, arguments.count) if is_sample else names
    print(f"{len(drawn)} of {len(names)} mutants; --seed {seed} repeats this sample", flush=True)
    survivors = []
    for name in surviving(workspace, drawn, arguments.jobs):
        change = changed_line(workspace.diff(name))
        survivors.append(Survivor(name, *change, reasons.get(change, "**not explained yet**")))
    text = section(part, drawn, survivors, seed if is_sample else None, len(names))
    print(text)
    print(f"To see a survivor, run in {workspace.folder}:")
    for one in survivors:
        print(f"{MUTMUT} show {one.name}")
    print(f"{time.monotonic() - begin:.0f} s")
    if arguments.write:
        PAGE.write_text(with_section(PAGE.read_text("utf-8"), part, text), "utf-8")
    return 0 if 100 * (len(drawn) - len(survivors)) >= arguments.least * len(drawn) else 1


def surviving(workspace: Workspace, drawn: list[str], jobs: int) -> list[str]:
    """Test the mutants named in *drawn*, and return those that no test caught."""
    workspace.test(drawn, jobs)
    outcomes = workspace.outcomes()
    # On a busy machine, a mutant may time out although it does not loop forever.
    if late := [name for name in drawn if outcomes[name] == "timeout"]:
        workspace.test(late, 1)
        outcomes = workspace.outcomes()
    return sorted(name for name in drawn if outcomes[name] not in KILLED)


if __name__ == "__main__":
    sys.exit(main())
