"""The position headers, which say which node responded and where it was in the log.

Every response has `Huffleraft-Node`, `Huffleraft-Term` and `Huffleraft-Index`. They help with
debugging, and a history checker needs them. Once the node knows its cluster's identity, every
response also has `Huffleraft-Cluster`.

- A write reports the term and index of its log entry.
- A read reports the index of the state that it read.
- Any other response reports the node's current term and applied index.

`Huffleraft-Position` names the committed entry at that index, for the client to send back (see
`other_cluster`). A node that cannot name that entry yet names an earlier one, or none.

A stale read has two more headers:

- `Huffleraft-Last-Contact` is the number of seconds since the node last heard from its leader. A
  leader reports the seconds since it last heard from a quorum. The header is absent if there has
  been no such contact since the node started.
- `Huffleraft-Lag` is the number of entries that the node knows to be committed but has not applied.
"""

from __future__ import annotations

from typing import Final

from huffleraft.core.types import LogIndex, Term
from huffleraft.driver.history import Position
from huffleraft.node import wire
from huffleraft.node.http.messages import Headers
from huffleraft.node.service.results import ApiOutcome
from huffleraft.node.service.service import Service

_NODE: Final = b"Huffleraft-Node"
_CLUSTER: Final = wire.CLUSTER_HEADER.encode()
_TERM: Final = b"Huffleraft-Term"
_INDEX: Final = b"Huffleraft-Index"
_POSITION: Final = wire.POSITION_HEADER.encode()


class PositionHeaders:
    """Builds the position headers for one node's responses."""

    __slots__ = ("_api", "_known", "_names", "_prefix", "cluster", "node")

    def __init__(self, api: Service) -> None:
        self._api = api
        self.node = (_NODE, api.node_id.encode())
        self.cluster: bytes | None = None
        """The cluster's identity, from the time that `names` has found it."""
        self._names: Headers = ()
        # Most outcomes follow a known position in its term, so theirs have the same prefix.
        self._known, self._prefix = Position(-1, 0, 0), b""

    def names(self) -> Headers:
        """Return the headers that name the node and its cluster. Keep them once both are known."""
        if (identity := self._api.cluster_identity) is None:
            return (self.node,)
        self.cluster = identity.encode()
        self._names = self.node, (_CLUSTER, self.cluster)
        return self._names

    def is_own_cluster(self, identity: bytes) -> bool:
        """Return whether this node knows that *identity* is that of its cluster."""
        return (_CLUSTER, identity) in self.names()

    def at(self, index: LogIndex, term: Term) -> Headers:
        """Return the headers for a response at *index* and *term*."""
        return self._headers(index, term, self._format(self._api.positions.latest(index)))

    def for_outcome(self, outcome: ApiOutcome[object]) -> Headers:
        """Return the headers for the response to an operation that ended with *outcome*.

        Its index must be committed. Otherwise use `at`.
        """
        index, term = outcome.index, outcome.term
        if term == self._known.term and index >= self._known.index:
            position = b"%b%d" % (self._prefix, index)
        else:
            position = self._format(self._api.positions.latest(index, term))
        headers = self._headers(index, term, position)
        if (staleness := outcome.staleness) is None:
            return headers
        if staleness.last_contact is not None:
            headers += ((b"Huffleraft-Last-Contact", b"%.3f" % staleness.last_contact),)
        return (*headers, (b"Huffleraft-Lag", b"%d" % staleness.lag))

    def _headers(self, index: LogIndex, term: Term, position: bytes) -> Headers:
        headers = *(self._names or self.names()), (_TERM, b"%d" % term), (_INDEX, b"%d" % index)
        return (*headers, (_POSITION, position)) if position else headers

    def _format(self, position: Position | None) -> bytes:
        if position is None:
            return b""
        prefix = b"%d-%016x-" % (position.term, position.token)
        if position.token and position.term > self._known.term:
            self._known, self._prefix = position, prefix
        return b"%b%d" % (prefix, position.index)
