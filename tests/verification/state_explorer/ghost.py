"""Ghost state: a record of past commits, leaders and acknowledgements, kept only for checks."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from huffleraft.core import Entry, LogIndex, NodeId, Ref, Term
from huffleraft.core.invariants import Cluster, History, check_cluster, require
from tests.verification.state_explorer.node import ClientReply, Node


class Asked(NamedTuple):
    """A pending read, and the highest index that was acknowledged when it started."""

    node: NodeId
    ref: Ref
    acknowledged: LogIndex


class Ghost(NamedTuple):
    """The facts about earlier states that the invariants need, such as past leaders and commits.

    Past votes are not included, because they are checked at each write.
    """

    committed: tuple[tuple[Entry, Term], ...] = ()
    leaders: tuple[tuple[Term, NodeId], ...] = ()
    acknowledged: LogIndex = 0
    asked: tuple[Asked, ...] = ()


def check_nodes(ghost: Ghost, nodes: Sequence[Node]) -> Ghost:
    """Check the cluster-wide invariants of *nodes*, given the record of the past in *ghost*.

    Return the updated record.
    """
    history = History(leaders=dict(ghost.leaders), committed=list(ghost.committed))
    servers = {node.server.id: node.server for node in nodes}
    disks = {node.server.id: node.disk for node in nodes}
    check_cluster(Cluster(servers, disks), history)
    return ghost._replace(
        committed=tuple(history.committed), leaders=tuple(sorted(history.leaders.items()))
    )


def asked(ghost: Ghost, node: NodeId, ref: Ref) -> Ghost:
    """Return the ghost state after a client has sent a read to *node*."""
    one = Asked(node, ref, ghost.acknowledged)
    return ghost._replace(asked=tuple(sorted((*ghost.asked, one))))


def check_replies(ghost: Ghost, node: NodeId, said: tuple[ClientReply, ...]) -> Ghost:
    """Check that no read reply misses a write that was acknowledged before the read started.

    *said* holds the replies that *node* sent to clients. Return the updated ghost state.
    """
    for ref, at, read in said:
        if not read:
            ghost = ghost._replace(acknowledged=max(ghost.acknowledged, at or 0))
            continue
        for one in ghost.asked:
            if (one.node, one.ref) == (node, ref):
                require(
                    at is None or at >= one.acknowledged,
                    "ReadsAreCurrent",
                    "{} served read {} at {} when {} was acknowledged",
                    node,
                    ref,
                    at,
                    one.acknowledged,
                )
        ghost = ghost._replace(
            asked=tuple(one for one in ghost.asked if (one.node, one.ref) != (node, ref))
        )
    return ghost


def forgotten(ghost: Ghost, node: NodeId) -> Ghost:
    """Return the ghost state without the pending reads of *node*, which has crashed."""
    return ghost._replace(asked=tuple(one for one in ghost.asked if one.node != node))
