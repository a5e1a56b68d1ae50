"""The bounds of a search, which limit how often each kind of event may happen."""

from __future__ import annotations

from dataclasses import dataclass, fields

from huffleraft.core import (
    Message,
    NodeId,
    PreVoteRequest,
    PreVoteResponse,
    RequestVoteRequest,
    RequestVoteResponse,
    Term,
)

PRE_VOTES: tuple[type[Message], ...] = (PreVoteRequest, PreVoteResponse)
"""Pre-votes are exchanged in a single move."""
ELECTIONS: tuple[type[Message], ...] = (*PRE_VOTES, RequestVoteRequest, RequestVoteResponse)
"""A whole election is a single move."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Allowance:
    """How many more events of each kind may happen, in total across all nodes."""

    crashes: int = 0
    proposals: int = 0
    reads: int = 0
    changes: int = 0
    snapshots: int = 0
    heartbeats: int = 0
    quorum_checks: int = 0
    transfers: int = 0


SPENT_ON = tuple(one.name for one in fields(Allowance))
"""The order of the counts in a state's remaining allowance."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Bounds:
    """The initial state of a search, and the limits on what may happen after it.

    - ``start``: the golden script that leads to the initial state.
    - ``terms``: a node does not campaign once it has reached this term.
    - ``allowance``: how often each other event may happen.
    - ``writes``: the most pending writes on a slow disk, which may complete any prefix of them at
      any time. The start script decides which disks are slow.
    - ``candidates``: the nodes that may campaign or get a transfer, or all if this is empty.
    - ``readers``: the nodes that get reads as followers. Any leader gets reads.
    - ``rounds``: the most read rounds of a leader. Each duplicate of an answered read index request
      starts another round, so the world would be infinite without this bound.
    - ``at_once``: the kinds of message that a campaign exchanges in a single move, with a minimal
      set of peers. They are never delivered to other nodes.
    - ``wanted``: the voters of each configuration that may be requested.
    - ``symmetric``: whether states that differ only in the names of nodes count as one.
    - ``forget``: whether to drop messages that can never have an effect again.
    - ``any_decisions``: whether every possible decision takes the place of the core's policies.
    """

    start: str
    terms: Term
    allowance: Allowance = Allowance()
    writes: int = 2
    candidates: tuple[NodeId, ...] = ()
    readers: tuple[NodeId, ...] = ()
    rounds: int | None = None
    at_once: tuple[type[Message], ...] = ELECTIONS
    wanted: tuple[tuple[NodeId, ...], ...] = ()
    symmetric: bool = False
    forget: bool = True
    any_decisions: bool = False
