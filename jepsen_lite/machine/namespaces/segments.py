"""Read the TCP segment in an IPv4 packet, and turn it into a reset. See RFC 9293, section 3.1."""

from __future__ import annotations

import socket
import struct
from typing import Final

_SYN: Final = 0x02
_RST: Final = 0x04
_ACK: Final = 0x10
_HEADER_BYTES: Final = 20


def segment_of(packet: bytes) -> bytes | None:
    """Return the TCP segment in *packet*, or None if it holds something else."""
    segment = packet[4 * (packet[0] & 0xF) :]
    return segment if packet[9] == socket.IPPROTO_TCP and len(segment) >= _HEADER_BYTES else None


def has_data(segment: bytes) -> bool:
    """Return whether *segment* is more than a header."""
    return len(segment) > 4 * (segment[12] >> 4)


def opens_connection(segment: bytes) -> bool:
    """Return whether *segment* is the first of a handshake."""
    return segment[13] & (_SYN | _ACK) == _SYN


def as_reset(packet: bytes, segment: bytes) -> bytes:
    """Return a packet that resets the connection at the receiver, in place of *packet*.

    The sender is reset in turn when it sends *segment* again.
    """
    addresses, protocol = packet[12:20], socket.IPPROTO_TCP
    tcp = segment[:8] + struct.pack("!IBBH", 0, _HEADER_BYTES // 4 << 4, _RST, 0)
    tcp += _checksum(addresses + struct.pack("!HH", protocol, _HEADER_BYTES) + tcp) + bytes(2)
    ip = struct.pack("!BBHIBB", 0x45, 0, 2 * _HEADER_BYTES, 0, 64, protocol)
    return ip + _checksum(ip + addresses) + addresses + tcp


def _checksum(data: bytes) -> bytes:
    """Return the complement of the one's complement sum of the 16-bit words in *data*."""
    return (-int.from_bytes(data) % 0xFFFF).to_bytes(2)
