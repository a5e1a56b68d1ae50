"""Find the calls that probably cause a stall, since no single step of it breaks a rule.

Some stalls have no such call, and are reported without a line.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple, TypeAlias

from huffleraft.lab.host import Effect
from huffleraft.lab.interface import (
    AppendEntries,
    AppendEntriesResponse,
    InstallSnapshot,
    RequestVote,
    RequestVoteResponse,
)
from huffleraft.lab.rules import Rule
from huffleraft.lab.watchdog import Place
from huffleraft.lab.world import Step, World

HABIT: Final = 10
"""A server keeps doing something if it does it this many times."""

Call: TypeAlias = tuple[int, Effect]
"""A server, and a call of its host."""


class Clue(NamedTuple):
    """What a server keeps doing, and the lines that do it."""

    sentence: str
    places: tuple[Place, ...]


def find_clue(rule: Rule, world: World, first_step: int) -> Clue | None:
    """Return the most telling habit in the calm that began at *first_step*, and broke *rule*."""
    steps, known = world.steps[first_step:], world.referee.known
    refusals = [one for one in _sends(steps, RequestVoteResponse) if _is_refusal(one[1])]
    rejections = [one for one in _sends(steps, AppendEntriesResponse) if _is_refusal(one[1])]
    rejecting = {node for node, _ in rejections[-HABIT:]} if len(rejections) >= HABIT else set()
    requests = list(_sends(steps, AppendEntries, InstallSnapshot))
    habits: dict[Rule, dict[str, Iterable[Call]]] = {
        Rule.ELECTION_ENDS: {
            "asks for votes again without starting a new term": _repeated(
                _sends(steps, RequestVote)
            ),
            "restarts its election timer when it refuses a vote": restarts_after_refusals(steps),
            "always sets its election timer to the same time": _repeated(_candidate_timers(steps)),
            "keeps refusing its vote": [one for one in refusals if known[one[0]].refusal],
        },
        Rule.OLD_LEADER: {"keeps sending requests in its old term": requests},
        Rule.LEADER_STAYS: {"keeps starting elections": _sends(steps, RequestVote)},
        Rule.LOGS_CONVERGE: {
            "keeps sending a request that was rejected before": _repeated(
                one for one in requests if one[1].arguments[0] in rejecting
            ),
            "keeps sending the same request": _repeated(requests),
        },
    }
    for habit, found in habits.get(rule, {}).items():
        if len(calls := list(found)) >= HABIT:
            node, effect = calls[-1]
            return Clue(f"n{node} {habit}.", effect.places)
    return None


def restarts_after_refusals(steps: Sequence[Step]) -> Iterator[Call]:
    """Yield the calls that restart a running election timer in a step that refuses a vote."""
    names = {step.action.timer for step in steps if step.action.timer and _campaigns(step)}
    has_led: set[int] = set()  # A leader that steps down has to start its timer.
    for step in steps:
        node = step.action.node
        if any(isinstance(one.message, AppendEntries | InstallSnapshot) for one in step.packets):
            has_led.add(node)
        got = step.action.packet
        if not got or not isinstance(got.message, RequestVote) or node in has_led:
            continue
        if any(_is_refusal(effect) for _, effect in _sends([step], RequestVoteResponse)):
            for effect in step.effects:
                if effect.method == "set_timer" and effect.arguments[0] in names:
                    yield node, effect


def _campaigns(step: Step) -> bool:
    return any(isinstance(one.message, RequestVote) for one in step.packets)


def _candidate_timers(steps: Sequence[Step]) -> Iterator[Call]:
    """Yield the calls that set a timer whose every expiry starts an election."""
    others = {step.action.timer for step in steps if not _campaigns(step)}
    for step in filter(_campaigns, steps):
        for effect in step.effects:
            if effect.method == "set_timer" and effect.arguments[0] not in others:
                yield step.action.node, effect


def _sends(steps: Sequence[Step], *kinds: type) -> Iterator[Call]:
    for step in steps:
        for effect in step.effects:
            if effect.method == "send" and isinstance(effect.arguments[1], kinds):
                yield step.action.node, effect


def _is_refusal(send: Effect) -> bool:
    response = send.arguments[1]
    is_vote = isinstance(response, RequestVoteResponse)
    return not (response.vote_granted if is_vote else response.success)


def _repeated(calls: Iterable[Call]) -> Iterator[Call]:
    """Yield those of *calls* that the same server has made many times before."""
    counts: Counter[tuple[int, str]] = Counter()
    for node, effect in calls:
        counts[key := (node, repr(effect.arguments))] += 1
        if counts[key] > HABIT:
            yield node, effect
