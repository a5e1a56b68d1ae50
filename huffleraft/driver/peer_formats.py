"""Finds out which packet format each peer of a `Replica` reads.

Earlier releases raise an error for a packet of format 2, and a packet of format 1 has no passport.
So a peer whose format is unknown gets no message, but only a *probe*, which every release answers:

| Release | Answer |
|--|--|
| This one | a greeting in format 2 |
| 0.4.0 | a greeting in format 1, with its origin, and a `ProbeAnswer` |
| 0.3.0 | only a `ProbeAnswer` |

Two members of this release therefore never exchange a message without a passport.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from huffleraft.driver.packets import Greeting, Packet, ProbeAnswer

_ANSWERS_WITHOUT_GREETING: Final = 5
"""After this many, the peer is taken for release 0.3.0, and not for one whose greeting was lost."""


@dataclass(slots=True)
class PeerFormat:
    """The evidence about one peer's release, gathered from its packets."""

    version: int | None = None
    answers: int = 0

    def learn(self, packet: Packet) -> None:
        """Take note of *packet*. The version never falls, because old packets may arrive late."""
        body = packet.body
        if packet.sender is not None or (isinstance(body, Greeting) and body.reads_format_2):
            self.version = 2
        elif self.version is None:
            self.answers += isinstance(body, ProbeAnswer)
            if isinstance(body, Greeting) or self.answers >= _ANSWERS_WITHOUT_GREETING:
                self.version = 1
