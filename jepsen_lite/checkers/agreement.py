"""Require the final reads of replicas that must converge to be equal.

An operation with an unknown outcome may take effect or not, so a model allows either result. But
it must not take effect at only some replicas. It may have done so between two reads, so reads that
differ are no finding. They leave the verdict unknown, and a run repeats them.

Each function in `Checker.final_state` yields what the final reads of a valid history returned.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from jepsen_lite.checkers.evidence import (
    identity,
    is_final,
    is_ok,
    last_at_each_node,
    mention,
    named,
    result_of,
)
from jepsen_lite.checkers.final_reads import certain_final_reads
from jepsen_lite.checkers.transactions.transaction import parse_transactions
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Verdict


class Copy(NamedTuple):
    """The *value* that a final *read* returned for one *part* of the state."""

    read: Operation
    part: Hashable
    value: Hashable


def require_agreement(check: Check, copies: Iterable[Copy]) -> Check:
    """Return the passed *check* as unknown if the last *copies* at two nodes differ."""
    by_part: defaultdict[Hashable, dict[int, Copy]] = defaultdict(dict)
    for copy in copies:
        by_part[copy.part][copy.read.invoked_at] = copy
    pairs = []
    for part in by_part.values():
        first, *others = last_at_each_node(copy.read for copy in part.values())
        value = part[first.invoked_at].value
        pairs += [(first, other) for other in others if part[other.invoked_at].value != value]
    if not pairs:
        return check
    reason = (
        f"the replicas ended in different states: {' and '.join(map(mention, pairs[0]))} differ"
    )
    return replace(
        check,
        valid=Verdict.UNKNOWN,
        message=f"{reason[0].upper()}{reason[1:]}.",
        gaps=(Gap(GapCode.DIVERGED, "the final state", reason),),
        missing=check.missing or len(pairs),
    )


def counts(history: History) -> Iterator[Copy]:
    """Yield the final values of a counter."""
    for read in certain_final_reads(history):
        yield Copy(read, read.key, identity(result_of(read)))


def elements(history: History) -> Iterator[Copy]:
    """Yield the final elements of a set. Only marked reads count, as Jepsen has just one."""
    return map(_elements, _marked_reads(history))


def broadcast_elements(history: History) -> Iterator[Copy]:
    """Yield the final elements of one of Maelstrom's sets."""
    return map(_elements, certain_final_reads(history))


def balances(history: History) -> Iterator[Copy]:
    """Yield the final balances of a bank. A read may leave out an empty account."""
    for read in _marked_reads(history):
        result: Any = result_of(read)
        accounts = result.items() if isinstance(result, Mapping) else enumerate(result)
        yield Copy(read, read.key, frozenset((str(name), held) for name, held in accounts if held))


def lists(history: History) -> Iterator[Copy]:
    """Yield the final list of each key."""
    return _read_by_transactions(history, of_lists=True)


def registers(history: History) -> Iterator[Copy]:
    """Yield the final value of each key."""
    return _read_by_transactions(history, of_lists=False)


def _marked_reads(history: History) -> list[Operation]:
    reads = named(history, "read")
    return [one for one in reads if is_final(one) and is_ok(one) and result_of(one) is not None]


def _elements(read: Operation) -> Copy:
    result: Any = result_of(read)
    return Copy(read, read.key, frozenset(map(identity, result or ())))


def _read_by_transactions(history: History, *, of_lists: bool) -> Iterator[Copy]:
    finals = tuple(one for one in history.operations if is_final(one) and is_ok(one))
    transactions = parse_transactions(replace(history, operations=finals), lists=of_lists)
    for read, transaction in zip(finals, transactions, strict=True):
        if not any(step.writes for step in transaction.steps):
            yield from (Copy(read, step.key, step.value) for step in transaction.steps)
