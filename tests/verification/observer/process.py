"""The observer of one process, from its start to its crash."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from huffleraft.conformance import Recorder
from huffleraft.core import Effect, Event, Server, WriteNumber
from huffleraft.driver import Timing

if TYPE_CHECKING:
    from tests.verification.observer.cluster import ClusterObserver


class Process:
    """A `huffleraft.driver.Observer` that reports to *cluster*, and to *recorder* if there is one.

    An *impostor* has a member's id, but not that member's latest storage, or runs beside it.
    """

    def __init__(
        self, cluster: ClusterObserver, *, is_impostor: bool, recorder: Recorder | None = None
    ) -> None:
        self.cluster, self.is_impostor, self.recorder = cluster, is_impostor, recorder
        self.server: Server
        self.on_step: Callable[[Server, Event, Server, float], None] | None = None

    def recovered(self, server: Server, effects: tuple[Effect, ...], now: float = 0) -> None:
        self.record("recovered", server, effects, now)
        self.cluster.started(self, server, effects)

    def stepped(
        self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...], now: float = 0
    ) -> None:
        self.cluster.stepped(self, old, event, new, effects)
        self.record("stepped", old, event, new, effects, now)
        if self.on_step:
            self.on_step(old, event, new, now)

    def timing_chosen(self, timing: Timing) -> None:
        self.record("timing_chosen", timing)

    def replica_called(self, method: str) -> None:
        self.record("replica_called", method)

    def written(self, write: WriteNumber) -> None:
        """Report that the writes up to this number are durable."""
        self.cluster.written(self, write)

    def stopped(self) -> None:
        """Report a crash or an exit."""
        self.stop_recording()
        self.cluster.stopped(self)

    def record(self, method: str, *arguments: object) -> None:
        """Call a method of the recorder, if there is one."""
        if self.recorder:
            getattr(self.recorder, method)(*arguments)

    def stop_recording(self) -> None:
        self.record("close")
        self.recorder = None
