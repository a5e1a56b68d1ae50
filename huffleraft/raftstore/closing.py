"""Make calls fail instead of hang when their node has closed or runs in the parent process."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar, overload

import anyio
from anyio.from_thread import BlockingPortal

from huffleraft.errors import HuffleraftError, Stopping
from huffleraft.runtime.node import Node
from huffleraft.system.fork_safety import protect_from_forks

T = TypeVar("T")


class _ClosedError(Stopping, RuntimeError):
    """Raised by a call to a blocking node, such as a `SyncRaftStore`, that has closed.

    It is also a RuntimeError, because earlier releases documented that exception.
    """


class _ForkedError(HuffleraftError, RuntimeError):
    """A forked child tried to use a node that runs in its parent."""

    def __str__(self) -> str:
        return "a forked child cannot use its parent's node; connect to the node with a client"


class Closing:
    """Interrupts the calls that are still waiting for *node* when the node closes."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._waits: set[anyio.CancelScope] = set()
        self._has_begun = False
        protect_from_forks(self)

    def after_fork_in_child(self) -> None:
        """Make the node reject every request, because its tasks do not run in the child."""
        self._node.reject_requests(_ForkedError())

    def begin(self) -> None:
        """Make all current and future `interruptible` blocks raise Stopping."""
        self._has_begun = True
        for wait in self._waits:
            wait.cancel()

    def require_open(self) -> None:
        """Raise an error if the node no longer accepts requests.

        A node that is closing raises Stopping. A node that rejects requests for another reason,
        such as a fork, raises the error that describes that reason.
        """
        self._node.require_open()
        if self._has_begun:
            raise Stopping

    @contextmanager
    def interruptible(self) -> Iterator[None]:
        """If the node closes during the `with` block, cancel the block and raise Stopping.

        Do not use this around a write. Stopping promises that nothing was changed, but a cancelled
        write may still take effect.
        """
        self._node.api.require_own_loop()
        self.require_open()
        with anyio.CancelScope() as wait:
            self._waits.add(wait)
            try:
                yield
            finally:
                self._waits.remove(wait)
        if wait.cancelled_caught:
            self.require_open()


class Portal:
    """Passes calls from any thread to a node's event loop, for as long as that loop is running."""

    def __init__(self, portal: BlockingPortal) -> None:
        self._portal = portal
        self._error: type[RuntimeError] | None = None
        protect_from_forks(self)

    @overload
    def call(self, function: Callable[..., Awaitable[T]], *args: Any) -> T: ...

    @overload
    def call(self, function: Callable[..., T], *args: Any) -> T: ...

    def call(self, function: Callable[..., Any], *args: Any) -> Any:
        """Call *function* in the event loop, and wait for its result."""
        if self._error is not None:
            raise self._error
        return self._portal.call(function, *args)

    def close(self) -> None:
        """Make all further calls raise Stopping."""
        self._error = _ClosedError

    def after_fork_in_child(self) -> None:
        """Make all further calls fail, because a forked child has no event loop thread."""
        self._error = _ForkedError
        # anyio's context managers also call the portal when they exit. Make those calls fail too,
        # or they would hang the child.
        self._portal.call = self.call  # type: ignore[method-assign, assignment]
