"""Keeps the initial members of a cluster from founding it a second time. O6; decision 25

An initial member without data cannot know whether this is its first start, or whether its storage
was lost. A majority of such members would elect a leader, and serve an empty state. So it ignores
all Raft messages until one of two things has happened:

- Every other initial member has shown that it has no data either.
- A member's log names this storage, so the cluster exists and this member is part of it.

A member that has data shows neither to one that has lost its storage.
"""

from __future__ import annotations

from huffleraft.core import NodeId, Server
from huffleraft.driver.identity import Passport


def members_to_hear(server: Server) -> tuple[NodeId, ...]:
    """Return the peers that *server* must hear first, which is none once its cluster has served."""
    if server.snapshot or server.configuration.identities or server.membership.index != 1:
        return ()
    entries = server.log.between(1, server.log.last_index)
    return () if any(isinstance(entry.payload, bytes) for entry in entries) else server.peers


def precedes_elections(server: Server) -> bool:
    """Return whether *server* is an initial member that has seen no election.

    It then relies on no vote or entry of a peer, so that peer may start again without its storage.
    """
    return server.current_term == 1 and bool(members_to_hear(server))


def knows_storage(theirs: Passport, storage: int) -> bool:
    """Return whether the sender of *theirs* belongs to a cluster that has recorded *storage*."""
    return theirs.cluster is not None and theirs.receiver_storage == storage


def has_no_data(theirs: Passport) -> bool:
    """Return whether the sender of *theirs* has not been part of a cluster that served.

    The first leader records the cluster's identity before it accepts a command. Until then, a log
    has at most one entry in each term. A longer log without an identity is from a cluster that is
    older than identities.
    """
    return theirs.cluster is None and (theirs.last is None or theirs.last.index <= theirs.last.term)


def explain_other_start(me: NodeId, peer: NodeId, detail: str) -> str:
    """Return why *me*, which precedes elections, refuses a *peer* with another cluster id."""
    return (
        f"{peer} and {me} were started with different initial members or cluster names ({detail}), "
        f"and {me} has seen no election yet; restart whichever is wrong with the other's options"
    )
