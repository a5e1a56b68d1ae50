"""The choices that Raft leaves open, which the policies make for each step.

The rules are safe for any value of these decisions, at any step. A bad decision can only cost time
or memory. So you can read the rules without reading `policies`, which makes the decisions.

One policy, `readiness`, acts on the events instead, as any embedder may. It delays an election
timeout, drops TimeoutNow, requests transfers, and lists peers in `TransferRequested.unready`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeAlias

from huffleraft.core.state import Progress, Server
from huffleraft.core.types import LogIndex, NodeId

Budget: TypeAlias = tuple[int, int]
"""The most entries and the most bytes for one append. The first entry may exceed the bytes."""


def unlimited(server: Server, _peer: NodeId, _progress: Progress) -> Budget:
    """Return the largest budget that the server's limits allow."""
    return server.limits.catch_up_entries, server.limits.catch_up_bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class Decisions:
    """The decisions for one step. The defaults give Raft without any policy."""

    step_down: bool = False
    """At a quorum check: whether a leader steps down even if a quorum has responded."""
    sit_out: bool = False
    """At an election timeout: whether the server waits for another timeout before it campaigns."""
    keep_from: LogIndex | None = None
    """When a snapshot is taken: an index from which the log keeps its entries nevertheless."""
    budget: Callable[[Server, NodeId, Progress], Budget] = unlimited
    """Before each append: how much the leader may send to this peer."""
