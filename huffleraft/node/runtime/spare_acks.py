"""An optimization: a busy leader briefly delays acknowledgements that its quorum does not need.

An acknowledgement is "spare" if a quorum already has the entries that it confirms. The core sends a
follower no further entries until it has seen the follower's acknowledgement (decision 5). Delaying
spare acknowledgements therefore means that only the fastest majority takes part in every
replication round. The other followers receive the entries of several rounds in one message, and
write them with one disk sync. The fastest majority is not fixed: it consists of whichever followers
respond first.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from huffleraft.core import AppendEntriesResponse, Event, Leader, NodeId, Received, Server
from huffleraft.driver.timers import NEVER
from huffleraft.node.runtime.context import Context

_HOLD_SECONDS: Final = 0.03
"""The longest time for which a spare acknowledgement is held, in seconds.

It is released sooner if commits stall (see `_LATE_SECONDS`).
"""

_LATE_SECONDS: Final = 0.008
"""If an entry stays uncommitted for this many seconds, the held acknowledgements are released."""

_LOAD_SECONDS: Final = 2 * _HOLD_SECONDS
"""Spare acknowledgements are held only if they arrive less than this many seconds apart.

A longer gap indicates low load. The value must exceed `_HOLD_SECONDS`, because holding a peer's
acknowledgement delays its next acknowledgement by up to `_HOLD_SECONDS`. That delay must not be
mistaken for low load.
"""


class SpareAcks:
    """Holds at most one spare acknowledgement per peer, and later passes it to *handle*."""

    def __init__(self, context: Context, handle: Callable[[Event], object]) -> None:
        self._context = context
        self._handle = handle
        self._held: dict[NodeId, AppendEntriesResponse] = {}
        self._last_spare = 0, -NEVER  # the match index of the last spare ack, and its arrival time
        self._is_loaded = False
        self._held_until = NEVER
        self._awaited = 0, NEVER  # the first uncommitted index, and when its commit is overdue

    @property
    def due(self) -> float:
        """The time at which all held acknowledgements must be released."""
        return min(self._held_until, self._awaited[1]) if self._held else NEVER

    def hold(self, ack: AppendEntriesResponse) -> bool:
        """Hold *ack* back if it is spare and the leader is busy. Return whether it was held.

        The caller must first release any earlier acknowledgement from the same peer.
        """
        if not _is_spare(ack, self._context.server):
            return False
        (match, then), now = self._last_spare, self._context.clock.now()
        if ack.match != match:
            self._last_spare, self._is_loaded = (ack.match, now), now - then < _LOAD_SECONDS
        if self._is_loaded:
            self._held[ack.source] = ack
            self._held_until = min(self._held_until, now + _HOLD_SECONDS)
        return self._is_loaded

    def release(self, peer: NodeId) -> None:
        """Pass the acknowledgement held for *peer*, if any, to the core.

        This is called whenever the peer sends another message, such as a forwarded client request.
        """
        if peer in self._held:
            self._handle(Received(self._held.pop(peer)))
            if not self._held:
                self._held_until = NEVER

    def release_due(self, now: float) -> None:
        """Release the held acknowledgements if their delay has expired or a commit is overdue."""
        server = self._context.server
        awaited = server.commit_index + 1
        if awaited > server.log.last_index:
            self._awaited = 0, NEVER
        elif awaited != self._awaited[0]:
            self._awaited = awaited, now + _LATE_SECONDS
        if now >= self.due:
            self.release_all()

    def release_all(self) -> None:
        """Pass all held acknowledgements to the core."""
        for peer in list(self._held):
            self.release(peer)


def _is_spare(ack: AppendEntriesResponse, server: Server) -> bool:
    """Return whether *ack* only confirms entries that a quorum, counting *server*, already has."""
    role = server.role
    if not isinstance(role, Leader) or ack.term != server.current_term:
        return False
    replicas, is_news = {server.id}, False
    for peer, progress in role.progress:
        if progress.match_index >= ack.match:
            replicas.add(peer)
        elif peer == ack.source:
            is_news = ack.read_round <= progress.read_round
    return is_news and server.configuration.is_quorum(replicas)
