"""TLS, and binary protocols of which nothing is known. Messages differ only by size and order."""

from __future__ import annotations

from dataclasses import replace
from typing import Final, Literal, TypeAlias

from jepsen_lite.machine.proxy.messages.protocols.pieces import (
    BURST_SECONDS,
    ENDLESS,
    Origin,
    Piece,
    opaque,
)
from jepsen_lite.machine.proxy.messages.protocols.text import is_json, json_piece

_Layout: TypeAlias = tuple[int, int, Literal["big", "little"], int]

_LAYOUTS: Final[tuple[_Layout, ...]] = (
    (0, 4, "big", 4),
    (0, 4, "little", 4),
    (0, 4, "big", 0),
    (0, 4, "little", 0),  # MongoDB
    (0, 8, "big", 8),
    (0, 8, "little", 8),
    (1, 4, "big", 5),
    (3, 4, "big", 8),  # AMQP
    (0, 3, "little", 4),  # MySQL
    (0, 2, "big", 2),
)
"""Common length fields: offset, width, byte order, and the bytes that the length leaves out."""

_FULL_RECORD: Final = 1 << 14
_ALERT: Final = 19
"""The length of the encrypted alert with which TLS 1.3 closes a connection."""
_FINISHED: Final = frozenset({53, 69})
"""The lengths of TLS 1.3's encrypted Finished record, with SHA-256 and with SHA-384."""


class Binary:
    """A message is a frame, if a common length field explains the bytes, or else a burst."""

    def __init__(self) -> None:
        self._layouts = list(_LAYOUTS)  # The one that fitted last comes first.
        self._has_fitted = False

    def read(self, data: bytes, origin: Origin) -> Piece:
        """Return the first piece of *data*."""
        for layout in self._layouts:
            # Zeros are an empty frame in most layouts, so that is no reason to change layouts.
            has_body = _length(data, 0, layout) > max(layout[0] + layout[1], layout[3])
            if (has_body or layout == self._layouts[0]) and _fits(data, layout):
                self._layouts.sort(key=layout.__ne__)
                self._has_fitted = True
                length = _length(data, 0, layout)
                body = data[layout[0] + layout[1] : length]
                if is_json(body):
                    return json_piece(length, body, origin)
                return opaque(length, "binary message")
        length = _length(data, 0, self._layouts[0])
        if (self._has_fitted or length > len(data)) and 4 <= length < 1 << 20:
            return replace(opaque(length, "binary message"), ends_after=BURST_SECONDS)
        return replace(
            opaque(len(data), "binary message"), length=ENDLESS, ends_after=BURST_SECONDS
        )


def _length(data: bytes, at: int, layout: _Layout) -> int:
    offset, width, order, extra = layout
    return max(
        offset + width, int.from_bytes(data[at + offset : at + offset + width], order) + extra
    )


def _fits(data: bytes, layout: _Layout) -> bool:
    """Return whether *data* consists of whole frames, or starts with eight of them."""
    at = 0
    for _ in range(8):
        at += _length(data, at, layout)
        if at >= len(data):
            return at == len(data)
    return True


class Tls:
    """A message is a record of application data, with the records that continue a full one.

    TLS 1.3 disguises the end of its handshake as application data. Those records are recognized by
    their place and length.
    """

    def __init__(self) -> None:
        self._handshake_left = 0  # at most this many more records of the caller
        self._tickets_left = 0
        self._continues = {True: False, False: False}
        self._has_begun = self._owes_response = False

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        if not 20 <= data[0] <= 23:
            raise ValueError("not TLS")
        if len(data) < 6 and self._has_begun:
            return None
        count = int.from_bytes(data[3:5])
        if len(data) < 6 or data[1] != 3 or data[2] > 4 or count > _FULL_RECORD + 2048:
            raise ValueError("not TLS")
        self._has_begun = True
        if data[0] == 22 and origin.is_caller:
            # Only before version 1.3 does the caller send more than its ClientHello like this.
            self._handshake_left, self._tickets_left = (
                (3, 2) if data[5] == 1 and count > 80 else (0, 0)
            )
        if data[0] != 23 or self._is_handshake(count, origin):
            return Piece(5 + count)
        if count == _ALERT and (origin.is_caller or not self._owes_response):
            return Piece(5 + count)
        self._owes_response = origin.is_caller
        continues = self._continues[origin.is_caller]
        self._continues[origin.is_caller] = count >= _FULL_RECORD
        return Piece(5 + count) if continues else opaque(5 + count, "encrypted message")

    def _is_handshake(self, count: int, origin: Origin) -> bool:
        if self._handshake_left:
            if origin.is_caller:
                self._handshake_left = 0 if count in _FINISHED else self._handshake_left - 1
            return True
        if origin.is_caller or not self._tickets_left:
            return False
        is_ticket = count % 16 == 10  # OpenSSL sends two, of 42 bytes and some cipher blocks.
        self._tickets_left = self._tickets_left - 1 if is_ticket else 0
        return is_ticket
