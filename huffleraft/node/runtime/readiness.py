"""Reports to the driver which nodes cannot serve clients, so that they do not lead.

There are four such cases:

- A node that is installing a snapshot sends `Restoring` to its peers about twice per heartbeat. A
  notice expires unless it is repeated, and ends with its connection, so no lost message or restart
  leaves a node marked.
- A node whose version of a replicated class cannot run a command sends the same notice.
- A follower has a backlog if it needs longer than an election timeout to apply its log. That
  matters only if another node could do better. So it sends the same notice to the other followers,
  and those that are current respond with the opposite one. Only while a voter responds does it tell
  its driver and its leader. If all have a backlog, elections and transfers therefore ignore it.
- A leader that is stuck reports only to its own driver, which then transfers the leadership. A
  backlog is no reason for that, because a successor would soon have the same one.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from huffleraft.core import Leader, NodeId
from huffleraft.driver import Driver
from huffleraft.node.codec.peer_messages import Restoring
from huffleraft.node.runtime.backlog import Backlog
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.stuck_leader import StuckLeader


class ReadinessNotices:
    """Sends and receives `Restoring`. `huffleraft.core.policies.readiness` has the policy."""

    def __init__(
        self, context: Context, driver: Driver, fresh_as_of: Callable[[], float | None]
    ) -> None:
        self._context, self._driver, self._fresh_as_of = context, driver, fresh_as_of
        self._stuck = StuckLeader(context)
        self._backlog = Backlog(context.settings.heartbeat)
        self._is_ready = True
        self._is_behind = False
        """Whether this node is installing a snapshot, or follows and has a backlog."""
        self._unready_until: dict[NodeId, float] = {}
        self._current_until: dict[NodeId, float] = {}
        self.due = math.inf
        """When the notices must be repeated."""

    def receive(self, peer: NodeId, notice: Restoring) -> None:
        """Take note of whether *peer* is behind. If only the peer is, let it know."""
        context = self._context
        expiry = context.clock.now() + context.settings.election_max
        self._driver.peer_ready(peer, not notice.is_restoring)
        if notice.is_restoring:
            self._unready_until[peer] = expiry
            self._current_until.pop(peer, None)
            if self._could_take_over():
                self._send(peer, is_behind=False)
        elif self._is_behind and peer in context.server.configuration.electors:
            self._current_until[peer] = expiry

    def is_ready(self, peer: NodeId) -> bool:
        """Return whether *peer* has not said lately that it cannot lead."""
        return peer not in self._unready_until

    def forget(self, peer: NodeId) -> None:
        """Forget that *peer* is behind, until it says so again."""
        self._unready_until.pop(peer, None)
        self._driver.peer_ready(peer, True)

    def update(self, now: float, *, is_closed: bool) -> None:
        """Report this node's own state, and forget the notices that have expired."""
        context, server = self._context, self._context.server
        self._forget_expired(now)
        applied = context.machine.last_applied
        self._backlog.measure(now, applied, server.last_applied)
        is_restoring = applied < (server.snapshot.last_included_index if server.snapshot else 0)
        is_restoring |= context.batching is not None and context.batching.mismatch is not None
        has_backlog = self._backlog.seconds > context.settings.election_max
        is_behind = is_restoring or (has_backlog and not isinstance(server.role, Leader))
        defers = is_restoring or (is_behind and self._knows_a_current_voter())
        # A successor with an older class hands over at once, and must not choose a node that stops.
        is_leaving = is_closed and context.batching is not None and server.leader != server.id
        is_ready = not (self._stuck.must_give_way(now) or defers or is_leaving)
        has_news = is_behind != self._is_behind or (is_behind and is_ready != self._is_ready)
        if is_ready != self._is_ready:
            self._is_ready = is_ready
            self._driver.set_ready(is_ready, now)
        if has_news or now >= self.due:
            self._is_behind = is_behind
            self.due = now + context.settings.heartbeat / 2 if is_behind else math.inf
            for peer in server.peers:
                self._send(peer, is_behind=defers if peer == server.leader else is_behind)

    def _could_take_over(self) -> bool:
        """Whether this node follows, and was up to date less than an election timeout ago."""
        context, fresh = self._context, self._fresh_as_of()
        if self._is_behind or isinstance(context.server.role, Leader) or fresh is None:
            return False
        return context.clock.now() - fresh < context.settings.election_max

    def _knows_a_current_voter(self) -> bool:
        server, reaches = self._context.server, self._context.network.reaches
        return any(peer != server.leader and reaches(peer) for peer in self._current_until)

    def _send(self, peer: NodeId, *, is_behind: bool) -> None:
        self._context.network.send(peer, Restoring(is_behind))

    def _forget_expired(self, now: float) -> None:
        if self._unready_until:
            for peer in [peer for peer, expiry in self._unready_until.items() if expiry <= now]:
                self.forget(peer)
        if self._current_until:
            lasting = self._current_until.items()
            self._current_until = {peer: expiry for peer, expiry in lasting if expiry > now}
