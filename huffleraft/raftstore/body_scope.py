"""The cancel scope around the body of a node's `async with` block. No task of the node is in it."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from types import TracebackType
from typing import Final
from weakref import WeakValueDictionary

import anyio

from huffleraft.raftstore.lifecycle.shielding import is_on_asyncio

_INNERMOST: Final[WeakValueDictionary[object, BodyScope]] = WeakValueDictionary()
"""The innermost scope of each task."""


class BodyScope:
    """A cancel scope that the current task enters now, and that can be left in any order.

    `Task.cancel` would need no scope, but it ignores the body's shields, and trio does not have it.
    """

    def __init__(self) -> None:
        self._task = _current_task()
        self._outer = _INNERMOST.get(self._task)
        self._is_left = False
        self._scope = anyio.CancelScope().__enter__()
        _INNERMOST[self._task] = self

    def cancel(self) -> None:
        """Cancel the body, if it is still running."""
        if not (self._is_left or (isinstance(self._task, asyncio.Task) and self._task.done())):
            self._scope.cancel()

    def leave(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> bool:
        """Leave the scope, and return whether *error* is only the effect of `cancel`.

        A cancel scope must be exited by its own task, and after the scopes inside it. Until that is
        possible, it stays in place and is never cancelled.
        """
        self._is_left = True
        if _current_task() is not self._task:
            if is_on_asyncio():
                return False
            raise RuntimeError(
                "on trio, the task that enters a node's block must also leave it; the node has "
                "been closed. Keep the `async with` in one task, and signal that task to leave it"
            )
        scopes, body = [], _INNERMOST.pop(self._task, None)
        while body is not None and body._is_left:  # noqa: SLF001
            scopes.append(body._scope)  # noqa: SLF001
            body = body._outer  # noqa: SLF001
        if body is not None:
            _INNERMOST[self._task] = body
        exits = ExitStack()
        for scope in reversed(scopes):
            exits.push(scope)
        if exits.__exit__(kind, error, trace):
            return True
        # `asyncio.gather` may drop the message by which anyio recognizes its own cancellation.
        is_pending = not isinstance(self._task, asyncio.Task) or self._task.cancelling() > 0
        return self._scope.cancel_called and kind is asyncio.CancelledError and not is_pending


def _current_task() -> object:
    if is_on_asyncio():
        return asyncio.current_task()
    from trio.lowlevel import current_task  # noqa: PLC0415  # trio is optional

    return current_task()
