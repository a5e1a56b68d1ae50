"""Check that every response is consistent with the order of changes that the watches reported.

The checker assigns a log index to each operation:

- An acknowledged transaction gets the index that its response reports.
- Any other write gets the index at which a watch saw its value. Written values are unique.
- A read gets the earliest index at which it could have returned its result.

The checker then verifies two conditions, which together make the log order a linearization:

- The effect at an operation's index matches both its request and its response.
- If operation A completed before operation B was invoked, A is ordered before B.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import cast

import msgspec

from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.transactions import Compare, Done, Get, Put, Transaction, iter_parts
from jepsen_lite.history import MISMATCH, EventType, Operation
from jepsen_lite.support.values import Value
from jepsen_lite.targets.huffleraft.shared_keys.changes import Changes, identify
from jepsen_lite.targets.huffleraft.shared_keys.model import Model


class TxnResponse(msgspec.Struct, frozen=True):
    """The response to a transaction."""

    succeeded: bool
    steps: tuple[Done, ...]
    index: int


class Order:
    """Assigns a log index to each of *operations*.

    `faults` holds a message for each operation that conflicts with the reported *changes*.
    """

    def __init__(self, operations: Sequence[Operation], changes: Changes) -> None:
        self.faults: list[str] = []
        self.unreported: list[str] = []
        """Descriptions of acknowledged changes that no watch reported."""
        self.places: dict[int, int] = {}
        """Maps each operation's invocation line in the history to the log index of its effect."""
        self.refused = 0
        """The number of transactions whose conditions did not hold."""
        self._changes = changes
        self._asked = {
            one.invoked_at: as_transaction(one)
            for one in operations
            if one.f not in {"renew", "watch"}
        }
        self._operations = [one for one in operations if one.invoked_at in self._asked]
        self._place_transactions()
        self._place_other_changes()
        self._check_real_time()

    def _place_transactions(self) -> None:
        for one in self._operations:
            if one.f == "transaction" and is_ok(one):
                response = decode_response(one)
                self.refused += not response.succeeded
                self._place(one, response.index, response)

    def _place_other_changes(self) -> None:
        """Match each remaining change to the operation that made it, and report lost writes."""
        writers = {
            (part.key, part.value): one
            for one in self._operations
            for part in iter_parts(self._asked[one.invoked_at])
            if isinstance(part, Put)
        }
        placed = set(self.places.values())
        for index, keys in self._changes.by_index.items():
            if index in placed:
                continue
            found = [writers.get((state.key, state.value)) for state in keys.values()]
            writer = next((one for one in found if one is not None), None)
            if writer is not None:
                self._place(writer, index)
            elif not all(self._ended(index, state) for state in keys.values()):
                self.faults.append(
                    f"no request explains the change to {' and '.join(keys)} at {index}"
                )
        for one in self._operations:
            is_lost = one.invoked_at not in self.places and one.f in {"write", "cas"} and is_ok(one)
            if is_lost and self._response_index(one) <= self._changes.reach:
                self.faults.append(f"{identify(one)} had its {one.f} acknowledged, but it was lost")

    def _ended(self, index: int, state: KeyValue) -> bool:
        """Return whether the change deletes a key that was attached to a lease.

        Such a change needs no client request, because the lease may have expired.
        """
        return state.value is None and self._changes.before(state.key, index).lease != 0

    def _response_index(self, operation: Operation) -> int:
        index = operation.completion.extra.get("index") if operation.completion else None
        return index if isinstance(index, int) else 0

    def _place(self, operation: Operation, index: int, response: TxnResponse | None = None) -> None:
        """Record that *operation* took effect at *index*, and compare its effect with the model."""
        if (earlier := self.places.setdefault(operation.invoked_at, index)) != index:
            self.faults.append(f"{identify(operation)} took effect twice, at {earlier} and {index}")
            return
        if operation.completion and operation.completion.type is EventType.FAIL:
            self.faults.append(f"{identify(operation)} failed but took effect at index {index}")
            return
        if index > self._changes.reach:
            return
        before, keys = self._changes.before, self._changes.by_index.get(index, {})
        new_lease = max((state.lease for state in keys.values()), default=0)
        model = Model(index, lambda key: before(key, index), self._changes.keys, new_lease)
        succeeded, steps = model.run(self._asked[operation.invoked_at])
        if response is not None and response.succeeded != succeeded:
            did = "did" if succeeded else "did not"
            self.faults.append(
                f"the conditions of {identify(operation)} {did} hold at index {index}, but the "
                "response reported the opposite"
            )
        elif response is not None and keys.items() < model.changed.items():
            unreported = " and ".join(sorted(model.changed.keys() - keys.keys()))
            self.unreported.append(
                f"{identify(operation)} changed {unreported} at index {index}, "
                "but no watch reported it"
            )
        elif model.changed != keys:
            self.faults.append(
                f"{identify(operation)} changed {_describe(keys)} at index {index}; "
                f"expected {_describe(model.changed)}"
            )
        elif response is not None and response.steps != steps:
            self.faults.append(
                f"{identify(operation)} got {response.steps} at index {index}; expected {steps}"
            )

    def _check_real_time(self) -> None:
        """Check that an operation that completed before another was invoked is ordered first."""
        latest, least = 0, dict[int, int]()
        for line, one, is_end in sorted(_events(self._operations), key=lambda event: event[0]):
            if not is_end:
                least[line] = latest
                if one.invoked_at in self.places and self.places[one.invoked_at] <= latest:
                    self.faults.append(
                        f"{identify(one)} took effect at index {self.places[one.invoked_at]}, "
                        f"but was invoked after a client had seen index {latest}"
                    )
            elif (place := self.places.get(one.invoked_at)) is not None:
                latest = max(latest, place)
            elif (seen := _seen(one)) is not None:
                latest = max(latest, self._first_place(one, seen, least[one.invoked_at]))

    def _first_place(self, read: Operation, seen: KeyValue, least: int) -> int:
        """Return the first log index at which *read* could have observed the value in *seen*.

        Indexes below *least* are not considered.
        """
        if self._changes.before(seen.key, least + 1).value == seen.value:
            return least
        for index, state in self._changes.of(seen.key, least + 1):
            if state.value == seen.value:
                return index
        if self._response_index(read) <= self._changes.reach:
            self.faults.append(
                f"{identify(read)} read {seen.value!r} from {seen.key}, but the key did not hold "
                f"that value at index {least} or later"
            )
        return least


def is_ok(operation: Operation) -> bool:
    """Return whether *operation* completed with `ok`."""
    return operation.completion is not None and operation.completion.type is EventType.OK


def decode_response(operation: Operation) -> TxnResponse:
    """Decode the response to an acknowledged transaction."""
    assert operation.completion is not None, "an acknowledged operation must have a completion"
    return msgspec.convert(operation.completion.extra["told"], TxnResponse)


def as_transaction(operation: Operation) -> Transaction:
    """Return the request of *operation*, converting a read, write or cas into a transaction."""
    key, value = str(operation.key), operation.invoke.value
    match operation.f:
        case "transaction":
            return msgspec.convert(value, Transaction)
        case "write":
            return Transaction(then=(Put(key, _bytes(value)),))
        case "cas":
            old, new = cast("tuple[Value, Value]", value)
            was = Compare(key, of="created") if old is None else Compare(key, to=_bytes(old))
            return Transaction((was,), (Put(key, _bytes(new)),))
        case _:
            return Transaction(then=(Get(key),))


def _bytes(value: object) -> bytes:
    return str(value).encode()


def _seen(operation: Operation) -> KeyValue | None:
    """Return the key and value that a read or a mismatched cas observed, or else None."""
    end = operation.completion
    if end is None or operation.f == "transaction":
        return None
    if operation.f == "read" and end.type is EventType.OK:
        seen = end.value
    elif end.error == MISMATCH and end.observed is not None:
        seen = end.observed.value
    else:
        return None
    return KeyValue(str(operation.key), None if seen is None else _bytes(seen))


def _events(operations: Sequence[Operation]) -> Iterator[tuple[int, Operation, bool]]:
    """Yield (line, operation, is_completion) for each invocation and each definite completion."""
    for one in operations:
        yield one.invoked_at, one, False
        if one.definite and one.completed_at is not None:
            yield one.completed_at, one, True


def _describe(keys: dict[str, KeyValue]) -> str:
    return (
        ", ".join(f"{key} to {state.value!r}" for key, state in sorted(keys.items())) or "nothing"
    )
