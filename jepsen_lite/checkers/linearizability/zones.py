"""Decide in O(n log n) time whether the calls on one key are linearizable, if no value repeats.

If each value is written once, every read names the write that it saw, and no search is needed
(Gibbons and Korach 1997). A *block* is a write followed by the reads of its value. A cas that
replaces that value continues the block, followed by the reads of the new value, and so on. In a
linearization, the calls of a block are next to each other and in that order. So only the order of
the blocks remains to be found.

A block's *zone* is the time between its first return and its last invocation. Block A must come
before block B if A's first return is before B's last invocation. Suppose that B need not also come
before A. Then A's last invocation is before B's first return, so the middle of A's zone is before
the middle of B's. Sorting the blocks by the middle of their zones therefore gives a valid order,
unless two blocks must each come before the other. Those two blocks then prove the violation.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from math import inf
from operator import add

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.search import Found
from jepsen_lite.history.models import INITIAL, Action, Cas, Mismatch, Read, Write
from jepsen_lite.support.values import Value


@dataclass(frozen=True, slots=True)
class Conflict:
    """The indexes of the calls in one or two blocks that have no linearization.

    The blocks contain the write of each value that they read, so they are a closed subset (see
    `window`).
    """

    part: list[int]


class _NeedsSearchError(Exception):
    """The calls cannot be divided into blocks."""


def check_zones(calls: Sequence[Call]) -> Found | Conflict | None:
    """Check *calls*, which are in order of invocation. Return None if they need the search."""
    try:
        blocks = _blocks(calls)
    except _NeedsSearchError:
        return None
    # The first block holds the initial value, which was written before anything else.
    first_returns: list[float] = []
    last_invocations: list[float] = []
    first_return = -inf
    for block in blocks:
        last_invocation = -inf
        for at in block:
            call = calls[at]
            if call.invoked > last_invocation:  # noqa: PLR1730  # this is faster than max
                last_invocation = call.invoked
            if call.returned is not None:
                if call.returned < last_invocation:
                    return Conflict(block)
                if call.returned < first_return:  # noqa: PLR1730
                    first_return = call.returned
        first_returns.append(first_return)
        last_invocations.append(last_invocation)
        first_return = inf
    middles = list(map(add, first_returns, last_invocations))
    order: list[int] = []
    latest = 0
    for number in sorted(range(len(blocks)), key=middles.__getitem__):
        if number and first_returns[number] < last_invocations[latest]:
            return Conflict(blocks[latest] + blocks[number])
        if last_invocations[number] > last_invocations[latest]:
            latest = number
        order += blocks[number]
    return Found(tuple(order), 0)


def _blocks(calls: Sequence[Call]) -> list[list[int]]:
    """Return the indexes of the calls in each block, starting with that of the initial value."""
    groups, replaced = _groups(calls)
    # An indefinite write is assumed not to have happened, unless another call depends on it.
    indefinite = [call.action for call in calls if call.returned is None]
    unseen = {value for value in map(_written, indefinite) if len(groups[value]) == 1}
    successor: dict[Value, Value] = {}
    pending = [new for new in replaced if new not in unseen]
    while pending:
        new = pending.pop()
        old = replaced[new]
        if old not in groups or successor.setdefault(old, new) != new:
            raise _NeedsSearchError  # The old value was never written, or was replaced twice.
        if old in unseen:
            unseen.remove(old)
            if old in replaced:
                pending.append(old)
    for first in successor.keys() - replaced.keys():
        value = first
        while value in successor:
            value = successor.pop(value)
            groups[first] += groups[value]
    if successor:
        raise _NeedsSearchError  # Some values replaced each other in a cycle.
    for value in unseen | replaced.keys():
        del groups[value]
    return list(groups.values())


def _written(action: Action) -> Value:
    assert isinstance(action, Write | Cas), "no other indefinite call belongs to a block"
    return action.value if isinstance(action, Write) else action.new


def _groups(calls: Sequence[Call]) -> tuple[dict[Value, list[int]], dict[Value, Value]]:
    """Return each value's write and its reads, and the value that it replaced if a cas wrote it."""
    groups: dict[Value, list[int]] = {INITIAL: []}
    replaced: dict[Value, Value] = {}
    reads: list[int] = []
    seen: list[Value] = []
    for at, call in enumerate(calls):
        action = call.action
        if type(action) is Read and call.returned is not None:
            reads.append(at)
            seen.append(action.value)
        elif type(action) is Write and action.value not in groups:
            groups[action.value] = [at]
        elif type(action) is Cas and action.old != action.new and action.new not in groups:
            groups[action.new] = [at]
            replaced[action.new] = action.old
        elif call.returned is None:
            raise _NeedsSearchError
        elif type(action) is Mismatch and action.observed and action.observed.value != action.old:
            reads.append(at)
            seen.append(action.observed.value)
        else:
            raise _NeedsSearchError
    for at, value in zip(reads, seen, strict=True):
        if value not in groups:
            raise _NeedsSearchError
        groups[value].append(at)
    return groups, replaced
