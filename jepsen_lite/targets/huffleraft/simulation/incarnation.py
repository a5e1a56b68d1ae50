"""Simulated node processes, called incarnations. `NODE` holds the one whose code is running.

This module must not import asyncio, because asyncio may be imported only after the clocks are
patched. `system` imports this module first and patches the clocks afterwards.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from contextvars import Context, ContextVar, copy_context
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock

if TYPE_CHECKING:
    from huffleraft.node.service.service import Service

NODE: ContextVar[Incarnation | None] = ContextVar("node", default=None)
"""The incarnation of the node whose code is running, or None for the harness and its clients."""


class OwnedSocket(Protocol):
    """The methods that an incarnation calls on its sockets when it is killed or resumed."""

    def close(self) -> None:
        """Close the socket."""

    def resume_delivery(self) -> None:
        """Deliver the data that arrived while the socket's node was paused."""


class Incarnation:
    """A simulated node process. Each restart of a node creates a new incarnation."""

    def __init__(
        self, node: str, boot: int, clock: MachineClock, log: Path = Path(os.devnull)
    ) -> None:
        self.node = node
        self.boot = boot
        self.clock = clock
        self.log = log
        self.on_output: Callable[[], None] = lambda: None
        """Called whenever the node has added to its log."""
        self.api: Service | None = None
        """The node's operations, available once it is listening."""
        self.is_running = True
        """False while the node is paused, and after it has been killed."""
        self.is_dead = False
        self.sockets: dict[OwnedSocket, None] = {}
        self.deferred: list[Callable[[], None]] = []
        """The callbacks that became due while the node was paused or dead.

        Each item is a function that reschedules one callback. A killed node keeps this list,
        because garbage-collecting the callbacks would run the node's cleanup code.
        """

    def context(self) -> Context:
        """Return a new `contextvars.Context` in which `NODE` is set to this incarnation."""
        context = copy_context()
        context.run(NODE.set, self)
        return context

    def pause(self) -> None:
        """Stop running the node's code until `resume` is called, like SIGSTOP."""
        self.is_running = False

    def kill(self) -> None:
        """Permanently stop running the node's code and close its sockets, like SIGKILL."""
        self.is_running, self.is_dead = False, True
        for socket in list(self.sockets):
            socket.close()

    def resume(self) -> None:
        """Continue after a pause, like SIGCONT. Do nothing if the node has been killed."""
        if self.is_dead:
            return
        self.is_running = True
        for reschedule in self.deferred:
            reschedule()
        self.deferred = []
        for socket in self.sockets:
            socket.resume_delivery()
