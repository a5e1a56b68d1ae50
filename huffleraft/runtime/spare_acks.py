"""Acknowledgements that no quorum needs wait for a moment before a leader's core hears them.

Until then the core sends that peer no further entries (decision 5).  So the quickest majority takes
part in every round, and the others get the entries of several rounds in one message and one sync.
Whoever answers first belongs to that majority from then on.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from huffleraft.core import AppendEntriesResponse, Event, Leader, NodeId, Received, Server
from huffleraft.runtime.context import Context
from huffleraft.runtime.timers import NEVER

_SECONDS: Final = 0.03
"""How long one waits while the quickest majority answers."""

_LATE_SECONDS: Final = 0.008
"""How long a write waits for that majority before the others are asked."""

_LOAD_SECONDS: Final = 2 * _SECONDS
"""Where spare acknowledgements are further apart, none waits.  It has to exceed `_SECONDS`: the
wait itself puts a peer's next one off by so long."""


class SpareAcks:
    """Holds at most one of each peer, until it is given to *handle*."""

    def __init__(self, context: Context, handle: Callable[[Event], object]) -> None:
        self._context = context
        self._handle = handle
        self._held: dict[NodeId, AppendEntriesResponse] = {}
        self._last_spare = 0, -NEVER  # up to which index, and when
        self._is_loaded = False
        self._held_until = NEVER
        self._awaited = 0, NEVER  # the first index that is not committed, and when that is late

    @property
    def due(self) -> float:
        """When all are to be released."""
        return min(self._held_until, self._awaited[1]) if self._held else NEVER

    def hold(self, ack: AppendEntriesResponse) -> bool:
        """Whether *ack* is kept for now.  Its peer's last one was released before."""
        if not _is_spare(ack, self._context.server):
            return False
        (match, then), now = self._last_spare, self._context.clock.now()
        if ack.match != match:
            self._last_spare, self._is_loaded = (ack.match, now), now - then < _LOAD_SECONDS
        if self._is_loaded:
            self._held[ack.source] = ack
            self._held_until = min(self._held_until, now + _SECONDS)
        return self._is_loaded

    def release(self, peer: NodeId) -> None:
        """Let the core hear that of *peer*, which has more to say, or a client of its own."""
        if peer in self._held:
            self._handle(Received(self._held.pop(peer)))
            if not self._held:
                self._held_until = NEVER

    def release_due(self, now: float) -> None:
        """Let the core hear all, if they have waited enough or the next commit is late."""
        server = self._context.server
        awaited = server.commit_index + 1
        if awaited > server.log.last_index:
            self._awaited = 0, NEVER
        elif awaited != self._awaited[0]:
            self._awaited = awaited, now + _LATE_SECONDS
        if now >= self.due:
            self.release_all()

    def release_all(self) -> None:
        """Let the core hear all."""
        for peer in list(self._held):
            self.release(peer)


def _is_spare(ack: AppendEntriesResponse, server: Server) -> bool:
    """Whether all that *ack* tells is entries which others hold, who with *server* are a quorum."""
    role = server.role
    if not isinstance(role, Leader) or ack.term != server.current_term:
        return False
    holders, is_news = {server.id}, False
    for peer, progress in role.progress:
        if progress.match_index >= ack.match:
            holders.add(peer)
        elif peer == ack.source:
            is_news = ack.read_round <= progress.read_round
    return is_news and server.configuration.is_quorum(holders)
