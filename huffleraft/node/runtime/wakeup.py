"""Two cheap synchronization primitives, `Wakeup` and `Future`, that work on asyncio and trio."""

from __future__ import annotations

import asyncio
from collections.abc import Generator
from typing import Any, Generic, TypeAlias, TypeVar

import anyio
import anyio.lowlevel

T = TypeVar("T")


class _PortableFuture(Generic[T]):
    """The subset of `asyncio.Future` that the runtime needs, for event loops other than asyncio."""

    __slots__ = ("_result", "_set")

    def __init__(self) -> None:
        self._set = anyio.Event()

    def done(self) -> bool:
        """Return whether the result has been set."""
        return self._set.is_set()

    def set_result(self, result: T) -> None:
        """Set the result and wake the waiting task."""
        self._result = result
        self._set.set()

    def __await__(self) -> Generator[Any, None, T]:
        yield from self._set.wait().__await__()
        return self._result


Future: TypeAlias = asyncio.Future[T] | _PortableFuture[T]
"""A result that a single task waits for.

If that task is cancelled, `done` may return True even though no result was set.
"""


def new_future() -> Future[Any]:
    """Create a future for the running event loop.

    On asyncio this is a native future, which is the cheapest option. The cost matters because every
    request and every iteration of the main loop waits for a future.
    """
    try:
        return asyncio.get_running_loop().create_future()
    except RuntimeError:
        return _PortableFuture()


class Wakeup:
    """A reusable event that wakes a single waiting task. Use it from one event loop only.

    `set` is cheap and never blocks. A call made while the task is busy is remembered, so no wakeup
    is lost. Several calls before the next `wait` count as one, and the woken task then handles all
    the work that has accumulated.
    """

    __slots__ = ("_set", "_waiter")

    def __init__(self) -> None:
        self._waiter: Future[None] | None = None
        self._set = False

    def set(self) -> None:
        """Wake the waiting task. If no task is waiting, the next `wait` returns immediately."""
        if not self._set:
            self._set = True
            if self._waiter is not None and not self._waiter.done():
                self._waiter.set_result(None)

    async def wait(self, within: float | None = None) -> None:
        """Wait until `set` is called, or for at most *within* seconds.

        If `set` has been called since the previous `wait` returned, the wait ends right away. Even
        then, this method yields to the event loop, so that other tasks can add work before the
        caller continues.
        """
        if self._set:
            await anyio.lowlevel.checkpoint()
        else:
            waiter = self._waiter = new_future()
            if within is None:
                await waiter
            elif isinstance(waiter, _PortableFuture):
                with anyio.move_on_after(within):
                    await waiter
            else:
                timer = waiter.get_loop().call_later(within, self.set)
                try:
                    await waiter
                finally:
                    timer.cancel()
        self._set = False
