"""Value types for the network: directed links, ways to heal them, and traffic reports."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Final

CLIENTS: Final = "clients"
"""The link endpoint that represents all clients."""

STALL_SECONDS_MAX: Final = 60.0


@dataclass(frozen=True, slots=True, order=True)
class Link:
    """A directed link: all traffic from *source* to *target*, over any connection."""

    source: str
    target: str

    def __str__(self) -> str:
        return f"{self.source}>{self.target}"


class Fate(Enum):
    """The fate of a cut link's held data when the link heals."""

    DELIVER = "deliver"
    """The data is delivered late, in order."""
    RESET = "reset"
    """Every connection with held data is reset at both ends, and that data is lost."""


@dataclass(frozen=True, slots=True)
class Disturbance:
    """About one in *every* messages on a link stalls its connection for up to *seconds*.

    If *resets* is true, the message is then lost and the connection is reset. A message is whatever
    the network reads from a socket at once.
    """

    every: int
    seconds: float
    resets: bool


@dataclass(frozen=True, slots=True)
class LinkReport:
    """The traffic counters of one link since the proxy started.

    - `connections` counts the connections that the link's source opened.
    - `resets` counts the connections that were reset when the link healed.
    - `bytes_held` counts the bytes in flight while the link was cut. A connection that was opened
      before its caller sent anything counts as one byte, like TCP's SYN.
    - `bytes_delayed` counts the bytes sent while the link was delayed.
    - `bytes_passed` counts the bytes forwarded to the link's target.
    - `packets_dropped` counts the packets that faults dropped. Only namespaces drop packets.
    - `messages_hit` counts the messages that a `Disturbance` or a trap stalled or lost.
    - `open_streams` counts the proxy's connections that use the link now, in either direction.
    - `errors_in_a_row` counts the error responses since the last message that was none.
    """

    link: Link
    connections: int
    resets: int
    bytes_passed: int
    bytes_held: int
    bytes_delayed: int
    packets_dropped: int = 0
    messages_hit: int = 0
    open_streams: int = field(default=0, compare=False)
    errors_in_a_row: int = field(default=0, compare=False)


@dataclass(frozen=True, slots=True)
class PeerConnection:
    """A connection that the proxy made to the node *target* on behalf of the node *source*.

    *boot* is the boot number of *source*. *port* is the proxy's local port, which *target* sees as
    the remote port.
    """

    source: str
    boot: int
    target: str
    port: int


@dataclass(frozen=True, slots=True)
class ProxyReport:
    """The proxy's traffic statistics, and the peer connections that it has made.

    `strangers` counts connections that were rejected for a malformed handshake or an unknown node
    id, or because their caller had already gone during a cut.
    """

    links: tuple[LinkReport, ...]
    peer_connections: tuple[PeerConnection, ...]
    strangers: int

    def responders_since(self, before: ProxyReport) -> tuple[str, ...]:
        """Return the nodes that have sent anything to a client since the report *before*."""
        return tuple(
            one.link.source
            for one in self.links
            if one.link.target == CLIENTS and one.bytes_passed > before.of(one.link).bytes_passed
        )

    def of(self, link: Link) -> LinkReport:
        """Return the counters of *link*, which are all zero if it was never used."""
        for report in self.links:
            if report.link == link:
                return report
        return LinkReport(link, 0, 0, 0, 0, 0)
