"""Damage to queues: a value that is never delivered, and one that is delivered twice."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from typing import ClassVar, Final

from jepsen_lite.checkers.evidence import end_of, identity, is_final, is_ok, last_at_each_node
from jepsen_lite.checkers.sensitivity.planting import (
    BATCH,
    LOST,
    LOST_BATCH,
    REPEATED,
    Damage,
    Planter,
    Site,
    argument,
    around,
    failing,
    result,
    returning,
)
from jepsen_lite.history import Operation
from jepsen_lite.outcome.verdict import Verdict

_SENDERS: Final = frozenset({"enqueue", "acknowledge"})


class Queue(Planter):
    """The excerpt has a few values, and all that decides whether a missing value is excused.

    That is the values that are missing already, the dequeues with an unknown outcome, and the last
    attempt at each node.
    """

    writes = ("enqueue",)
    advice = "too few of the values were dequeued"
    forbidden: ClassVar[tuple[str, ...]] = (LOST, LOST_BATCH, REPEATED)

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self._acknowledged = self.successful("enqueue")
        self._by_value: defaultdict[Hashable, list[Operation]] = defaultdict(list)
        self._deliveries: list[Operation] = []
        delivered = set()
        for one in operations:
            for value in _values(one):
                self._by_value[value].append(one)
                if one.invoke.f not in _SENDERS:
                    delivered.add(value)
                    self._deliveries.append(one)
        takers = [one for one in operations if one.invoke.f in {"dequeue", "drain"}]
        self._context = [
            *(one for one in self._acknowledged if identity(argument(one)) not in delivered),
            *(one for one in takers if not one.definite),
            *last_at_each_node(list(filter(is_final, takers)) or takers),
            *self.successful("receive")[:1],  # This shows the checker that there are two steps.
        ]

    def site(self, write: Operation) -> Site:
        """Deliver values never, or once more in a later dequeue."""
        value = identity(argument(write))
        batch = {
            identity(argument(one))
            for one in around(self._acknowledged, write.invoked_at, 0, BATCH)
        }
        last = self._by_value[value][-1]
        again = around(self._deliveries, last.completed_at or end_of(write), 0, 1)
        kept = batch.union(*(_values(one)[:1] for one in again))
        lines = [one.invoked_at for one in again if last.f != "enqueue"]

        def repeat(one: Operation) -> Operation:
            if one.invoked_at not in lines:
                return one
            extra = argument(write)
            return returning(one, [*result(one), extra] if one.f == "drain" else extra)

        damage = {LOST: _losing({value}), LOST_BATCH: _losing(batch), REPEATED: repeat}
        chosen = (*self._context, *(one for each in kept for one in self._by_value[each]))
        excerpt = (_only(one, kept) for one in chosen)
        return Site(excerpt, {kind: damage[kind] for kind in self.forbidden})


class AtLeastOnce(Queue):
    """A queue that may repeat a value."""

    forbidden = (LOST, LOST_BATCH)
    alarm = Verdict.UNKNOWN  # A run with a missing value never passes, even if it has an excuse.


class AtMostOnce(Queue):
    """A queue that may lose a value."""

    forbidden = (REPEATED,)


def _values(operation: Operation) -> list[Hashable]:
    """Return the identities of the values that *operation* sent or got."""
    if operation.invoke.f in _SENDERS:
        return [identity(argument(operation))]
    taken = result(operation)
    if taken is None or not is_ok(operation):
        return []
    return list(map(identity, taken)) if operation.invoke.f == "drain" else [identity(taken)]


def _only(operation: Operation, kept: set[Hashable]) -> Operation:
    """Return *operation* with no deliveries but those of *kept*."""
    if operation.f == "enqueue" or kept.issuperset(_values(operation)):
        return operation
    if operation.f == "drain":
        return returning(operation, [one for one in result(operation) if identity(one) in kept])
    return failing(operation, "left out")  # An empty result would claim that the queue was empty.


def _losing(lost: set[Hashable]) -> Damage:
    return lambda one: one if one.f == "enqueue" else _only(one, set(_values(one)) - lost)
