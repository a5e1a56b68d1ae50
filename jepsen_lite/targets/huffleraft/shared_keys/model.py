"""A reference model of transactions, written independently of huffleraft's implementation."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.transactions import (
    Add,
    Compare,
    Delete,
    Done,
    End,
    Get,
    Put,
    Step,
    Transaction,
)


class Model:
    """Executes one transaction as the log entry at *index*.

    The function *before* returns the state that a key had before that entry. *keys* holds every
    key. The model does not predict lease ids, so if the transaction grants a lease, the lease gets
    the id *new_lease*.
    """

    def __init__(
        self, index: int, before: Callable[[str], KeyValue], keys: Iterable[str], new_lease: int
    ) -> None:
        self.changed: dict[str, KeyValue] = {}
        """The new state of each key that the transaction changed."""
        self._index = index
        self._before = before
        self._keys = keys
        self._new_lease = new_lease

    def run(self, asked: Transaction) -> tuple[bool, tuple[Done, ...]]:
        """Execute a transaction. Return whether its conditions held, and each step's result."""
        holds = all(self._holds(one) for one in asked.when)
        return holds, tuple(self._do(step) for step in (asked.then if holds else asked.otherwise))

    def _now(self, key: str | None) -> KeyValue:
        assert key is not None, "the workload does not use key ranges"
        return self.changed.get(key) or self._before(key)

    def _holds(self, asked: Compare) -> bool:
        assert asked.is_ == "=", "the workload only compares for equality"
        return bool(getattr(self._now(asked.key), asked.of) == asked.to)

    def _do(self, step: Step) -> Done:
        match step:
            case Get(key=key):
                found = self._now(key)
                return Done(1, (found,)) if found.version else Done()
            case Delete(key=str(key)):
                return Done(self._remove([key]))
            case End(lease=lease):
                return Done(self._remove([key for key in self._keys if self._has(key, lease)]))
            case Put(key=key, value=bytes(value), lease=int(lease), ttl=ttl):
                if ttl is None:
                    self._put(key, value, lease)
                    return Done(1)
                put = self._put(key, value, self._new_lease)
                return Done(1, (replace(put, value=None),), lease=self._new_lease)
            case Add(key=key, amount=amount):
                held = self._now(key)
                return Done(
                    1, (self._put(key, b"%d" % (int(held.value or 0) + amount), held.lease),)
                )
            case _:
                raise ValueError(f"the model does not support the step {step}")

    def _has(self, key: str, lease: int) -> bool:
        return self._now(key).lease == lease

    def _remove(self, keys: Iterable[str]) -> int:
        there = [key for key in keys if self._now(key).version]
        self.changed |= {key: KeyValue(key, None) for key in there}
        return len(there)

    def _put(self, key: str, value: bytes, lease: int) -> KeyValue:
        held, at = self._now(key), self._index
        put = KeyValue(key, value, held.version + 1, at, held.created or at, lease)
        self.changed[key] = put
        return put
