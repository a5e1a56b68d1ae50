"""Models that the core explores itself, as TLC does."""

from __future__ import annotations

from functools import cache
from pathlib import Path

from huffleraft.spec.report import Counts
from huffleraft.spec.specification import Specification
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
