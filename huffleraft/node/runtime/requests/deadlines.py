"""Tracks request deadlines cheaply: adding a request takes only one list append.

A cancel scope for each request would cost more than the request itself. Instead, deadlines are
grouped into time buckets of equal length, and only the earliest bucket has to be checked. A request
may expire late by up to one bucket, but never early.

Finished requests are discarded when their bucket expires. They are also discarded whenever the
number of stored requests has doubled (see `_SWEEP_MIN`). Otherwise, a client with long timeouts
could make the node keep all of that client's past requests in memory.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Generic, Protocol, TypeVar

from huffleraft.driver.timers import NEVER

_BUCKET = 0.02
"""The length of a time bucket, in seconds. A timeout fires at most this late."""

_SWEEP_MIN = 8_192
"""Finished requests are discarded early only if at least this many requests are stored."""


class Finishable(Protocol):
    """An item, such as a request, that can finish before its deadline."""

    @property
    def finished(self) -> bool:
        """Whether the item has finished, so that its deadline no longer matters."""
        ...


T = TypeVar("T", bound=Finishable)


class Deadlines(Generic[T]):
    """Items with deadlines, grouped into buckets of items that expire together."""

    __slots__ = ("_buckets", "_held", "_sweep_at", "next_due")

    def __init__(self) -> None:
        self._buckets: dict[int, list[T]] = {}
        self._held = 0
        self._sweep_at = _SWEEP_MIN
        self.next_due = NEVER
        """The time at which the earliest bucket expires."""

    def __len__(self) -> int:
        """Return the number of stored items, including finished ones not yet discarded."""
        return self._held

    def add(self, deadline: float, item: T) -> None:
        """Expire *item* at *deadline*, unless it has finished by then."""
        number = int(deadline / _BUCKET) + 1
        bucket = self._buckets.get(number)
        if bucket is None:
            self._buckets[number] = [item]
            self.next_due = min(self.next_due, number * _BUCKET)
        else:
            bucket.append(item)
        self._held += 1
        if self._held >= self._sweep_at:
            self._forget_finished()

    def _forget_finished(self) -> None:
        """Discard the finished items.

        The next sweep happens when the number of items has doubled, so each item is examined about
        twice on average.
        """
        waiting = {
            number: left
            for number, bucket in self._buckets.items()
            if (left := [item for item in bucket if not item.finished])
        }
        self._buckets = waiting
        self._held = sum(map(len, waiting.values()))
        self._sweep_at = max(_SWEEP_MIN, 2 * self._held)
        self.next_due = min(waiting, default=NEVER) * _BUCKET

    def take_due(self, now: float) -> Iterator[T]:
        """Remove and yield the unfinished items whose deadlines have passed at time *now*."""
        while self.next_due <= now:
            first = min(self._buckets)
            expired = self._buckets.pop(first)
            self._held -= len(expired)
            self.next_due = min(self._buckets, default=NEVER) * _BUCKET
            for item in expired:
                if not item.finished:
                    yield item
