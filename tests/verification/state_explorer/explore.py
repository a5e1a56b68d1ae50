"""Searches the states breadth first, so that a counterexample is as short as possible."""

from __future__ import annotations

import gc
import time
from array import array
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from tests.verification.state_explorer.moves import Move
from tests.verification.state_explorer.progress import ProgressCheck
from tests.verification.state_explorer.symmetry import Alike
from tests.verification.state_explorer.world import State, World


@dataclass(slots=True)
class Report:
    """The progress and the result of a search.

    - ``distinct`` and ``generated`` count states, and ``depth`` is that of the deepest expanded
      one.
    - ``broken`` names the violated property, ``seen`` describes the violation, and ``moves`` leads
      to it.
    - ``exhausted`` is whether every state has been explored.
    """

    distinct: int = 1
    generated: int = 1
    depth: int = 0
    seconds: float = 0.0
    waiting: int = 1
    steps: int = 0
    broken: str | None = None
    seen: str = ""
    moves: tuple[Move, ...] = ()
    exhausted: bool = False


def explore(
    world: World,
    *,
    most: int | None = None,
    check_progress: bool = False,
    on_progress: Callable[[Report], None] = lambda _: None,
) -> Report:
    """Explore the states of *world* until an invariant is violated or no state is left.

    If *most* is given, stop after that many states. After Ctrl-C, return a report on the states
    explored so far. With *check_progress*, each healthy quorum must be able to commit from each
    state.
    """
    report, began = Report(), time.process_time()
    alike = Alike(world)
    check = ProgressCheck(world).check if check_progress else lambda _: None
    found: dict[State, int] = {alike(world.initial): 0}
    states, parents = list(found), array("q", [-1])
    place, level = 0, 1
    with _without_garbage_collection():
        try:
            while place < len(states) and (most is None or len(states) < most):
                if place == level:
                    report.depth, level = report.depth + 1, len(states)
                for _, after in world.successors(states[place]):
                    report.generated += 1
                    one = alike(after)
                    if one not in found:
                        found[one] = len(states)
                        states.append(one)
                        parents.append(place)
                check(states[place])
                place += 1
                if not place & 1023:
                    _note(report, len(states), place, time.process_time() - began)
                    on_progress(report)
            report.exhausted = place == len(states)
        except AssertionError as broken:
            report.broken = getattr(broken, "name", "Assertion")
            report.seen = str(broken)
            report.moves = tuple(_moves(world, alike, _way(states, parents, place), check))
        except KeyboardInterrupt:
            report.seen = "interrupted"
    _note(report, len(states), place, time.process_time() - began)
    report.steps = world.physics.taken
    return report


def _note(report: Report, distinct: int, place: int, seconds: float) -> None:
    report.distinct, report.waiting, report.seconds = distinct, distinct - place, seconds


def _way(states: list[State], parents: array[int], place: int) -> list[State]:
    way: list[State] = []
    while place >= 0:
        way.append(states[place])
        place = parents[place]
    return way[::-1]


def _moves(
    world: World, alike: Alike, way: list[State], check: Callable[[State], None]
) -> Iterator[Move]:
    """Yield the transitions that follow the path *way*, and then the one that violates a check.

    The states in *way* are symmetry-reduced, but the transitions use the real node names.
    """
    here = world.initial
    for there in way[1:]:
        move, here = next(
            (move, after) for move, after in world.successors(here) if alike(after) == there
        )
        yield move
    try:
        for _, after in world.successors(here):
            alike(after)
        check(here)
    except AssertionError:
        assert world.trying is not None, "something was tried, and broke"
        yield world.trying


@contextmanager
def _without_garbage_collection() -> Iterator[None]:
    """Disable the garbage collector, which would double the search time and free nothing."""
    gc.freeze()
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
        gc.unfreeze()
