"""Prints the steps of a simulation."""

from collections.abc import Sequence

from huffleraft.core import Effect, Event, NodeId
from huffleraft.notation import render_effect, render_event


def print_step(now: int, node: NodeId, event: Event, effects: Sequence[Effect]) -> None:
    print(step_line(now, node, event, effects), flush=True)  # noqa: T201


def step_line(now: int, node: NodeId, event: Event, effects: Sequence[Effect]) -> str:
    """Format a step as one line: its time, node, event and effects."""
    return f"{now:>6} {node}  {render_event(event)}  =>  " + "; ".join(map(render_effect, effects))
