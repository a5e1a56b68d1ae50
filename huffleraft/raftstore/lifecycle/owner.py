"""The task that opens, runs and closes a node. Everything else only signals it and waits.

The task is in none of the program's task groups or cancel scopes. Any task can therefore close the
node, and nothing that interrupts a caller can leave the node half open.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import copy_context
from typing import Generic, TypeAlias, TypeVar

import anyio
from anyio.lowlevel import current_token

from huffleraft.raftstore.lifecycle.shielding import is_on_asyncio, wait_shielded

T = TypeVar("T")

Lifecycle: TypeAlias = Callable[["Owner[T]"], Awaitable[None]]
"""A function that opens a node or a cluster, passes it to `Owner.serve`, and then closes it."""


class Owner(Generic[T]):
    """Runs *lifecycle* once, in a task of its own. Use it only in its event loop."""

    def __init__(self, lifecycle: Lifecycle[T]) -> None:
        self.value: T | None = None
        """The node, from when it has opened until it has closed."""
        self.failure: BaseException | None = None
        """Why the node stopped on its own, if it did."""
        self.on_abort: Callable[[], None] = lambda: None
        """Called when the node stops without a graceful `stop`, possibly more than once."""
        self._lifecycle = lifecycle
        self._error: BaseException | None = None
        self._loop = current_token().native_token
        self._task: object = None
        self._scope = anyio.CancelScope()
        self._settled, self._stopping, self._closed = anyio.Event(), anyio.Event(), anyio.Event()

    async def start(self) -> T:
        """Open the node and return it. If this raises, nothing is left open."""
        try:
            self._spawn()
            await self._settled.wait()
        except BaseException:
            self.abort()
            await self._wait_until_closed()
            raise
        if self.value is None or self._scope.cancel_called:
            await self.stop()
            raise self.failure or RuntimeError("the node was stopped while it was opening")
        return self.value

    async def stop(self) -> None:
        """Stop the node gracefully, and wait until it has closed, even if the caller is cancelled.

        Raises any error from opening or closing, but not `failure`.
        """
        if current_token().native_token is not self._loop and not self._closed.is_set():
            raise RuntimeError("a node must be closed in the event loop that opened it")
        self._stopping.set()
        if self.value is None:
            self.abort()
        await self._wait_until_closed()
        error, self._error = self._error, None
        if error is not None:
            raise error

    def abort(self) -> None:
        """Make the node close without finishing its requests or transferring leadership."""
        self._scope.cancel()
        self.on_abort()

    async def serve(self, value: T) -> None:
        """Make `start` return *value*, and wait for `stop`. Only the lifecycle calls this."""
        self.value = value
        self._settled.set()
        try:
            await self._stopping.wait()
        except BaseException:
            self.abort()
            raise

    def _spawn(self) -> None:
        if is_on_asyncio():
            self._task = task = asyncio.create_task(self._run(), name="huffleraft")
            task.add_done_callback(lambda _: self._finish())  # it may be cancelled before it runs
        else:
            from trio.lowlevel import spawn_system_task  # noqa: PLC0415  # trio is optional

            self._task = spawn_system_task(self._run, name="huffleraft", context=copy_context())

    async def _run(self) -> None:
        cancelled = anyio.get_cancelled_exc_class()
        try:
            with self._scope:
                await self._lifecycle(self)
        except cancelled:
            raise
        except BaseExceptionGroup as group:
            request = _find_exit(group)
            if request is not None and isinstance(self._task, asyncio.Task):
                # asyncio raises an exit from its loop, unless a task group has caught it first. If
                # the loop is already shutting down, that would cut short the other tasks' cleanup.
                self.failure = request
                if not self._task.cancelling():
                    self._task.get_loop().call_soon(_raise, request)
            else:
                self._error = request or group.split(cancelled)[1]
        except BaseException as error:  # noqa: BLE001  # `stop` raises it
            self._error = error
        finally:
            self._finish()

    def _finish(self) -> None:
        self.value = None
        self._settled.set()
        self._closed.set()

    async def _wait_until_closed(self) -> None:
        if self._task is not None:
            await wait_shielded(self._closed)


def _raise(error: BaseException) -> None:
    raise error


def _find_exit(error: BaseException) -> BaseException | None:
    """Return a SystemExit or KeyboardInterrupt in *error*. In a group, it loses its exit code."""
    if isinstance(error, BaseExceptionGroup):
        return next(filter(None, map(_find_exit, error.exceptions)), None)
    return error if isinstance(error, SystemExit | KeyboardInterrupt) else None
