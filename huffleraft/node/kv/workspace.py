"""A transaction's view of the state: the existing rows plus the changes it has made so far.

Individual keys are fetched before the transaction runs. A range may not fit in memory, so it is
read page by page. Code that reads a range is a generator: it yields a `Range`, and its caller sends
back the first page of that range. Page boundaries differ from node to node, so no result may depend
on them.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator, Mapping
from typing import TypeAlias, TypeVar

from huffleraft.core.types import LogIndex
from huffleraft.node.kv.coverage import Coverage
from huffleraft.node.kv.key_rows import KeyState, decode_row, encode_row, lease_keys_prefix
from huffleraft.node.kv.limits import RANGE_KEY_BYTES_MAX, RANGE_KEYS_MAX
from huffleraft.node.kv.refusals import CannotRun
from huffleraft.node.machine.ranges import Range, RangePage
from huffleraft.node.ports import Row

T = TypeVar("T")

Reading: TypeAlias = Generator[Range, RangePage, T]
"""A generator that yields the key ranges that it needs to read, and finally returns a T.

For each range, the caller sends back the first page of rows, as they were before the transaction.
"""


class Workspace:
    """The working state of the transaction at log index *index*.

    *rows* must include every individual key that the transaction names. *level* is the cluster
    version.
    """

    def __init__(self, rows: Mapping[str, Row | None], index: LogIndex, level: int) -> None:
        self._rows = rows
        self.coverage = Coverage(level)
        self.index = index
        self.changed: dict[str, Row | None] = {}
        """The rows changed so far, in the order in which watches report them.

        A deleted row maps to None.
        """

    def state(self, key: str, *, before: bool = False) -> KeyState | None:
        """Return the state of *key*, or None if it does not exist.

        If *before* is true, ignore the changes that this transaction has made.
        """
        is_changed = key in self.changed and not before
        row = self.changed[key] if is_changed else self._rows.get(key)
        return None if row is None else decode_row(row)

    def fetch(self, key: str) -> Reading[KeyState | None]:
        """Read and return the current state of *key*, or None if it does not exist.

        Use this for a key that the transaction does not name, and whose row was therefore not
        fetched in advance.
        """
        if key in self.changed:
            return self.state(key)
        rest: Range | None = Range.of_key(key)
        while rest is not None:
            page, rest = yield rest
            if page:
                return decode_row(page[0][1])
        return None

    def visit(
        self, keys: Range, each: Callable[[str, KeyState], None], *, before: bool = False
    ) -> Reading[None]:
        """Call the function *each* for every existing key in the range *keys*, in any order.

        Raise CannotRun as soon as the range is known to exceed RANGE_KEYS_MAX or
        RANGE_KEY_BYTES_MAX, or the transaction to exceed its `coverage`.
        """
        changed = {} if before else self.changed
        count = name_bytes = 0
        rows = list(_present(changed, keys))
        rest: Range | None = keys
        while True:
            count += len(rows)
            name_bytes += sum(len(key) for key, _ in rows)
            if count > RANGE_KEYS_MAX or name_bytes > RANGE_KEY_BYTES_MAX:
                raise CannotRun("too-much")
            for key, row in rows:
                state = decode_row(row)
                self.coverage.add(keys=1, value_bytes=len(state.value), kept_bytes=len(key))
                each(key, state)
            if rest is None:
                return
            page, rest = yield rest
            rows = [(key, row) for key, row in page if key not in changed]

    def first_keys(self, keys: Range, count: int) -> Reading[list[str]]:
        """Return the first *count* keys of a range, in order. The range may be of any size."""
        found: list[str] = []
        rest: Range | None = keys
        while rest is not None and len(found) < count:
            page, rest = yield rest
            found += [key for key, _ in page if key not in self.changed]
        found += [key for key, _ in _present(self.changed, keys)]
        return sorted(found)[:count]

    def put(self, key: str, value: bytes, lease: int) -> KeyState:
        """Set *key* to *value*, attach it to *lease* (0 for none), and return its new state."""
        before = self.state(key)
        version, created = (0, self.index) if before is None else (before.version, before.created)
        state = KeyState(value, version + 1, self.index, created, lease)
        self.changed[key] = encode_row(state)
        self._move(key, 0 if before is None else before.lease, lease)
        return state

    def delete(self, key: str, lease: int) -> None:
        """Delete *key*, which must exist. *lease* is the key's current lease, or 0 for none."""
        self.changed[key] = None
        self._move(key, lease, 0)

    def _move(self, key: str, old_lease: int, new_lease: int) -> None:
        """Record in the internal rows that *key* has moved from *old_lease* to *new_lease*."""
        if old_lease != new_lease:
            if old_lease:
                self.changed[lease_keys_prefix(old_lease) + key] = None
            if new_lease:
                self.changed[lease_keys_prefix(new_lease) + key] = Row(b"", 1, self.index)


def _present(rows: Mapping[str, Row | None], keys: Range) -> Iterator[tuple[str, Row]]:
    return ((key, row) for key, row in rows.items() if row is not None and keys.holds(key))
