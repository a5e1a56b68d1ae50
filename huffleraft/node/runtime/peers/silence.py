"""Decides when a link may have died without a sign, and logs why it is redialled.

A firewall that has forgotten a connection drops its packets. A broken proxy even acknowledges them.
The sender cannot notice that on the link itself, because nothing ever comes back on it. But the
peer has a link to us, which carries at least keepalives. So the two ends work together:

1. A node that hears nothing from a peer for `link_dead` replaces its own link to that peer.
2. It dials the new connection before it closes the old one. A peer that sees such an overlap learns
   that it may not have been heard, and replaces its link too. An ordinary reconnection has no
   overlap, and so leaves the other direction alone.
"""

from __future__ import annotations

import logging
from enum import Enum, auto

from huffleraft.core.types import NodeId
from huffleraft.node.runtime.peers.incoming import IncomingLink
from huffleraft.node.settings import NodeSettings

_log = logging.getLogger("huffleraft.links")


class Doubt(Enum):
    """A reason to replace a connection that is still open."""

    PEER_IS_SILENT = auto()
    """The peer's connection to us is open, but carries nothing."""
    PEER_IS_NOT_CONNECTED = auto()
    """The peer has no connection to us. That is normal while it does not know that we exist."""
    PEER_REDIALLED = auto()


class Silence:
    """Judges the link to *peer* by the peer's own connection to this node."""

    def __init__(self, peer: NodeId, settings: NodeSettings) -> None:
        self._peer, self._settings = peer, settings
        self._connected_at = 0.0
        self._trusted_at = 0.0
        """When the link was last new, or the peer was last seen to have a connection to us."""
        self._has_logged_absence = False

    def connected(self, now: float) -> None:
        """Take note that the link has a new connection."""
        self._connected_at = self._trusted_at = now

    def inspect(self, now: float, incoming: IncomingLink | None) -> Doubt | None:
        """Return why to replace the link, if nothing has come from the peer for `link_dead`."""
        oldest = now - self._settings.link_dead
        if incoming is None:
            return Doubt.PEER_IS_NOT_CONNECTED if self._trusted_at < oldest else None
        self._trusted_at, self._has_logged_absence = now, False
        return None if incoming.heard_since(oldest) else Doubt.PEER_IS_SILENT

    def peer_redialled(self, now: float) -> Doubt | None:
        """Return a doubt, unless the peer may only be responding to our own new connection.

        Without that exception, two nodes could replace their links in turn for ever. A response
        comes after one handshake, whereas the peer needs `link_dead` to find a link silent.
        """
        may_be_a_response = now - self._connected_at < self._settings.link_dead / 2
        return None if may_be_a_response else Doubt.PEER_REDIALLED

    def log(self, doubt: Doubt) -> None:
        """Log that the link is redialled because of *doubt*."""
        peer, seconds = self._peer, self._settings.link_dead
        if doubt is Doubt.PEER_IS_SILENT:
            _log.warning("redialling %s: nothing has arrived from it for %g s", peer, seconds)
        elif doubt is Doubt.PEER_REDIALLED:
            _log.info("redialling %s: it has redialled, so our messages may not arrive", peer)
        elif not self._has_logged_absence:
            self._has_logged_absence = True
            _log.info("redialling %s: it has not connected to this node for %g s", peer, seconds)

    def log_unaccepted_data(self) -> None:
        """Log that the link is redialled because the peer takes nothing from it."""
        seconds = self._settings.link_dead
        _log.warning("redialling %s: it has accepted no data for %g s", self._peer, seconds)
