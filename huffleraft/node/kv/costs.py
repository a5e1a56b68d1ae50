"""Estimates what a request will cost, so that a server can keep large ones out of the way.

The size of a request says little: a few bytes can name thousands of keys. The estimate therefore
looks at the node's current rows, though only at a few. It may be out of date when the request
runs, and never affects a result.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

import anyio

from huffleraft.node.kv.key_rows import lease_keys_prefix
from huffleraft.node.kv.limits import READ_BYTES_MAX, SMALL_BYTES, VALUE_BYTES_MAX
from huffleraft.node.kv.transactions import (
    Compare,
    Delete,
    End,
    Get,
    Put,
    Step,
    Transaction,
    iter_parts,
)
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.row_reader import RowReader

SMALL_KEYS: Final = 128
"""The most keys that the ranges of a small request cover."""

_SMALL_RANGES: Final = 8
"""The most ranges in a small request. Each needs a read from disk, even if it is empty."""


class Cost(NamedTuple):
    """The estimated cost of a request."""

    is_long: bool = False
    """Whether it covers more keys or bytes than a small request."""
    result_bytes: int = 0
    """The size of the keys and values in its result, if that cannot be computed a second time."""


class Costs:
    """Estimates costs from the rows that *reader* reads."""

    def __init__(self, reader: RowReader) -> None:
        self._reader = reader
        # Log writes share a thread with reads, and must not wait for a hundred estimates.
        self._reading = anyio.Lock(fast_acquire=True)

    async def of_read(self, keys: Range, limit: int | None = None) -> Cost:
        """Estimate the cost of reading *keys*, or only the first *limit* of them."""
        return Cost(await self._measure([keys], limit) is None)

    async def of_transaction(self, transaction: Transaction) -> Cost:
        """Estimate the cost of *transaction*, as if both of its branches ran.

        Single keys whose rows are not in memory are ignored if they are few. Otherwise one of them
        stands for all.
        """
        ranges: list[Range] = []
        on_disk: list[str] = []
        covered = returned = 0
        returns_a_range = False
        for part in iter_parts(transaction):
            if isinstance(part, End):
                ranges.append(Range.of_prefix(lease_keys_prefix(part.lease)))
            elif isinstance(part, Compare | Get | Delete) and (keys := part.keys) is not None:
                ranges.append(keys)
                returns_a_range |= _returns_keys(part)
            elif isinstance(part, Compare | Get | Delete | Put) and part.key is not None:
                if (size := self._reader.size_in_memory(part.key)) is None:
                    on_disk.append(part.key)
                    continue
                covered += size
                if _returns_keys(part) and (not isinstance(part, Get) or part.values):
                    returned += size
        if len(on_disk) > _SMALL_RANGES:
            sample = await self._measure([Range.of_key(on_disk[len(on_disk) // 2])])
            covered += len(on_disk) * (VALUE_BYTES_MAX if sample is None else sample)
        in_ranges = await self._measure(ranges)
        if returns_a_range:
            returned += READ_BYTES_MAX if in_ranges is None else in_ranges
        return Cost(
            in_ranges is None or covered > 2 * VALUE_BYTES_MAX, min(returned, READ_BYTES_MAX)
        )

    async def _measure(self, ranges: Sequence[Range], limit: int | None = None) -> int | None:
        """Return the bytes in *ranges*, or None if they are not small.

        Only the first *limit* keys of a range count.
        """
        if len(ranges) > _SMALL_RANGES:
            return None
        count = size = 0
        for keys in ranges:
            async with self._reading:
                rows, rest = await self._reader.page(keys, SMALL_KEYS, SMALL_BYTES)
            rows = rows[:limit]
            count += len(rows)
            size += sum(len(key) + len(row.value) for key, row in rows)
            if (
                count > SMALL_KEYS
                or size > SMALL_BYTES
                or (rest is not None and len(rows) != limit)
            ):
                return None
        return size


def _returns_keys(part: Compare | Step) -> bool:
    return isinstance(part, Get) or (isinstance(part, Put | Delete) and part.previous)
