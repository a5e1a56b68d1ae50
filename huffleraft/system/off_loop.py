"""Awaits the work of other threads, on asyncio or trio."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, TypeVar

import anyio
from anyio.lowlevel import current_token

from huffleraft.system.asyncio_loop import running_loop
from huffleraft.system.threads import WORKERS

T = TypeVar("T")


async def in_thread(work: Callable[[], T]) -> T:
    """Return the result of the blocking call *work*. If this is cancelled, *work* goes on.

    Raises OutOfThreadsError, but not while a node with a data directory is open.
    """
    return await result_of(WORKERS.submit(work))


async def result_of(future: Future[T]) -> T:
    """Wait for *future*, and return its result. If this is cancelled, *future* is not."""
    native: Any = current_token().native_token
    call_on_loop = native.call_soon_threadsafe if running_loop() else native.run_sync_soon
    done = anyio.Event()

    def wake(_: object) -> None:
        with suppress(RuntimeError):  # the event loop has finished
            call_on_loop(done.set)

    if not future.done():
        future.add_done_callback(wake)
        await done.wait()
    return future.result()
