"""Run a transaction: evaluate its conditions, then run the steps of the chosen branch in order.

Like `transitions`, this module uses no disk, clock or random numbers.
"""

from __future__ import annotations

import operator
from collections.abc import Callable
from typing import Any, Final

import msgspec

from huffleraft.core.types import Term
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.key_rows import KeyState
from huffleraft.node.kv.lease_steps import LeaseSteps
from huffleraft.node.kv.limits import READ_BYTES_MAX
from huffleraft.node.kv.refusals import CannotRun
from huffleraft.node.kv.selection import Selection, answer_bytes
from huffleraft.node.kv.transactions import (
    Acquire,
    Add,
    Compare,
    Delete,
    Done,
    End,
    Get,
    Grant,
    Put,
    Step,
    Transaction,
    iter_parts,
)
from huffleraft.node.kv.workspace import Reading, Workspace
from huffleraft.node.machine.limits import INTEGER_MAX

_MISSING: Final = KeyState(b"0", 0, 0, 0)
"""The placeholder state of a missing key. Its version, indexes, lease and value are all 0."""

_DIGITS_MAX: Final = 19

_OPERATORS: Final[dict[str, Callable[[Any, Any], bool]]] = {
    "=": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    ">": operator.gt,
    "<=": operator.le,
    ">=": operator.ge,
}


def reads_ranges(transaction: Transaction) -> bool:
    """Return whether running the transaction may require reading a range of keys."""
    return any(
        isinstance(part, End) or (isinstance(part, Compare | Get | Delete) and part.key is None)
        for part in iter_parts(transaction)
        if not isinstance(part, Put)  # the most common step is ruled out first, for speed
    )


class Branches:
    """Runs one transaction in the workspace *work*. *term* is the Raft term of its log entry."""

    def __init__(self, work: Workspace, leases: LeaseSteps, term: Term) -> None:
        self._work = work
        self._leases = leases
        self._term = term
        self._answer_bytes = 0

    def run(self, transaction: Transaction) -> Reading[tuple[bool, tuple[Done, ...]]]:
        """Run the transaction. Return whether its conditions held, and the result of each step.

        Raise CannotRun if the transaction must be refused.
        """
        holds = True
        for condition in transaction.when:
            holds = holds and (yield from self._holds(condition))
        done = []
        for step in transaction.then if holds else transaction.otherwise:
            # A comprehension cannot contain a yield.
            done.append((yield from self._do(step)))  # noqa: PERF401
        return holds, tuple(done)

    def _visit(
        self, part: Compare | Get | Delete, each: Callable[[str, KeyState], None]
    ) -> Reading[None]:
        """Call *each* for every existing key in the key range of *part*.

        *part* is a condition or a step, and its range may be a single key. A condition sees the
        keys as they were before the transaction. A step sees the changes made by earlier steps.
        """
        before = isinstance(part, Compare)
        if (keys := part.keys) is not None:
            yield from self._work.visit(keys, each, before=before)
        elif part.key is not None and (state := self._work.state(part.key, before=before)):
            each(part.key, state)

    def _holds(self, condition: Compare) -> Reading[bool]:
        verdicts: dict[str, bool | None] = {}

        def evaluate(key: str, state: KeyState) -> None:
            verdicts[key] = _compare(state, condition)

        yield from self._visit(condition, evaluate)
        if not verdicts:
            return condition.of != "value" and bool(_compare(_MISSING, condition))
        if None in verdicts.values():
            raise CannotRun("not-a-number", min(key for key in verdicts if verdicts[key] is None))
        return all(verdicts.values())

    def _answer(self, *keys: KeyValue) -> tuple[KeyValue, ...]:
        """Count *keys* toward the size of the transaction's result, and return them unchanged.

        Raise CannotRun if the result is now larger than READ_BYTES_MAX.
        """
        self._answer_bytes += sum(map(answer_bytes, keys))
        if self._answer_bytes > READ_BYTES_MAX:
            raise CannotRun("too-much")
        return keys

    def _do(self, step: Step) -> Reading[Done]:
        match step:
            case Put():
                return self._put(step)
            case Get():
                selection = Selection(step)
                yield from self._visit(step, selection.add)
                return Done(selection.count, self._answer(*selection.keys()))
            case Delete():
                return (yield from self._delete(step))
            case Add():
                return self._add(step)
            case Grant(lease=lease, ttl=ttl):
                return Done(lease=self._leases.grant(lease, ttl))
            case End(term=term):
                if term not in (None, self._term):
                    return Done()
                return (yield from self._leases.end(step))
            case Acquire():
                return self._acquire(step)
            case Transaction():
                succeeded, steps = yield from self.run(step)
                return Done(succeeded=succeeded, steps=steps)

    def _delete(self, step: Delete) -> Reading[Done]:
        leases: dict[str, int] = {}
        previous = Selection(Get())

        def collect(key: str, state: KeyState) -> None:
            leases[key] = state.lease
            if step.previous:
                previous.add(key, state)

        yield from self._visit(step, collect)
        for key in sorted(leases):
            self._work.delete(key, leases[key])
        return Done(len(leases), self._answer(*previous.keys()))

    def _put(self, step: Put) -> Done:
        if step.lease:
            self._leases.require(step.lease)
        before = self._work.state(step.key)
        if before is None and (step.value is None or step.lease is None):
            raise CannotRun("key-missing", step.key)
        self._leases.require_writable(step.key, before)
        old = before or _MISSING
        if step.value is None:
            self._work.coverage.add(kept_bytes=len(old.value))
        lease = old.lease if step.lease is None else step.lease
        if step.ttl is not None:
            lease = self._leases.grant(0, step.ttl)
        state = self._work.put(step.key, old.value if step.value is None else step.value, lease)
        if step.ttl is not None:
            return Done(1, self._answer(KeyValue.of(step.key, state, value=False)), lease=lease)
        if step.previous and before is not None:
            return Done(1, self._answer(KeyValue.of(step.key, before)))
        return Done(1)

    def _add(self, step: Add) -> Done:
        before = self._work.state(step.key) or _MISSING
        self._leases.require_writable(step.key, before)
        number = _parse_number(before.value)
        if number is None or abs(number + step.amount) > INTEGER_MAX:
            raise CannotRun("not-a-number", step.key)
        state = self._work.put(step.key, b"%d" % (number + step.amount), before.lease)
        return Done(1, self._answer(KeyValue.of(step.key, state)))

    def _acquire(self, step: Acquire) -> Done:
        done, state = self._leases.acquire(step), self._work.state(step.key)
        if not done.succeeded or state is None:
            return done
        held = KeyValue.of(step.key, state, value=False)
        return msgspec.structs.replace(done, keys=self._answer(held))


def _compare(state: KeyState, condition: Compare) -> bool | None:
    """Return whether a key in *state* meets the condition.

    Return None if the condition compares numbers and the key's value is not a decimal number.
    """
    found: Any
    if condition.of == "number":
        found = _parse_number(state.value)
    else:
        found = state.changed if condition.of == "index" else getattr(state, condition.of)
    return None if found is None else _OPERATORS[condition.is_](found, condition.to)


def _parse_number(value: bytes) -> int | None:
    digits = value.removeprefix(b"-")
    return int(value) if len(digits) <= _DIGITS_MAX and digits.isdigit() else None
