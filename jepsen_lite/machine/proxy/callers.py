"""The caller of a proxied connection, and the signature of a function that identifies it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, TypeAlias

Address: TypeAlias = tuple[str, int]


@dataclass(frozen=True, slots=True)
class Caller:
    """The originator of a connection. *source* is the name of a node, or `CLIENTS`.

    *boot* is the node's boot number, if its handshake has one.
    """

    source: str
    boot: int | None = None


STRANGER: Final = Caller("")
"""A caller that sent a malformed handshake. The proxy resets its connection."""

GONE: Final = Caller("(gone)")
"""A caller that closed its socket before the proxy could identify it."""


@dataclass(frozen=True, slots=True)
class Arrival:
    """A new connection: the caller's address, the address that it dialed, and its first bytes."""

    source: Address
    destination: Address
    opening: bytes


Identify: TypeAlias = Callable[[Arrival], Caller | None]
"""Returns the caller of a connection, or None if it is too early to know."""
