"""Where a `Replica` sends its packets."""

from __future__ import annotations

from typing import Final

from huffleraft.core import ConfigurationChanged, LogIndex, NodeId

_HEARD_MAX: Final = 256


class Addresses:
    """The addresses of a server's peers, learned from the configuration and from their packets.

    *own* is the address at which this server listens, or "" to take it from the configuration.
    """

    def __init__(self, node_id: NodeId, own: str = "") -> None:
        self._node_id = node_id
        self._configured: dict[NodeId, str] = {}
        self._heard: dict[NodeId, str] = {}
        self._is_own_given = bool(own)
        self._index: LogIndex = 0
        self.own = own
        """The reply address for this server's packets, or "" while it is unknown."""

    def configure(self, change: ConfigurationChanged, index: LogIndex = 0) -> None:
        """Use the addresses of a new configuration, which is at *index* in the log."""
        before, self._configured = self._configured, dict(change.leaving)
        self._configured.update(change.configuration.addresses)
        is_truncation, self._index = index < self._index, index
        for node, address in self._configured.items():
            # A server does not move back because the entry with its new address was truncated.
            if address == before.get(node) or (is_truncation and node in before):
                continue
            if node == self._node_id and not self._is_own_given:
                self.own = address
            elif self._heard.get(node) == before.get(node):
                self._heard.pop(node, None)

    def heard(self, peer: NodeId, address: str) -> None:
        """Remember the reply address in a packet from *peer*."""
        if address:
            self._heard.pop(peer, None)
            self._heard[peer] = address
        if len(self._heard) > _HEARD_MAX:
            del self._heard[next(iter(self._heard))]

    def of(self, peer: NodeId) -> tuple[str, ...]:
        """Return the addresses to which a packet for *peer* must be sent.

        If our configuration and the peer's packets disagree, either may be out of date, whatever
        the roles of the two servers. Packets then go to both addresses, until the two agree again.
        """
        heard, configured = self._heard.get(peer), self._configured.get(peer)
        if heard is None or heard == configured:
            return () if configured is None else (configured,)
        return (heard,) if configured is None else (configured, heard)
