"""Perform the runs of a stage, and collect their outcomes."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator
from itertools import count
from typing import Final, NamedTuple

from huffleraft.lab.advice import find_waste
from huffleraft.lab.interface import ServerClass
from huffleraft.lab.programs.program import Program
from huffleraft.lab.reached import Situation, find_gaps, reached_in
from huffleraft.lab.repeats import changed_class_attributes, find_difference, is_worth_repeating
from huffleraft.lab.report import explain
from huffleraft.lab.rules import Hung, Stage
from huffleraft.lab.search import Search
from huffleraft.lab.shrink import FailureKind, kind_of, shrink

STEPS: Final = {
    Stage.ELECTIONS: 68_000,
    Stage.REPLICATION: 80_000,
    Stage.COMMITMENT: 155_000,
    Stage.CRASHES: 78_000,
    Stage.SNAPSHOTS: 132_000,
    Stage.CLIENTS: 70_000,
    Stage.MEMBERSHIP: 130_000,
}
"""How many steps each stage takes by default. It counts steps, so that every machine agrees."""

FAILED_RUN_STEPS: Final = 300
HUNG_RUN_STEPS: Final = 30_000
"""The least that such runs count for, so that a search soon ends if every run fails at once."""


class Outcome(NamedTuple):
    """How many *steps* a run took, its *advice* by topic, and the *explanation* of its failure."""

    steps: int
    advice: dict[str, str]
    explanation: str | None = None
    failure: FailureKind | None = None
    reached: tuple[Situation, ...] = ()


def check_stage(
    server: ServerClass,
    stage: int,
    seeds: Iterable[int] | None = None,
    *,
    advise: Callable[[str], object] | None = None,
    fail_on_gaps: bool = False,
) -> str | None:
    """Test the class *server* in the lab *stage*, from 1 to 7. Explain its failure, or return None.

    *seeds* are the runs to try instead of the usual ones. *advise* is called once for each kind of
    waste that the runs show, and once if the usual runs pass only in part. With *fail_on_gaps*,
    any runs that pass only in part count as a failure.
    """
    stage = Stage(stage)
    if stage is Stage.MEMBERSHIP and (reason := why_no_membership(server)):
        raise ValueError(f"stage 7 cannot run, because {reason}")
    outcomes = (check_run(server, stage, one) for one in (count() if seeds is None else seeds))
    outcome = total(usual_runs(outcomes, stage) if seeds is None else outcomes)
    if not outcome.steps and not outcome.failure:
        raise ValueError("seeds is empty, so nothing was tested; omit it for the usual runs")
    if advise:
        for sentence in outcome.advice.values():
            advise(sentence)
    if not outcome.failure and (gaps := find_gaps(stage, outcome.reached)):
        in_part = "\n".join([f"Stage {stage.value} passed in part.", *map(str, gaps)])
        if fail_on_gaps:
            return in_part
        if advise and seeds is None:
            advise(in_part)
    return outcome.explanation


def has_clients(server: ServerClass) -> bool:
    """Return whether *server* serves clients. A class without `on_read` ends at stage 5."""
    return isinstance(server, Program) or hasattr(server, "on_read")


def why_no_membership(server: ServerClass) -> str:
    """Return what *server* lacks to opt in to stage 7, or "" if it has opted in."""
    if getattr(server, "membership", False) is True:
        return ""
    if isinstance(server, Program):
        return "lab.toml does not set membership = true"
    return "the class Server does not set membership = True"


def check_run(
    server: ServerClass, stage: Stage, seed: int, explained: Container[FailureKind] = ()
) -> Outcome:
    """Perform one run. Shrink and explain its failure, unless that kind is already *explained*."""
    search = Search(server, stage)
    changed_class_attributes(server)  # The first call notes their original values.
    with search.guarded():
        result = again = search.try_seed(seed)
        steps, difference = search.steps, None
        is_known = result.broken and kind_of(result.broken) in explained
        if not is_known and is_worth_repeating(server, result):
            search.is_isolated = True
            again = search.try_seed(seed)
            difference = find_difference(result, again)
        if not (broken := result.broken or again.broken):
            advice = find_waste(result.world, result.calm)
            advice |= {"repeats": difference} if difference else {}
            return Outcome(steps, advice, reached=reached_in(result.world))
        steps = max(steps, HUNG_RUN_STEPS if isinstance(broken, Hung) else FAILED_RUN_STEPS)
        if (kind := kind_of(broken)) in explained:
            return Outcome(steps, {}, failure=kind)
        notes = [
            f"All servers share {name}, which is set in the class. Set it in __init__."
            for name in changed_class_attributes(server)
        ]
        notes += filter(None, [difference])
        search.is_isolated = not result.broken
        result = result if result.broken else again
        shortest = shrink(search, result)
    if shortest is None:
        notes.append(
            "The same events had another result in a replay, so the run is not shrunk. The diagram "
            "shows the run that failed, and the command below may need several tries."
        )
        if isinstance(result.broken, Hung):
            notes.append("An overloaded machine can look like a hang, so try again.")
    return Outcome(steps, {}, explain(server, shortest or result, notes), kind)


def usual_runs(outcomes: Iterable[Outcome], stage: Stage) -> Iterator[Outcome]:
    """Yield *outcomes* until they add up to the usual number of steps of *stage*."""
    steps = 0
    for outcome in outcomes:
        yield outcome
        if (steps := steps + outcome.steps) >= STEPS[stage]:
            return


def total(outcomes: Iterable[Outcome]) -> Outcome:
    """Return the first of *outcomes* that is a failure, or else their sum."""
    steps = 0
    advice: dict[str, str] = {}
    reached: list[Situation] = []
    for outcome in outcomes:
        if outcome.failure:
            return outcome
        steps += outcome.steps
        reached += outcome.reached
        for topic, sentence in outcome.advice.items():
            advice.setdefault(topic, sentence)
    return Outcome(steps, advice, reached=tuple(reached))
