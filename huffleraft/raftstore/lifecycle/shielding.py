"""Shields that also hold against asyncio's own cancellation.

anyio's shields stop only cancel scopes. `asyncio.timeout` and the end of `asyncio.run` call
`Task.cancel`, which passes through them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import TypeVar

import anyio
from anyio.lowlevel import current_token

T = TypeVar("T")


def is_on_asyncio() -> bool:
    """Return whether the current task belongs to asyncio rather than trio."""
    return isinstance(current_token().native_token, asyncio.AbstractEventLoop)


async def wait_shielded(event: anyio.Event) -> None:
    """Wait for *event*. A cancellation or a Ctrl-C during the wait is raised after it."""
    interruption: BaseException | None = None
    with anyio.CancelScope(shield=True):
        while not event.is_set():
            try:
                await event.wait()
            except (asyncio.CancelledError, KeyboardInterrupt) as error:
                interruption = error
    if interruption is not None:
        raise interruption


async def run_shielded(function: Callable[[], Awaitable[T]]) -> T:
    """Run *function* to its end, even if every task is cancelled. It must not rely on a timeout."""
    if not is_on_asyncio():
        with anyio.CancelScope(shield=True):
            return await function()
    outcome: Future[T] = Future()

    async def run() -> None:
        try:
            outcome.set_result(await function())
        except BaseException as error:  # noqa: BLE001  # SystemExit would stop the loop from here
            outcome.set_exception(error)

    task, done = _UncancellableTask(run()), anyio.Event()
    task.add_done_callback(lambda _: done.set())
    await wait_shielded(done)
    return outcome.result(timeout=0)


class _UncancellableTask(asyncio.Task[None]):
    def cancel(self, msg: object = None) -> bool:  # noqa: ARG002
        return False
