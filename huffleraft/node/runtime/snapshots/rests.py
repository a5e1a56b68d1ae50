"""Keeps a member that cannot catch up from making the leader copy its state all the time.

A copy takes a share of the leader's disk from its writers. So a member that needs another copy
before it has caught up must wait. The wait ends early if no writer gains from it. Other members are
not affected, and any member may use a copy that was made for another.
"""

from __future__ import annotations

from typing import Final

from huffleraft.core.snapshot import last_included
from huffleraft.core.state import Leader, Server
from huffleraft.core.types import NodeId

REST: Final = 4
"""After a copy, such a member waits this many times as long as the copy took."""


class Rests:
    """Decides whether a new copy may be made for a peer."""

    def __init__(self) -> None:
        self._served: set[NodeId] = set()
        self._copy_seconds = self._copy_ended = 0.0
        self._committed, self._committed_at = 0, 0.0

    def served(self, peer: NodeId) -> None:
        """Note that a copy was made for *peer*, or offered to it."""
        self._served.add(peer)

    def copied(self, began: float, now: float) -> None:
        """Note the end of a copy, whether or not it is complete."""
        self._copy_seconds, self._copy_ended = now - began, now

    def review(self, server: Server, now: float) -> None:
        """Forget the peers that have caught up, and notice commits. Call this in each iteration."""
        if self._served:
            table = server.role.progress if isinstance(server.role, Leader) else ()
            self._served &= {peer for peer, one in table if one.match_index < last_included(server)}
            if self._committed != server.commit_index:
                self._committed, self._committed_at = server.commit_index, now

    def must_wait(self, peer: NodeId, server: Server, now: float, patience: float) -> bool:
        """Return whether *peer* gets no new copy yet.

        If entries have waited for their commit for *patience* seconds, the quorum needs the peer.
        """
        is_stuck = server.commit_index < server.log.last_index
        is_quiet = now - self._committed_at >= (patience if is_stuck else self._copy_seconds)
        is_rested = now - self._copy_ended >= REST * self._copy_seconds
        return peer in self._served and not (is_quiet or is_rested)
