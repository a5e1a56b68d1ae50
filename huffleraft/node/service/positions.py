"""Compares the positions that clients have seen with this node's log.

A position is committed before any client sees it. A node that lacks it either lags, or belongs to a
cluster that has gone back in time. After a linearizable read, the node no longer lags.
"""

from __future__ import annotations

from huffleraft.core import LogIndex, Term
from huffleraft.driver.history import History, Position, Presence
from huffleraft.node.runtime.node import Node


class Positions:
    """The positions in the log of *node*."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def latest(self, index: LogIndex, term: Term = 0) -> Position | None:
        """Return the position at *index*, or else the last one before it that this node knows.

        Pass the *term* of a node that has applied *index*. A follower can then name the entry of a
        forwarded write, although it has not yet heard that the entry is committed.
        """
        history = self._node.history
        if index <= history.committed:
            return history.position_at(index)
        last = history.leaderships[-1] if history.leaderships else None
        if last and 0 != term == last.term and last.first_index <= index:
            return Position(term, last.token, index)
        return history.position_at(history.committed)

    def judge(self, position: Position) -> Presence:
        """Return whether this node has committed *position*, or UNKNOWN if it may only lag.

        A position that is older than the table of leaderships counts as present.
        """
        history = self._node.history
        presence = history.judge(position)
        is_too_old = presence is Presence.UNKNOWN and position.index <= history.committed
        return Presence.PRESENT if is_too_old else presence

    def leader_has(self, position: Position) -> bool:
        """Return whether the running leader has *position*, which `judge` found UNKNOWN."""
        server, table = self._node.server, self._node.leaders_table
        if server.leader is None or not table or table[-1].term != server.current_term:
            return False
        if server.leader == server.id and position.index > server.log.last_index:
            return False
        return History(position.index, table).judge(position) is not Presence.ABSENT
