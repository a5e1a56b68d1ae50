"""Shrink a run that breaks a rule to the steps that matter."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import combinations
from typing import Final, NamedTuple

from huffleraft.lab.calm import PATIENT, Patience
from huffleraft.lab.faults import can_snapshot
from huffleraft.lab.links import Packet
from huffleraft.lab.programs.values import type_of
from huffleraft.lab.rules import Broken, Hung, Rule
from huffleraft.lab.search import Result, Run, Search
from huffleraft.lab.watchdog import Place
from huffleraft.lab.world import Action, World

SHRINK_STEPS: Final = 120_000
HUNG_STEPS: Final = 5_000
"""What one try costs, in steps, if it hangs."""

ISOLATED_STEPS: Final = 1_500
"""What it costs if each start needs a new process."""

DETAILED_TRIES: Final = 5
"""How often a run is replayed for its diagram. With threads, it may fail only now and then."""

PAIRS_MAX: Final = 24
"""In a run of up to this many actions, every pair of them is tried for removal."""


class FailureKind(NamedTuple):
    """What tells failures apart: the *rule*, the class of the *error*, and the line that threw."""

    rule: Rule
    error: type[Broken]
    thrown_at: tuple[Place, ...]


def kind_of(broken: Broken) -> FailureKind:
    """Return the kind of a failure in a world that is not detailed."""
    has_thrown = broken.rule is Rule.RETURNS and not isinstance(broken, Hung)
    return FailureKind(broken.rule, type(broken), broken.places[-1:] if has_thrown else ())


def shrink(search: Search, failure: Result) -> Result | None:
    """Return a shorter run that breaks the same rule, with the details for a diagram.

    Return None if not even the whole run breaks it again.
    """
    assert failure.broken is not None
    rule, error, thrown_at = kind_of(failure.broken)

    def replay(run: Run, patience: Patience, *, detailed: bool = False) -> Result | None:
        world = search.new_world(run, detailed=detailed, hangs=error is Hung)
        search.steps += ISOLATED_STEPS * search.is_isolated
        again = search.perform(run, world, lambda: _replay(world, run.actions), patience)
        search.steps += HUNG_STEPS * isinstance(again.broken, Hung)
        if type(again.broken) is not error or again.broken.rule is not rule:
            return None
        return again if detailed or kind_of(again.broken).thrown_at == thrown_at else None

    def in_detail(run: Run) -> Result | None:
        is_slow = failure.calm or error is Hung
        tries = range(1 if is_slow else DETAILED_TRIES)
        return next(filter(None, (replay(run, PATIENT, detailed=True) for _ in tries)), None)

    def shortest(patience: Patience) -> Result | None:
        limit = search.steps + SHRINK_STEPS

        def remaining(run: Run) -> Run | None:
            again = replay(run, patience) if search.steps < limit else None
            return again.run if again else None

        return in_detail(_minimize(failure.run, remaining))

    # A hasty replay can mistake slow servers for stalled ones. Then a slower one has to do.
    stable = 1 if rule is Rule.LEADER_STAYS else 0.1
    return (
        shortest(Patience(stable, stable + 1))
        or (shortest(Patience(stable, PATIENT.limit)) if failure.calm else None)
        or in_detail(failure.run)
    )


def _minimize(run: Run, remaining: Callable[[Run], Run | None]) -> Run:
    """Remove ever smaller pieces of *run*, until nothing more can go.

    *remaining* returns the run that took place in a replay, or None if the replay did not fail.
    """
    while True:
        before = len(run.actions)
        halves = [before >> shift for shift in range(before.bit_length())]
        for size in sorted({*halves, 3, 2, 1}, reverse=True):
            end = len(run.actions)
            while end > 0:
                start = max(0, end - size)
                run = (
                    remaining(replace(run, actions=run.actions[:start] + run.actions[end:])) or run
                )
                end = min(start, len(run.actions))
        if len(run.actions) == before:
            if (simpler := next(filter(None, map(remaining, _simpler(run))), None)) is None:
                return run
            run = simpler


def _simpler(run: Run) -> Iterator[Run]:
    """Yield the runs that lack something of *run* which is not a single piece."""
    if len(run.calm) > run.size // 2 + 1 and not run.spare:
        for calm in combinations(run.calm, len(run.calm) - 1):
            yield replace(run, calm=calm)
    for node in sorted({one.node for one in run.actions}):
        yield replace(run, actions=tuple(one for one in run.actions if one.node != node))
    # Two servers can often skip a term only together.
    timeouts = [one for one in run.actions if one.kind == "timeout"]
    for some in (timeouts, run.actions):
        for pair in combinations(some, 2) if len(some) <= PAIRS_MAX else ():
            yield replace(run, actions=tuple(one for one in run.actions if one not in pair))


def _replay(world: World, actions: Sequence[Action]) -> None:
    """Take those of *actions* that are still possible, now that earlier ones may be missing."""
    by_origin: dict[tuple[int, tuple[int, int]], Packet] = {}
    by_type: dict[tuple[int, int, str], Packet] = {}
    for action in actions:
        packet, node = action.packet, action.node
        if packet is not None:
            # If its cause is gone, the latest message of the same type may do as well.
            latest = by_type.get((packet.sender, node, type_of(packet.message)))
            if (packet := by_origin.get((node, packet.origin), latest)) is None:
                continue
        if action.kind == "timeout" and action.timer not in world.timers[node]:
            continue
        if action.kind == "snapshot" and not can_snapshot(world, node):
            continue
        for sent in world.take(action._replace(packet=packet)).packets:
            by_origin[sent.to, sent.origin] = by_type[node, sent.to, type_of(sent.message)] = sent
