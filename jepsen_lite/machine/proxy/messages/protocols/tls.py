"""TLS, whose messages differ only by size and order. The names are those of RFC 8446."""

from __future__ import annotations

from typing import Final

from jepsen_lite.machine.proxy.messages.protocols.pieces import Origin, Piece, opaque

# A record starts with its content type, a major and a minor version, and a length of two bytes.
_HEADER_BYTES: Final = 5
_CONTENT_TYPES: Final = range(20, 24)
_HANDSHAKE: Final = 22
_APPLICATION_DATA: Final = 23
_MAJOR_VERSION: Final = 3
_MINOR_VERSION_MAX: Final = 4

_FULL_RECORD: Final = 1 << 14
_RECORD_MAX: Final = _FULL_RECORD + 2048
"""The length of a full record, with as much as its encryption may add."""

_CLIENT_HELLO: Final = 1
"""The first byte of the body of a ClientHello."""
_SHORT_HANDSHAKE_MAX: Final = 80
"""A record of the handshake up to this length is not a ClientHello, whatever its first byte."""

_ALERT: Final = 19
"""The length of the encrypted alert with which TLS 1.3 closes a connection."""
_FINISHED: Final = frozenset({53, 69})
"""The lengths of TLS 1.3's encrypted Finished record, with SHA-256 and with SHA-384."""
_CALLER_RECORDS_MAX: Final = 3
"""The caller ends its handshake with Finished, after a Certificate and its proof if it has one."""

# After the handshake, OpenSSL sends two session tickets, of 42 bytes and some cipher blocks.
_TICKETS: Final = 2
_TICKET_BYTES_MIN: Final = 42
_BLOCK_BYTES: Final = 16


class Tls:
    """A message is a record of application data, with the records that continue a full one.

    TLS 1.3 disguises the end of its handshake as application data. Those records are recognized by
    their place and length.
    """

    def __init__(self) -> None:
        self._has_begun = False
        """Whether a valid header has been seen, so that an incomplete one is worth waiting for."""
        self._handshake_left = 0
        """At most this many more records of the caller belong to the handshake."""
        self._tickets_left = 0
        """At most this many more records of the server are session tickets."""
        self._continues = {True: False, False: False}
        """For each value of `Origin.is_caller`, whether that side's latest record was full."""
        self._owes_response = False
        """Whether the latest application data came from the caller."""

    def read(self, data: bytes, origin: Origin) -> Piece | None:
        """Return the first piece of *data*."""
        kind = data[0]
        has_body = len(data) > _HEADER_BYTES
        if kind not in _CONTENT_TYPES or not (has_body or self._has_begun):
            raise ValueError("not TLS")
        if not has_body:
            return None
        major, minor, count = data[1], data[2], int.from_bytes(data[3:_HEADER_BYTES])
        if major != _MAJOR_VERSION or minor > _MINOR_VERSION_MAX or count > _RECORD_MAX:
            raise ValueError("not TLS")
        self._has_begun = True
        if kind == _HANDSHAKE and origin.is_caller:
            # Only before version 1.3 does the caller send more than its ClientHello like this.
            is_hello = data[_HEADER_BYTES] == _CLIENT_HELLO and count > _SHORT_HANDSHAKE_MAX
            self._handshake_left = _CALLER_RECORDS_MAX if is_hello else 0
            self._tickets_left = _TICKETS if is_hello else 0
        length = _HEADER_BYTES + count
        if kind != _APPLICATION_DATA or self._is_handshake(count, origin):
            return Piece(length)
        if count == _ALERT and (origin.is_caller or not self._owes_response):
            return Piece(length)
        self._owes_response = origin.is_caller
        continues = self._continues[origin.is_caller]
        self._continues[origin.is_caller] = count >= _FULL_RECORD
        return Piece(length) if continues else opaque(length, "encrypted message")

    def _is_handshake(self, count: int, origin: Origin) -> bool:
        """Note a record of *count* bytes of application data. Return whether that is a disguise."""
        if self._handshake_left:
            if origin.is_caller:
                self._handshake_left = 0 if count in _FINISHED else self._handshake_left - 1
            return True
        if origin.is_caller or not self._tickets_left:
            return False
        is_ticket = (count - _TICKET_BYTES_MIN) % _BLOCK_BYTES == 0
        self._tickets_left = self._tickets_left - 1 if is_ticket else 0
        return is_ticket
