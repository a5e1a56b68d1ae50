"""Models that the core explores itself, as TLC does.

    python -m tests.verification.spec.count_states

It prints for each how many states both find, and how much CPU each of them takes.
"""

from __future__ import annotations

import sys
import time
from functools import cache
from pathlib import Path

from huffleraft.spec.report import Counts
from huffleraft.spec.specification import Specification
from huffleraft.spec.tlc import Checker
from tests.verification.spec.exploration import FIRST, Model, World, entry, explored, image

SPECIFICATION = Specification(Path(__file__).parents[3] / "spec")
TLC_MODELS = SPECIFICATION.models()
COUNTS = SPECIFICATION.counts()

# The core would take too long to explore some models, so it explores them with one election fewer.
TLC_MODELS["small-replication"] = TLC_MODELS["replication"].with_constants({"MaxTerm": 2})
TLC_MODELS["small-figure8"] = TLC_MODELS["figure8"].with_constants({"MaxTerm": 4})
COUNTS["small-figure8"] = Counts(6646, 34650, 22)
COUNTS["small-replication"] = Counts(6683, 36586, 22)

MODELS = {
    "election": Model(actions=frozenset({"Restart"}), most_term=3),
    "small-replication": Model(
        actions=frozenset({"AppendEntries"}),
        most_term=2,
        most_log=3,
        most_messages=2,
        prompt=True,
        repeats=False,
    ),
    "small-figure8": Model(
        actions=frozenset({"AppendEntries"}),
        most_term=4,
        most_messages=2,
        prompt=True,
        repeats=False,
        scene=(
            image(2, "s1", [FIRST, entry(2)]),
            image(3, "s2", [FIRST, entry(3)]),
            image(3, "s2", [FIRST]),
        ),
    ),
    "duplicates": Model(
        actions=frozenset({"AppendEntries", "CheckQuorum", "Restart", "RestartApplied"}),
        most_term=2,
        most_log=2,
        most_writes=1,
    ),
}


@cache
def reached(name: str) -> tuple[set[World], Counts]:
    """All worlds of a model, as far as the code goes."""
    return explored(MODELS[name])


def main() -> int:
    """Count all models twice; exit 1 if the counts differ anywhere."""
    unequal = 0
    print(f"{'model':<18} {'states':>8} {'generated':>10} {'depth':>6} {'TLC':>8} {'core':>8}")
    with Checker() as checker:
        for name in MODELS:
            report = checker.check(TLC_MODELS[name])
            began = time.process_time()
            counts = reached(name)[1]
            seconds = time.process_time() - began
            print(
                f"{name:<18} {counts.distinct:>8,} {counts.generated:>10,} {counts.depth:>6} "
                f"{report.cpu_seconds:>6.1f} s {seconds:>6.1f} s",
                "" if counts == report.counts else f" TLC: {report.counts}",
                flush=True,
            )
            unequal += counts != report.counts
    return int(unequal > 0)


if __name__ == "__main__":
    sys.exit(main())
