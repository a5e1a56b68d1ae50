"""Every request's deadline, at the price of one list append.

A cancel scope for each request would cost more than the request.  Deadlines are kept in
buckets of equal length instead, and one look at the earliest bucket tells what has expired.  A
deadline is met late by up to one bucket, never early; what was answered in time is found finished
when its bucket comes up, or when more has gathered than can be waiting: whoever asks for a long
time must not make a node remember all that it asked in it.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Generic, Protocol, TypeVar

from huffleraft.runtime.timers import NEVER

_BUCKET = 0.02
"""Seconds: how late an expiry may be noticed."""

_GATHERED = 8_192
"""What is kept before anybody looks for what has finished."""


class Finishable(Protocol):
    """What a deadline can be set for."""

    @property
    def finished(self) -> bool:
        """Whether nothing is awaited any more."""
        ...


T = TypeVar("T", bound=Finishable)


class Deadlines(Generic[T]):
    """Buckets of what expires together, the earliest first."""

    __slots__ = ("_buckets", "_enough", "_held", "next_due")

    def __init__(self) -> None:
        self._buckets: dict[int, list[T]] = {}
        self._held = 0
        self._enough = _GATHERED
        self.next_due = NEVER
        """When the earliest bucket ends."""

    def __len__(self) -> int:
        """How many are kept, finished or not."""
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
        if self._held >= self._enough:
            self._forget_finished()

    def _forget_finished(self) -> None:
        """Keep what waits alone.  Done again once as much has come: so each is seen twice or so."""
        waiting = {
            number: left
            for number, bucket in self._buckets.items()
            if (left := [item for item in bucket if not item.finished])
        }
        self._buckets = waiting
        self._held = sum(map(len, waiting.values()))
        self._enough = max(_GATHERED, 2 * self._held)
        self.next_due = min(waiting, default=NEVER) * _BUCKET

    def take_due(self, now: float) -> Iterator[T]:
        """Remove and yield everything unfinished whose deadline has passed by *now*."""
        while self.next_due <= now:
            first = min(self._buckets)
            expired = self._buckets.pop(first)
            self._held -= len(expired)
            self.next_due = min(self._buckets, default=NEVER) * _BUCKET
            for item in expired:
                if not item.finished:
                    yield item
