"""The keys that a step returns, chosen from a range whose values may not fit into memory."""

from __future__ import annotations

from itertools import accumulate
from operator import attrgetter

from huffleraft.kv.changes import KeyValue
from huffleraft.kv.key_rows import KeyState
from huffleraft.kv.limits import READ_BYTES_MAX
from huffleraft.kv.transactions import Get


class Selection:
    """Collects the keys that *asked* returns.  They may be added in any order."""

    def __init__(self, asked: Get) -> None:
        self._asked = asked
        self._keys: list[KeyValue] = []
        self._new_bytes = 0
        self.count = 0
        """How many keys have been added."""

    def add(self, key: str, state: KeyState) -> None:
        """Consider one more key."""
        found = KeyValue.of(key, state, value=self._asked.values)
        self._keys.append(found)
        self.count += 1
        self._new_bytes += answer_bytes(found)
        if self._new_bytes > READ_BYTES_MAX:
            self._trim()

    def keys(self) -> tuple[KeyValue, ...]:
        """Return the keys in order.  If they exceed READ_BYTES_MAX, some may be missing."""
        self._trim()
        return tuple(self._keys)

    def _trim(self) -> None:
        """Drop the keys beyond the limit, and those after the one that exceeds READ_BYTES_MAX.

        An answer that included any of the latter would include that one too, and be refused.
        """
        asked, keys = self._asked, self._keys
        keys.sort(key=attrgetter("key"))
        keys.sort(key=attrgetter(asked.order), reverse=asked.descending)  # stable, also in reverse
        fitting = sum(size <= READ_BYTES_MAX for size in accumulate(map(answer_bytes, keys)))
        del keys[min(fitting + 1, asked.limit or len(keys)) :]
        self._new_bytes = 0


def answer_bytes(found: KeyValue) -> int:
    """Return how much *found* counts against READ_BYTES_MAX."""
    return len(found.key) + len(found.value or b"")
