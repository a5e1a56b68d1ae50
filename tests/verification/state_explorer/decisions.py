"""Replaces the core's policies with every decision that a policy could make.

A decision is chosen at the moment when the rules read it, so nothing here assumes at which events
they do. A move is repeated until each sequence of choices has been tried.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple, TypeVar, cast

from huffleraft.core import AppendEntriesRequest, Event, LogIndex, NodeId, Progress, Send, Server
from huffleraft.core.decisions import Decisions
from huffleraft.core.invariants import require
from huffleraft.core.rules import apply_rules
from huffleraft.core.state import Transition

T = TypeVar("T")

UNLIMITED = sys.maxsize


class Choice(NamedTuple):
    """One decision. The search counts each *kind*, and a counterexample also shows *detail*."""

    kind: str
    value: Any
    detail: str = ""


class Chooser:
    """Runs the rules of Raft on a planned sequence of choices."""

    def __init__(self) -> None:
        self.follow(())

    def follow(self, plan: Sequence[Choice]) -> None:
        """Make the choices in *plan* next, and after those always the first option."""
        self._plan = plan
        self._made: list[Choice] = []
        self._untried: list[tuple[Choice, ...]] = []

    def step(self, server: Server, event: Event) -> Transition:
        """Do what the core's `step` does, without its policies."""
        decisions = cast("Decisions", AnyDecisions(server, self._choose))
        new, effects = apply_rules(server, event, decisions)
        for effect in effects:
            if isinstance(effect, Send) and isinstance(effect.message, AppendEntriesRequest):
                _check_append(new, effect.message)
        return new, effects

    @property
    def made(self) -> tuple[Choice, ...]:
        """The choices since the last call of `follow`."""
        return tuple(self._made)

    def outcomes(self, move: Callable[[], T]) -> Iterator[T]:
        """Yield the result of *move* for each sequence of choices."""
        plans: list[tuple[Choice, ...]] = [()]
        while plans:
            self.follow(plans.pop())
            result = move()
            plans += self._untried
            yield result

    def _choose(self, options: Sequence[Choice]) -> Any:
        if len(self._made) < len(self._plan):
            choice = self._plan[len(self._made)]
        else:
            choice, *others = options
            self._untried += [(*self._made, other) for other in others]
        self._made.append(choice)
        return choice.value


def _check_append(leader: Server, request: AppendEntriesRequest) -> None:
    """Check that a budget only shortens *request*. A follower silently drops one with a gap."""
    previous = request.prev_log_id.index
    is_from_log = request.entries == leader.log.between(
        previous + 1, previous + len(request.entries)
    )
    require(is_from_log, "AppendFromLog", "{} sends {}", leader.id, request)


class AnyDecisions:
    """Has the attributes of `Decisions`, for one step of *server*."""

    def __init__(self, server: Server, choose: Callable[[Sequence[Choice]], Any]) -> None:
        self._server, self._choose = server, choose

    @cached_property
    def step_down(self) -> bool:
        return self._choose([Choice("stay", False), Choice("step down", True)])

    @cached_property
    def sit_out(self) -> bool:
        return self._choose([Choice("campaign", False), Choice("sit out", True)])

    @cached_property
    def keep_from(self) -> LogIndex | None:
        server, options = self._server, [Choice("keep nothing", None)]
        for index in range(-1, server.log.last_index + 3):
            if index < server.log.first_index:
                kind = "keep from before the log"
            elif index <= server.last_applied:
                kind = "keep from an applied entry"
            else:
                kind = "keep from after the snapshot"
            options.append(Choice(kind, index, f"(index {index})"))
        return self._choose(options)

    def budget(self, server: Server, peer: NodeId, progress: Progress) -> tuple[int, int]:
        return self._choose(budgets(server.log.last_index + 1 - progress.next_index, peer))


def budgets(unsent: int, peer: NodeId) -> list[Choice]:
    """Return a budget of entries and bytes for each batch that *unsent* entries allow.

    Every other budget gives one of the same batches, which `test_decisions` checks.
    """
    to = f"to {peer}"
    options = [Choice("send all", (UNLIMITED, UNLIMITED), to)]
    if unsent > 0:
        options.append(Choice("send nothing", (0, UNLIMITED), to))
    if unsent > 1:
        options.append(Choice("send within 0 bytes", (UNLIMITED, 0), to))
    return options + [
        Choice("send a part", (count, UNLIMITED), f"({count} of {unsent}) {to}")
        for count in range(1, unsent)
    ]
