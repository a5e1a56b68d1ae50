"""The cancel scope of every `async with` block that cancels the user's code in its body."""

from __future__ import annotations

import asyncio
import math
from types import TracebackType
from typing import Any, Final, Self

import anyio
import anyio.lowlevel

from huffleraft.system.asyncio_loop import running_loop

_REASON: Final = "huffleraft has cancelled the body of this block"


class BodyScope:
    """A cancel scope for the current task, which catches its cancellation after native code too.

    Put it directly around the body, so that it also sees the exception groups of trio's nurseries.
    `Task.cancel` would need no scope, but it ignores the body's shields, and trio does not have it.
    """

    def __init__(self) -> None:
        self._scope = anyio.CancelScope()
        self._task = _asyncio_task()
        self._requests_at_entry = self._requests_at_cancel = 0
        self._defers = False

    def __enter__(self) -> Self:
        self._requests_at_entry = self._cancel_requests()
        self._scope.__enter__()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> bool:
        if _asyncio_task() is not self._task:  # as in a forked child, which has no event loop
            return False
        is_caught = self._scope.__exit__(kind, error, trace) or self._has_caused(error)
        self._defers = is_caught or not _is_in_cancelled_scope()
        return is_caught

    def cancel(self) -> None:
        """Cancel the body, if it is still running."""
        if not (self._scope.cancel_called or (self._task is not None and self._task.done())):
            self._requests_at_cancel = self._cancel_requests()
            self._scope.cancel(_REASON)

    async def defer_to_enclosing_scopes(self) -> None:
        """After the block's cleanup, raise the cancellation of an enclosing scope, if there is one.

        A halt cancels a `leadership` block just before the node's own block, which must still raise
        the cause. A cancellation that arrives during the cleanup also replaces the body's own
        error, as it would at any `await` in a `finally` clause.
        """
        if self._defers:
            await anyio.lowlevel.checkpoint_if_cancelled()

    def _has_caused(self, error: BaseException | None) -> bool:
        """Return whether *error* comes from `cancel` alone, although anyio did not catch it.

        anyio needs two signs: its message, and that nobody else has asked to cancel the task. But
        `asyncio.gather` can drop the message. And before Python 3.13, an `asyncio.TaskGroup` whose
        child has failed can leave a request behind, which has long been handled.
        """
        if not (self._scope.cancel_called and isinstance(error, asyncio.CancelledError)):
            return False
        if _is_in_cancelled_scope():
            return False
        handled = self._requests_at_cancel if _has_only_reason(error) else self._requests_at_entry
        return self._cancel_requests() <= handled

    def _cancel_requests(self) -> int:
        return 0 if self._task is None else self._task.cancelling()


def _has_only_reason(error: BaseException | None) -> bool:
    """Return whether *error* and every cancellation that it interrupted carry `_REASON`."""
    while error is not None:
        if isinstance(error, asyncio.CancelledError) and _REASON not in str(error):
            return False
        error = error.__context__
    return True


def _is_in_cancelled_scope() -> bool:
    return anyio.current_effective_deadline() == -math.inf


def _asyncio_task() -> asyncio.Task[Any] | None:
    return None if running_loop() is None else asyncio.current_task()
