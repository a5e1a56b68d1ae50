"""An immutable first-in, first-out queue.

A leader tracks every command that awaits a reply, and a server tracks every write that is not yet
durable.  A tuple would be copied on every append, and with a hundred thousand items waiting, that
copy would take most of the time of a step.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, TypeAlias, TypeVar, overload

T = TypeVar("T")


class Queue(Sequence[T]):
    """A tuple-like sequence in which appending items and dropping the first items are cheap.

    The cost of ``queue + more`` and ``queue[n:]`` depends only on the number of items added or
    dropped.

    Like a `Log`, a queue is a view of a shared list. Appending to a view extends the list in place
    if the view reaches the end of the list. Only the new view sees the new items. Appending to any
    other view copies the list. Dropped items are freed once they make up more than half of the
    list.
    """

    __slots__ = ("_items", "_start", "_stop")

    def __init__(self, items: Iterable[T] = ()) -> None:
        """Create a queue of *items*."""
        self._items = list(items)
        self._start, self._stop = 0, len(self._items)

    def _view(self, items: list[T], start: int, stop: int) -> Queue[T]:
        view: Queue[T] = object.__new__(Queue)
        view._items = items
        view._start = start
        view._stop = stop
        return view

    def __add__(self, more: Sequence[T]) -> Queue[T]:
        """Return a queue that holds this queue's items, followed by the given items."""
        # Never extend the list behind the shared `EMPTY` queue: its items would never be freed.
        if self._start == self._stop:
            return Queue(more)
        ends_the_list = len(self._items) == self._stop
        items = self._items if ends_the_list else self._items[: self._stop]
        items.extend(more)
        return self._view(items, self._start, self._stop + len(more))

    @overload
    def __getitem__(self, at: int) -> T: ...
    @overload
    def __getitem__(self, at: slice) -> Queue[T]: ...
    def __getitem__(self, at: int | slice) -> T | Queue[T]:
        """Return the item at an index, or a queue of the items in a slice."""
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

    # Value semantics.

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, (Queue, tuple)):
            return NotImplemented
        return self is other or (len(self) == len(other) and self._as_tuple() == tuple(other))

    def __hash__(self) -> int:
        return hash(self._as_tuple())

    def __repr__(self) -> str:
        return repr(self._as_tuple())

    def __reduce__(self) -> tuple[Any, ...]:
        return Queue, (self._as_tuple(),)

    def _as_tuple(self) -> tuple[T, ...]:
        return tuple(self._items[self._start : self._stop])


Waiting: TypeAlias = Queue[T] | tuple[T, ...]
"""A queue, or a tuple, which works just as well for a few items."""

EMPTY: Queue[Any] = Queue()
"""The empty queue."""
