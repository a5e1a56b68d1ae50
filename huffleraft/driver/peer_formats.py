"""Finds out which packet format each peer of a `Replica` reads.

Earlier releases raise an error for a later format, and earlier formats lack some or all of the
passport. So a peer whose format is unknown gets no message, but only a greeting in the latest
format that it is known to read. In format 1 it also gets a *probe*, which every release answers:

| Release | Its format | Final answer |
|--|--|--|
| This one | 3 | a greeting in format 3 |
| 0.5.0 | 2 | a greeting in format 2, without `reads_later_format` |
| 0.4.0 | 1 | a greeting in format 1, with its origin, and a `ProbeAnswer` |
| 0.3.0 | 1 | only a `ProbeAnswer` |

Two members of this release therefore never exchange a message without the whole passport.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from huffleraft.driver.frames import PACKET_FORMAT
from huffleraft.driver.packets import Greeting, Packet, ProbeAnswer

_ANSWERS_WITHOUT_GREETING: Final = 5
"""After this many, the peer is taken for release 0.3.0, and not for one whose greeting was lost."""


@dataclass(slots=True)
class PeerFormat:
    """The evidence about one peer's release, gathered from its packets."""

    version: int = 1
    is_settled: bool = False
    """Whether the peer reads no later format than *version*."""
    answers: int = 0

    def raise_to(self, version: int) -> None:
        """Take note that the peer reads *version*."""
        if version > self.version:
            self.version, self.is_settled = min(version, PACKET_FORMAT), version >= PACKET_FORMAT

    def learn(self, packet: Packet) -> None:
        """Take note of *packet*. A member can go back to release 0.5.0, but no further."""
        body = packet.body
        reads = packet.format + (isinstance(body, Greeting) and body.reads_later_format)
        if reads == packet.format == 2 < self.version:
            self.version, self.is_settled = 2, False
        self.raise_to(reads)
        if reads == packet.format == self.version:
            self.answers += isinstance(body, ProbeAnswer)
            has_no_greetings = reads == 1 and self.answers >= _ANSWERS_WITHOUT_GREETING
            self.is_settled |= isinstance(body, Greeting) or has_no_greetings
