"""Reports to the driver which nodes cannot serve clients, so that they do not lead.

A node that is installing a snapshot sends `Restoring` to its peers about once per heartbeat. A
notice expires unless it is repeated, so neither a lost message nor a restart leaves a node marked.
A leader that is stuck reports only to its own driver, which then transfers the leadership.
"""

from __future__ import annotations

from huffleraft.codec.peer_messages import RESTORING_SINCE, Restoring
from huffleraft.core import NodeId
from huffleraft.driver import Driver
from huffleraft.ports import VersionAwareNetwork
from huffleraft.runtime.context import Context
from huffleraft.runtime.stuck_leader import StuckLeader


class ReadinessNotices:
    """Sends and receives `Restoring`. `huffleraft.core.policies.readiness` has the policy."""

    def __init__(self, context: Context, driver: Driver) -> None:
        self._context, self._driver = context, driver
        network = context.network
        self._versions = network if isinstance(network, VersionAwareNetwork) else None
        self._stuck = StuckLeader(context)
        self._is_ready = True
        self._is_restoring = False
        self._repeat_at = 0.0
        self._expiries: dict[NodeId, float] = {}

    def receive(self, peer: NodeId, notice: Restoring) -> None:
        """Take note of whether *peer* is restoring."""
        self._driver.peer_ready(peer, not notice.is_restoring)
        self._expiries[peer] = self._context.clock.now() + self._context.settings.election_max

    def update(self, now: float) -> None:
        """Report this node's own state, and forget the notices that have expired."""
        context, snapshot = self._context, self._context.server.snapshot
        included = snapshot.last_included_index if snapshot else 0
        is_restoring = context.machine.last_applied < included
        is_ready = not (self._stuck.must_give_way(now) or is_restoring)
        if is_ready != self._is_ready:
            self._is_ready = is_ready
            self._driver.set_ready(is_ready, now)
        if is_restoring != self._is_restoring or (is_restoring and now >= self._repeat_at):
            self._is_restoring, self._repeat_at = is_restoring, now + context.settings.heartbeat / 2
            for peer in context.server.peers:
                if self._versions and (self._versions.peer_version(peer) or 0) >= RESTORING_SINCE:
                    context.network.send(peer, Restoring(is_restoring))
        if self._expiries:
            for peer in [peer for peer, expiry in self._expiries.items() if expiry <= now]:
                del self._expiries[peer]
                self._driver.peer_ready(peer, True)
