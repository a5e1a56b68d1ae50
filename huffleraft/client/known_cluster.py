"""What a client has seen of one cluster, which each of its requests then asks for."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from huffleraft.node import wire

_POSITION: Final = re.compile(wire.POSITION_PATTERN)


class KnownCluster:
    """A cluster's *identity*, and the latest position in its log that the client has seen.

    A cluster that has gone back in time keeps its identity, but becomes another instance.
    """

    __slots__ = ("_index", "_positions", "headers", "identity")

    def __init__(self, identity: str) -> None:
        self.identity = identity
        self.headers: Mapping[str, str] = {wire.CLUSTER_HEADER: identity}
        """The headers for the next request. They are replaced, and never changed."""
        self._positions: dict[str, str] = {}  # by term and token
        self._index = 0

    def advance(self, position: str, asked: Mapping[str, str]) -> None:
        """Record the *position* of a response, whose request had the headers *asked*.

        The position implies earlier ones of its own leadership, and those that the node has
        checked. Any other one, from a concurrent request, is kept until a node has checked it.
        """
        parts = _POSITION.fullmatch(position)
        if parts is None or (index := int(parts[3])) <= self._index:
            return
        checked = asked.get(wire.POSITION_HEADER, "").split(",")
        kept = {name: one for name, one in self._positions.items() if one not in checked}
        kept[position[: parts.end(2)]] = position
        self._positions, self._index = kept, index
        self.headers = {
            wire.CLUSTER_HEADER: self.identity,
            wire.POSITION_HEADER: ",".join(kept.values()),
        }
