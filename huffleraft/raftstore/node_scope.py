"""The cancel scope around the body of a node's `async with` block. No task of the node is in it."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from types import TracebackType
from typing import Final
from weakref import WeakValueDictionary

from huffleraft.raftstore.lifecycle.shielding import is_on_asyncio
from huffleraft.system.body_scope import BodyScope

_INNERMOST: Final[WeakValueDictionary[object, NodeScope]] = WeakValueDictionary()
"""The innermost scope of each task."""


class NodeScope:
    """A `BodyScope` that the current task enters now, and that can be left in any order."""

    def __init__(self) -> None:
        self._task = _current_task()
        self._outer = _INNERMOST.get(self._task)
        self._is_left = False
        self._scope = BodyScope().__enter__()
        _INNERMOST[self._task] = self

    def cancel(self) -> None:
        """Cancel the body, if it is still running."""
        if not self._is_left:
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
        return bool(exits.__exit__(kind, error, trace))


def _current_task() -> object:
    if is_on_asyncio():
        return asyncio.current_task()
    from trio.lowlevel import current_task  # noqa: PLC0415  # trio is optional

    return current_task()
