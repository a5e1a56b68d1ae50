"""Logs and counts what the Raft core does.

No other module logs the steps of the Raft protocol. At DEBUG, this module logs one line per step,
in the notation of `huffleraft.notation`. At INFO, it logs each change of role as a sentence.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import TypeAlias

from huffleraft.core import AppendEntriesRequest, Effect, Event, Leader, LogIndex, Received, Server
from huffleraft.notation import render_effect, render_event, render_role_change, render_server

_log = logging.getLogger("huffleraft.node")

Observer: TypeAlias = Callable[[Server, Event, Server, tuple[Effect, ...]], None]
"""A callback for each step of the core. It receives (old state, event, new state, effects)."""


class StepLog:
    """Logs each step of a node's Raft core, and passes the step to *observe* if that is given."""

    def __init__(self, observe: Observer | None) -> None:
        self._observe = observe
        self.campaigns = 0
        """The number of elections in which this node has been a candidate since it started."""
        self.leader_changes = 0
        """How many new leaders this node has seen since it started, including itself."""
        self.first_commit: LogIndex | None = None
        """The log index that the node must apply after startup before it is ready.

        Normally, this is the commit index in the first AppendEntries request from a leader. If this
        node becomes the leader first, it is the index of the first entry in this node's own term.
        """

    def recovered(self, server: Server, _effects: tuple[Effect, ...], _now: float) -> None:
        """Log the start of *server*."""
        _log.info("%s is starting with boot number %d", server.id, server.boot)

    def stepped(
        self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...], _now: float
    ) -> None:
        """Log one step, and update the counters."""
        if self._observe is not None:
            self._observe(old, event, new, effects)
        if _log.isEnabledFor(logging.DEBUG):
            done = "; ".join(render_effect(effect) for effect in effects) or "nothing"
            _log.debug("%s | %s | %s", render_event(event), render_server(new), done)
        if self.first_commit is None:
            self.first_commit = _leaders_commit(new, event)
        vote = new.vote
        if vote is not old.vote and vote.current_term != old.vote.current_term:
            self.campaigns += vote.voted_for == new.id  # a candidate votes for itself
        if new.role is old.role:
            return
        if type(new.role) is not type(old.role) or new.leader != old.leader:
            _log.info("%s", render_role_change(new))
            self.leader_changes += new.leader not in (None, old.leader)


def _leaders_commit(server: Server, event: Event) -> LogIndex | None:
    if isinstance(server.role, Leader):
        return server.role.term_start
    request = event.message if isinstance(event, Received) else None
    if isinstance(request, AppendEntriesRequest) and request.source == server.leader:
        return request.leader_commit
    return None
