"""Read the TCP segments in IPv4 packets, and build resets. See RFC 9293, section 3.1."""

from __future__ import annotations

import socket
import struct
from typing import Final, TypeAlias

from jepsen_lite.machine.proxy.callers import Address

Flow: TypeAlias = bytes
"""One direction of a connection: both hosts and then both ports, with the source first."""

_SYN: Final = 0x02
_RST: Final = 0x04
_ACK: Final = 0x10
_HEADER_BYTES: Final = 20


def segment_of(packet: bytes) -> bytes | None:
    """Return the TCP segment in *packet*, or None if it holds something else."""
    segment = packet[4 * (packet[0] & 0xF) :]
    return segment if packet[9] == socket.IPPROTO_TCP and len(segment) >= _HEADER_BYTES else None


def flow_of(packet: bytes, segment: bytes) -> Flow:
    """Return the flow to which *packet* belongs."""
    return packet[12:20] + segment[:4]


def flow_between(source: Address, target: Address) -> Flow:
    """Return the flow from *source* to *target*."""
    hosts = socket.inet_aton(source[0]) + socket.inet_aton(target[0])
    return hosts + struct.pack("!HH", source[1], target[1])


def opposite(flow: Flow) -> Flow:
    """Return the other direction of the same connection."""
    return flow[4:8] + flow[:4] + flow[10:] + flow[8:10]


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
    return _packet(flow_of(packet, segment), segment[4:8], _RST)


def reset_for(packet: bytes, segment: bytes) -> bytes | None:
    """Return the reply of a host that has forgotten the connection of *packet*, if it has one."""
    if segment[13] & (_RST | _ACK) != _ACK:
        return None
    return _packet(opposite(flow_of(packet, segment)), segment[8:12], _RST)


def stray_syn(flow: Flow) -> bytes:
    """Return a packet to which even an idle connection replies. See RFC 5961, section 4."""
    return _packet(flow, bytes(4), _SYN)


def _packet(flow: Flow, sequence: bytes, flags: int) -> bytes:
    addresses, protocol = flow[:8], socket.IPPROTO_TCP
    tcp = flow[8:] + sequence + struct.pack("!IBBH", 0, _HEADER_BYTES // 4 << 4, flags, 0)
    tcp += _checksum(addresses + struct.pack("!HH", protocol, _HEADER_BYTES) + tcp) + bytes(2)
    ip = struct.pack("!BBHIBB", 0x45, 0, 2 * _HEADER_BYTES, 0, 64, protocol)
    return ip + _checksum(ip + addresses) + addresses + tcp


def _checksum(data: bytes) -> bytes:
    """Return the complement of the one's complement sum of the 16-bit words in *data*."""
    return (-int.from_bytes(data) % 0xFFFF).to_bytes(2)
