"""The value types that both the clients and embedded nodes use.

They are kept apart from `results` so that a client can import them without the Raft core.
"""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.node.wire import Standing


@dataclass(frozen=True, slots=True)
class Member:
    """One member of a cluster."""

    node_id: str
    address: str
    standing: Standing
    """The member's role: `voter`, `learner`, or `leaving` for a voter that is being removed."""


@dataclass(frozen=True, slots=True)
class Newcomer:
    """A node to add to a cluster.

    If `node_id` is given, the node that listens at `address` must have that id.
    """

    address: str
    node_id: str | None = None
    learner: bool = False
    """Whether the node stays a learner instead of being promoted to a voter."""


@dataclass(frozen=True, slots=True)
class Readiness:
    """The result of a readiness check. It is truthy if the node is ready for requests.

    A node is ready when it knows a leader, can read from its disk, and has caught up. It has caught
    up once it has applied the log up to the first commit index that it learned after starting.
    """

    ready: bool
    reason: str
    """Why the node is not ready, or an empty string if it is."""
    lag: int
    """How many entries the node must still apply to become ready. 0 if none, or if unknown."""

    def __bool__(self) -> bool:
        return self.ready
