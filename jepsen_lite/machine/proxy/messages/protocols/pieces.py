"""What a protocol's reader is given, and what it returns."""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, Protocol

BURST_SECONDS: Final = 0.005
"""Bytes that follow others within this time probably belong to the same message."""

LABEL_WORDS_MAX: Final = 4
"""How many commands of a transaction or a batch appear in its label."""

ENDLESS: Final = 1 << 60
"""The length of a piece that only a pause ends."""

_CLASSES_PER_DOUBLED_BYTES: Final = 8
_BYTES_ADDED: Final = 24
"""Every length counts as this much longer, so that short messages do not get a class each."""

_CLASSES_PER_DOUBLED_VALUES: Final = 4
_EXACT_VALUES_MAX: Final = 16


class Turn(Enum):
    """The place of a piece in a conversation."""

    ALONE = auto()
    PART = auto()
    """The first part of a message that a later piece completes."""
    REQUEST = auto()
    """A request that gets exactly one response, in order."""
    CALL = auto()
    """A request that may get no response."""
    RESPONSE = auto()


@dataclass(frozen=True, slots=True)
class Piece:
    """The next *length* bytes of a stream, which need not all have arrived.

    A piece without a *label*, such as a handshake, is not traced, and neither is its response. The
    label of a response is used only if its request is unknown. If the length is a guess, the piece
    also *ends_after* a pause of that many seconds.
    """

    length: int
    label: str | None = None
    turn: Turn = Turn.ALONE
    size: int = 0
    is_opaque: bool = False
    ends_after: float = math.inf


@dataclass(frozen=True, slots=True)
class Origin:
    """Who sent some bytes, and how many seconds after its previous ones.

    *pause* is infinite if the other side has sent something in between.
    """

    is_caller: bool
    pause: float

    @property
    def is_burst(self) -> bool:
        """Whether the bytes came so soon that they probably continue the previous ones."""
        return self.pause <= BURST_SECONDS


class Reader(Protocol):
    """Reads both directions of one connection."""

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*, or None to wait for more.

        Raise ValueError if *data* does not follow the protocol.
        """
        ...


def byte_class(count: int) -> int:
    """Return the size class of *count* bytes. Each class is about 9 % wider than the last."""
    return int(_CLASSES_PER_DOUBLED_BYTES * math.log2(1 + count / _BYTES_ADDED))


def value_class(count: int) -> int:
    """Return the size class of *count* values, which is exact for small messages."""
    if count <= _EXACT_VALUES_MAX:
        return count
    return int(_CLASSES_PER_DOUBLED_VALUES * math.log2(count))


def opaque(length: int, label: str) -> Piece:
    """Return a message of which only the *length* is known."""
    return Piece(length, label, size=byte_class(length), is_opaque=True)
