"""Delta debugging (Zeller and Hildebrandt 2002), with several candidates tested in parallel.

`jepsen_lite.checkers.linearizability.shrink` minimizes histories in a similar way, but does not use
this module, for two reasons. It must not remove an operation that other operations depend on, and
its candidates are cheap enough to test one at a time.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


async def minimize(
    parts: Sequence[T], fails: Callable[[Sequence[T]], Awaitable[bool]], jobs: int
) -> AsyncIterator[Sequence[T]]:
    """Yield ever smaller subsets of *parts* that still fail, until no single part can be removed.

    Up to *jobs* candidates are tested at once. The result does not depend on which test finishes
    first.
    """
    size = max(1, len(parts) // 2)
    while parts:
        at, before = 0, len(parts)
        while at < len(parts):
            starts = range(at, len(parts), size)[:jobs]
            tries = [[*parts[:start], *parts[start + size :]] for start in starts]
            found = await _first([fails(some) for some in tries])
            if found is None:
                at += size * len(tries)
            else:
                at, parts = starts[found], tries[found]
                yield parts
        if size == 1 and len(parts) == before:
            return
        size = max(1, min(size, len(parts)) // 2)


async def _first(tries: Sequence[Awaitable[bool]]) -> int | None:
    """Run *tries* concurrently, and return the lowest index whose result is True, or None.

    Any that are still running are then cancelled.
    """
    running = [asyncio.ensure_future(one) for one in tries]
    try:
        for at, one in enumerate(running):
            if await one:
                return at
        return None
    finally:
        for one in running:
            one.cancel()
        await asyncio.gather(*running, return_exceptions=True)
