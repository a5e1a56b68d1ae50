"""Tells other code when a node's state has changed. The node never waits for that code."""

from __future__ import annotations

from collections.abc import Callable

from huffleraft.node.runtime.wakeup import Wakeup


class Listeners:
    """Functions that the node calls after a change. Each must be cheap, and must not raise."""

    def __init__(self) -> None:
        self._listeners: dict[Callable[[], None], None] = {}  # ordered, for repeatable simulations

    def add(self, listener: Callable[[], None]) -> None:
        """Call *listener* after each change from now on."""
        self._listeners[listener] = None

    def discard(self, listener: Callable[[], None]) -> None:
        """Stop calling *listener*. A listener may discard itself."""
        self._listeners.pop(listener, None)

    def notify(self) -> None:
        """Call all the listeners."""
        if self._listeners:
            for listener in list(self._listeners):
                listener()

    async def wait_until(self, condition: Callable[[], object]) -> None:
        """Wait until *condition* has been true. This always yields to the event loop."""
        wakeup = Wakeup()

        def check() -> None:
            if condition():
                wakeup.set()

        self.add(check)
        try:
            check()
            await wakeup.wait()
        finally:
            self.discard(check)
