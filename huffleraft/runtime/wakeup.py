"""What tasks of a node wait for: a wakeup, which many may give, and the one result of a request."""

from __future__ import annotations

import asyncio
from collections.abc import Generator
from typing import Any, Generic, TypeAlias, TypeVar

import anyio
import anyio.lowlevel

T = TypeVar("T")


class _PortableFuture(Generic[T]):
    """As much of `asyncio.Future` as is used here, on any event loop."""

    __slots__ = ("_result", "_set")

    def __init__(self) -> None:
        self._set = anyio.Event()

    def done(self) -> bool:
        """Whether it has its result."""
        return self._set.is_set()

    def set_result(self, result: T) -> None:
        """Let who waits go on."""
        self._result = result
        self._set.set()

    def __await__(self) -> Generator[Any, None, T]:
        yield from self._set.wait().__await__()
        return self._result


Future: TypeAlias = asyncio.Future[T] | _PortableFuture[T]
"""A result that one task waits for.  It may be `done` without one, if that task was cancelled."""


def new_future() -> Future[Any]:
    """On asyncio its own: every turn and every request waits for one, and nothing costs less."""
    try:
        return asyncio.get_running_loop().create_future()
    except RuntimeError:
        return _PortableFuture()


class Wakeup:
    """Wakes the one task that waits for it, again and again.  Belongs to one event loop.

    Setting it is cheap, never blocks and is remembered, so nothing is missed between two waits;
    many times before the next wait are one.  That is what makes a turn: whoever is woken takes all
    that has gathered.
    """

    __slots__ = ("_set", "_waiter")

    def __init__(self) -> None:
        self._waiter: Future[None] | None = None
        self._set = False

    def set(self) -> None:
        """Let the waiting task go on, or the next wait return at once."""
        if not self._set:
            self._set = True
            if self._waiter is not None and not self._waiter.done():
                self._waiter.set_result(None)

    async def wait(self, within: float | None = None) -> None:
        """Return once it has been set since the last wait returned, or after *within* seconds.

        Always yields, so that other tasks run, and set it, before the turn begins.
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
