"""The transitions that are kept in `spec/vectors/`, and those that the code does not take."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from huffleraft.spec.refinement_logs import Json
from huffleraft.spec.specification import Specification
from huffleraft.spec.symmetry import renamings
from huffleraft.spec.vectors import file_of, read, vectors_models
from tests.verification.spec.refusals import refusals
from tests.verification.spec.replay_vectors import differences, handler_of, whole_steps

SPECIFICATION = Specification(Path(__file__).parents[3] / "spec")
MODELS = vectors_models(SPECIFICATION)


@cache
def told(name: str) -> tuple[Json, list[Json]]:
    """The first line of a file, and its transitions."""
    return read(file_of(SPECIFICATION, name))


def missed(name: str) -> Iterator[str]:
    """Where the code parts from the transitions of the model *name*.

    Each is taken under one renaming of the servers, the next one for the next of its handler, so
    that every handler meets all of them; where it has few, each is taken under all.  Where a leader
    sends from next is not known to the specification, and changes nothing.
    """
    steps = whole_steps(told(name)[1])
    few = {handler for handler, count in Counter(map(handler_of, steps)).items() if count < 6}
    turns = Counter[str]()
    for one in steps:
        handler = handler_of(one)
        turn = turns[handler]
        turns[handler] += 1
        everywhere = list(renamings(one))
        for renamed in everywhere if handler in few else [everywhere[turn % 6]]:
            for difference in differences(renamed, next_index=turn % 3 + 1):
                yield f"{handler} of {renamed['server']}: {difference}\n{renamed}"


def missed_refusals(name: str) -> Iterator[str]:
    """Where the code does what the specification does not allow to servers of the model *name*."""
    for one in told(name)[1]:
        yield from refusals(one["before"] | {"server": one["server"]})
