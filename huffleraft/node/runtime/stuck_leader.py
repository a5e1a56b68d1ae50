"""Detects a leader that refuses every write, and is not recovering.

The core notices a stalled disk by a log write that stays pending. But a leader refuses writes
before they reach the core while its disk is full, or while too many entries wait to be applied. If
no log write was pending when that began, the core sees a healthy, idle leader.
"""

from __future__ import annotations

from huffleraft.core import Leader, LogIndex
from huffleraft.core.policies.giving_way import is_replaceable
from huffleraft.node.runtime.context import Context

_STUCK_TIMEOUTS = 3
"""For how many election timeouts a leader may refuse writes and apply nothing."""


class StuckLeader:
    """Measures for how long this node has led, refused writes and applied nothing."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._stuck_at: LogIndex | None = None
        self._deadline = 0.0

    def must_give_way(self, now: float) -> bool:
        """Return whether that has lasted too long, and the other voters are a quorum."""
        context = self._context
        server, applied = context.server, context.machine.last_applied
        if not (isinstance(server.role, Leader) and (context.space.waiting or context.has_backlog)):
            self._stuck_at = None
            return False
        if applied != self._stuck_at:
            self._stuck_at = applied
            self._deadline = now + _STUCK_TIMEOUTS * context.settings.election_max
        return now >= self._deadline and is_replaceable(server)
