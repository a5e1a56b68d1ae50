"""Selects the keys that a `Get` step returns, without keeping the whole range in memory."""

from __future__ import annotations

from itertools import accumulate
from operator import attrgetter

from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.key_rows import KeyState
from huffleraft.node.kv.limits import READ_BYTES_MAX
from huffleraft.node.kv.transactions import Get


class Selection:
    """Collects the keys that a `Get` step returns. Keys may be added in any order."""

    def __init__(self, step: Get) -> None:
        self._step = step
        self._keys: list[KeyValue] = []
        self._new_bytes = 0
        self.count = 0
        """How many keys have been added."""

    def add(self, key: str, state: KeyState) -> None:
        """Add a candidate key. It may be dropped later because of the step's limit."""
        found = KeyValue.of(key, state, value=self._step.values)
        self._keys.append(found)
        self.count += 1
        self._new_bytes += answer_bytes(found)
        if self._new_bytes > READ_BYTES_MAX:
            self._trim()

    def keys(self) -> tuple[KeyValue, ...]:
        """Return the selected keys in order.

        If their total size exceeds READ_BYTES_MAX, the result may be incomplete. That does no harm,
        because the transaction is then refused.
        """
        self._trim()
        return tuple(self._keys)

    def _trim(self) -> None:
        """Sort the keys, and drop those that cannot be part of the result.

        At most `step.limit` keys are kept. If a key pushes the total size over READ_BYTES_MAX, all
        later keys are dropped. That key itself is kept, so that the result is still too large and
        the transaction is refused.
        """
        step, keys = self._step, self._keys
        keys.sort(key=attrgetter("key"))
        keys.sort(key=attrgetter(step.order), reverse=step.descending)  # Ties stay in key order.
        fitting = sum(size <= READ_BYTES_MAX for size in accumulate(map(answer_bytes, keys)))
        del keys[min(fitting + 1, step.limit or len(keys)) :]
        self._new_bytes = 0


def answer_bytes(found: KeyValue) -> int:
    """Return the number of bytes that *found* counts toward READ_BYTES_MAX."""
    return len(found.key) + len(found.value or b"")
