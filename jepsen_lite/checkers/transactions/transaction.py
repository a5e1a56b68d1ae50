"""Transactions and their steps, parsed from the operations of a history."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from jepsen_lite.history import EventType, History, MalformedHistory, Operation, Process
from jepsen_lite.support.values import show


class Step(NamedTuple):
    """One read or write. The *value* of a read of a list is a tuple."""

    writes: bool
    key: Hashable
    value: Any


@dataclass(frozen=True, slots=True, eq=False)
class Transaction:
    """One transaction. Only an `ok` transaction has reads, because no other returned a result.

    *number* is its position in the order of invocation. *line* is the line of its invocation, and
    *completed_at* is the line of its completion if it is `ok`.
    """

    number: int
    line: int
    completed_at: int | None
    process: Process
    outcome: EventType
    steps: tuple[Step, ...]
    reads_before_writes: tuple[Step, ...]
    """The reads that are the first step on a key which the transaction then writes."""

    def __str__(self) -> str:
        return f"T{self.line}"

    @property
    def ok(self) -> bool:
        """Whether the transaction definitely committed."""
        return self.outcome is EventType.OK

    @property
    def failed(self) -> bool:
        """Whether the transaction definitely had no effect."""
        return self.outcome is EventType.FAIL

    @property
    def has_invocation(self) -> bool:
        """Whether it is known when the transaction began. Some files have only completions."""
        return self.line != self.completed_at

    def reads(self, key: Hashable) -> list[Any]:
        """Return the results of the reads of *key*, in order."""
        return [step.value for step in self.steps if not step.writes and step.key == key]

    def writes(self, key: Hashable) -> list[Any]:
        """Return the values that were written or appended to *key*, in order."""
        return [step.value for step in self.steps if step.writes and step.key == key]

    def updates(self, key: Hashable, version: object) -> bool:
        """Return whether the first step on *key* read *version*, and a later step wrote *key*."""
        return (False, key, version) in self.reads_before_writes

    def overwrites(self, key: Hashable, version: object) -> bool:
        """Return whether any step read *version* from *key*, and a later step wrote *key*."""
        was_read = False
        for step in self.steps:
            if step.key == key:
                if step.writes and was_read:
                    return True
                was_read |= not step.writes and step.value == version
        return False


class Write(NamedTuple):
    """The origin of a value.

    *earlier* is the step of the same transaction that last wrote the same key, if there is one.
    *final* is true if the transaction did not write the key again.
    """

    transaction: Transaction
    earlier: Step | None
    final: bool


def parse_transactions(history: History, *, lists: bool) -> list[Transaction]:
    """Return the transactions of *history*, which work on *lists* or else on registers.

    Raise `MalformedHistory` if the value of an operation is not a list of steps.
    """
    transactions = []
    for number, operation in enumerate(history.operations):
        outcome = operation.completion.type if operation.completion else EventType.INFO
        ok = outcome is EventType.OK
        steps = _steps(operation, ok=ok, lists=lists)
        first = {step.key: step for step in reversed(steps)}
        written = {step.key for step in steps if step.writes}
        transactions.append(
            Transaction(
                number,
                operation.invoked_at,
                operation.completed_at if ok else None,
                operation.process,
                outcome,
                steps,
                tuple(step for key, step in first.items() if key in written and not step.writes),
            )
        )
    return transactions


def index_writes(transactions: Sequence[Transaction]) -> dict[Hashable, dict[Hashable, Write]]:
    """Return the origin of every value, by key and value.

    A value may be used again after a transaction that wrote it has failed, as happens when a
    client retries. Raise `MalformedHistory` if it is used twice in any other way.
    """
    index: dict[Hashable, dict[Hashable, Write]] = {}
    for transaction in sorted(transactions, key=lambda one: not one.failed):
        last = {step.key: step for step in transaction.steps if step.writes}
        earlier: dict[Hashable, Step] = {}
        for step in transaction.steps:
            if not step.writes:
                continue
            origins = index.setdefault(step.key, {})
            other = origins.get(step.value)
            if other is not None and not other.transaction.failed:
                raise MalformedHistory(
                    transaction.line,
                    f"{show(step.value)} was already written to key {show(step.key)} at line "
                    f"{other.transaction.line}, but the values of a key must be unique",
                )
            origins[step.value] = Write(transaction, earlier.get(step.key), last[step.key] is step)
            earlier[step.key] = step
    return index


def _steps(operation: Operation, *, ok: bool, lists: bool) -> tuple[Step, ...]:
    """Return the steps of *operation*. Its reads are left out unless it is *ok*."""
    if not ok:
        invoked = _parse(operation.invoke.value, operation.invoked_at, lists=lists)
        return tuple(step for step in invoked if step.writes)
    assert operation.completion is not None
    assert operation.completed_at is not None
    asked, returned = operation.invoke.value, operation.completion.value
    steps = tuple(_parse(returned, operation.completed_at, lists=lists))
    if asked is not None and _without_results(asked) != _without_results(returned):
        raise MalformedHistory(
            operation.completed_at,
            f"the transaction returned {show(returned)}, but line {operation.invoked_at} invoked "
            f"{show(asked)}; only the results of reads may differ",
        )
    return steps


def _without_results(steps: Any) -> object:
    """Return *steps* without the result of each read, or None if they are not a list of steps."""
    try:
        return [tuple(step[:2] if step[0] == "r" else step) for step in steps]
    except (TypeError, LookupError):
        return None


def _parse(value: object, line: int, *, lists: bool) -> Iterator[Step]:
    """Yield the steps in *value*, which is the value of the event at *line*."""
    write = "append" if lists else "w"
    expected = f'["{write}", key, value] or ["r", key, {"list" if lists else "value"}]'
    if not isinstance(value, list | tuple):
        reason = f"a transaction is a list of steps, each {expected}, but this is {show(value)}"
        raise MalformedHistory(line, reason)
    for step in value:
        match step:
            case ["r", key] | ["r", key, None]:
                yield Step(False, _hashable(key), () if lists else None)
            case ["r", key, result] if not lists or isinstance(result, list | tuple):
                yield Step(False, _hashable(key), _hashable(result))
            case [f, key, written] if f == write and written is not None:
                yield Step(True, _hashable(key), _hashable(written))
            case _:
                raise MalformedHistory(line, f"a step is {expected}, but this is {show(step)}")


def _hashable(value: Any) -> Hashable:
    """Convert the lists and dicts in a JSON value to tuples."""
    if isinstance(value, dict):
        return _hashable(sorted(value.items()))
    if not isinstance(value, list | tuple):
        return value  # type: ignore[no-any-return]
    items = tuple(value)
    try:
        hash(items)  # Much faster than looking at each element, and most lists hold only numbers.
    except TypeError:
        return tuple(map(_hashable, items))
    return items
