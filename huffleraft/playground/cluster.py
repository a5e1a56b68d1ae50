"""A cluster that keeps its latest calls of the core, and survives the exceptions of a bug."""

from __future__ import annotations

from typing import Any, Self

from huffleraft.core import Effect, Event, Halt, HaltCause, Log, NodeId, Server
from huffleraft.core.state import Transition
from huffleraft.playground.bugs import is_damage
from huffleraft.playground.steps import Step
from huffleraft.scripts.recording import RecordingCluster


class WatchedCluster(RecordingCluster):
    """`steps` and `starts` list the calls of `step` and `recover` since `forget_calls`.

    `calls` has the server, the event and the effects of both kinds in order. A start has no event.
    """

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self.steps: list[Step] = []
        self.starts: list[NodeId] = []
        self.calls: list[tuple[NodeId, Event | None, tuple[Effect, ...]]] = []
        super().__init__(*args, **kwargs)

    def forget_calls(self) -> None:
        """Drop all that was recorded, so that copies stay cheap however long the run is."""
        self.steps, self.starts, self.calls = [], [], []
        self.effects.clear()
        self.records.clear()

    def copy(self) -> Self:
        """Return an independent copy."""
        twin = super().copy()
        twin.steps, twin.starts, twin.calls = list(self.steps), list(self.starts), list(self.calls)
        return twin

    def log_of(self, node: NodeId) -> Log:
        """Return the log of a running server, or the log on the disk of a server that is down."""
        return (self.nodes[node].server or self.nodes[node].disk).log

    def _step(self, old: Server, event: Event) -> Transition:
        try:
            new, effects = super()._step(old, event)
        except Exception as error:  # a core with a bug may raise anything
            if not is_damage(error):
                raise
            new, effects = old, (Halt(failure(error), HaltCause.INTERNAL_ERROR),)
        self.steps.append(Step(old, event, new, effects))
        self.calls.append((old.id, event, effects))
        return new, effects

    def _recover(self, node: NodeId) -> Transition:
        self.starts.append(node)
        self.halted.pop(node, None)
        server, effects = super()._recover(node)
        self.calls.append((node, None, effects))
        return server, effects


def failure(error: Exception) -> str:
    """Return the reason to show for a server that an exception has stopped."""
    return f"an internal check failed ({str(error) or type(error).__name__})"
