"""What waits in the order in which it came, as a value.

A leader owes an answer for each command, a disk for each write.  A tuple of them is copied whenever
one more comes: with a hundred thousand waiting that is most of a step.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, TypeAlias, TypeVar, overload

T = TypeVar("T")


class Queue(Sequence[T]):
    """A tuple to whoever looks at it, of which ``+ more`` and ``[n:]`` cost what comes and goes.

    It is a view of a shared list, as a `Log` is: what comes extends the list in place, and only new
    views see it; any other view branches off.  What has gone is dropped with half of the list.
    """

    __slots__ = ("_items", "_start", "_stop")

    def __init__(self, items: Iterable[T] = ()) -> None:
        """Hold *items*."""
        self._items = list(items)
        self._start, self._stop = 0, len(self._items)

    def _view(self, items: list[T], start: int, stop: int) -> Queue[T]:
        view: Queue[T] = object.__new__(Queue)
        view._items = items
        view._start = start
        view._stop = stop
        return view

    def __add__(self, more: Sequence[T]) -> Queue[T]:
        """These, and *more* after them."""
        if self._start == self._stop:  # `EMPTY` among them, which must not keep what others hold
            return Queue(more)
        at_the_tip = len(self._items) == self._stop
        items = self._items if at_the_tip else self._items[: self._stop]
        items.extend(more)
        return self._view(items, self._start, self._stop + len(more))

    @overload
    def __getitem__(self, at: int) -> T: ...
    @overload
    def __getitem__(self, at: slice) -> Queue[T]: ...
    def __getitem__(self, at: int | slice) -> T | Queue[T]:
        """One of them, or those of a slice."""
        if isinstance(at, int):
            return self._items[range(self._start, self._stop)[at]]
        start, stop, stride = at.indices(self._stop - self._start)
        start, stop = self._start + start, self._start + stop
        if stride != 1 or 2 * start > len(self._items):
            return Queue(self._items[start:stop:stride])
        return self._view(self._items, start, max(start, stop))

    def __len__(self) -> int:
        return self._stop - self._start

    def __iter__(self) -> Iterator[T]:
        return map(self._items.__getitem__, range(self._start, self._stop))

    # A value among values.

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, (Queue, tuple)):
            return NotImplemented
        return len(self) == len(other) and self._held() == tuple(other)

    def __hash__(self) -> int:
        return hash(self._held())

    def __repr__(self) -> str:
        return repr(self._held())

    def __reduce__(self) -> tuple[Any, ...]:
        return Queue, (self._held(),)

    def _held(self) -> tuple[T, ...]:
        return tuple(self._items[self._start : self._stop])


Waiting: TypeAlias = Queue[T] | tuple[T, ...]
"""A tuple serves as well, where it is short."""

EMPTY: Queue[Any] = Queue()
"""Nothing waits."""
