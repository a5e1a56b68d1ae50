"""Poll nodes to measure how long they take to reach some state."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from itertools import cycle
from typing import Final

from benchmarks.nodes import Node, wait_for_leader

_TIMEOUT: Final = 120.0
"""Seconds to keep polling before the benchmark fails."""


def seconds_until(
    does: Callable[[Node], bool], nodes: Sequence[Node], begun: float, *, pause: float = 0.005
) -> float:
    """Poll *nodes* in turn until *does* is true for one, and return the seconds since *begun*.

    The polls are *pause* seconds apart, which limits the precision of the result.
    """
    for node in cycle(nodes):
        if does(node):
            break
        if time.perf_counter() > begun + _TIMEOUT:
            names = ", ".join(one.id for one in nodes)
            raise SystemExit(f"{names}: timed out after {_TIMEOUT:g} s; see the node logs")
        time.sleep(pause)
    return time.perf_counter() - begun


def kill_a_follower(running: list[Node]) -> tuple[Node, int]:
    """Kill a follower. Return the leader and the killed node's position in *running*."""
    leader, _ = wait_for_leader(running)
    place = next(at for at, node in enumerate(running) if node is not leader)
    running[place].process.kill()
    running[place].process.wait()
    return leader, place


def caught_up(node: Node, goal: int, begun: float) -> float:
    """Wait until *node* is ready and has applied index *goal*. Return the seconds since *begun*."""

    def has(node: Node) -> bool:
        status = node.status()
        return bool(status["last_applied"] >= goal and status["ready"])

    return seconds_until(has, [node], begun, pause=0.05)
