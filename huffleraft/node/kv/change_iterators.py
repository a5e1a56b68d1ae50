"""The iterators returned by the `watch()` method of a client or an embedded node."""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from types import TracebackType
from typing import Any, Self, TypeAlias

from huffleraft.node.kv.changes import Change

Fetched: TypeAlias = tuple[tuple[Change, ...], int]
"""A batch of changes, which may be empty, and the log index to pass to the next fetch."""


def iterate_changes(fetch: Callable[[int], Fetched], after: int) -> Generator[Change, None, None]:
    """Yield every change after log index *after*, calling *fetch* for each batch."""
    while True:
        changes, after = fetch(after)
        yield from changes


class AsyncChanges(AsyncGenerator[Change, None]):
    """An endless async generator of changes. It is also an async context manager.

    It yields the changes after log index *after*. If *after* is None, the generator calls
    *current_index* to find its starting point. That call happens on entry to the `async with`
    block. Without such a block, it happens when you first wait for a change.

    An error closes the generator. If you cancel a wait for the next change, the generator stays
    open and no change is lost.
    """

    def __init__(
        self,
        current_index: Callable[[], Awaitable[int]],
        fetch: Callable[[int], Awaitable[Fetched]],
        after: int | None,
    ) -> None:
        self._current_index = current_index
        self._fetch = fetch
        self._start = self._after = after
        self._pending: deque[Change] = deque()
        self._is_running = False
        self._is_closed = False

    @property
    def after(self) -> int | None:
        """The log index after which the watch starts, or None if that is not known yet."""
        return self._start

    async def __aenter__(self) -> Self:
        await self._position()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()

    async def _position(self) -> int:
        if self._after is None:
            self._start = self._after = await self._current_index()
        return self._after

    async def asend(self, value: None) -> Change:  # noqa: ARG002  # Sent values are ignored.
        """Return the next change."""
        if self._is_running:
            raise RuntimeError("another task is already waiting for this watch")
        self._is_running = True
        try:
            while not (self._pending or self._is_closed):
                changes, self._after = await self._fetch(await self._position())
                self._pending.extend(changes)
        except Exception:
            self._is_closed = True
            raise
        finally:
            self._is_running = False
        if self._is_closed:
            raise StopAsyncIteration
        return self._pending.popleft()

    async def athrow(
        self, typ: Any, val: object = None, tb: TracebackType | None = None, /
    ) -> Change:
        """Close the watch and raise the given exception."""
        self._is_closed = True
        return await super().athrow(typ, val, tb)
