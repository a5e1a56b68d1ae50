"""Frames, which delimit and checksum the bytes in journals and on the network.

A frame has a header of 15 bytes, followed by its payload:

| Bytes | Contents                                  |
|-------|-------------------------------------------|
| 2     | ``hr``                                    |
| 1     | The format version                        |
| 4     | The length of the payload, big-endian     |
| 4     | The CRC-32 of the payload                 |
| 4     | The CRC-32 of the 11 bytes before it      |

The version is 1, except in a packet and in some records of a journal, where it is their format.
"""

from __future__ import annotations

import struct
from typing import Final, TypeVar
from zlib import crc32

from huffleraft.driver.errors import DecodeError, NewerFormatError

_Bytes = TypeVar("_Bytes", bytes, memoryview)

MAGIC: Final = b"hr"
_VERSION: Final = 1
PACKET_FORMAT: Final = 4
_HEADER: Final = struct.Struct(">2sBIII")
_CHECKED: Final = struct.Struct(">2sBII")  # the header without its own checksum
HEADER_SIZE: Final = _HEADER.size


def frame(payload: bytes, version: int = _VERSION) -> bytes:
    """Return *payload* as one frame."""
    checked = _CHECKED.pack(MAGIC, version, len(payload), crc32(payload))
    return checked + crc32(checked).to_bytes(4) + payload


def frame_parts(parts: list[bytes], version: int = _VERSION) -> list[bytes]:
    """Return the parts of the frame whose payload consists of *parts*, without copying them."""
    checksum = 0
    for part in parts:
        checksum = crc32(part, checksum)
    checked = _CHECKED.pack(MAGIC, version, sum(map(len, parts)), checksum)
    return [checked, crc32(checked).to_bytes(4), *parts]


def frame_size(data: bytes | bytearray | memoryview, start: int = 0, newest: int = _VERSION) -> int:
    """Return the size of the frame whose header is at *start*, or raise DecodeError."""
    if len(data) < start + HEADER_SIZE:
        raise DecodeError("the data ends in the middle of a frame's header")
    magic, version, length, _, checksum = _HEADER.unpack_from(data, start)
    if magic != MAGIC or checksum != crc32(data[start : start + HEADER_SIZE - 4]):
        raise DecodeError("the data does not start with a valid frame header")
    if not _VERSION <= version <= newest:
        error = NewerFormatError if version > newest else DecodeError
        raise error(f"the frame has format {version}, and this release reads {newest}")
    return HEADER_SIZE + length  # type: ignore[no-any-return]


def torn_frame_size_max(header: bytes) -> int:
    """Return the largest size that a frame can have if *header* is what a crash left of its header.

    The bytes that were not written read as 0x00, or as 0xFF on some flash disks. Whatever was
    written of the length before them still limits the size.
    """
    written = header.rstrip(header[-1:]) if header.endswith((b"\0", b"\xff")) else b""
    length = written[3:7] if written.startswith(MAGIC) else b""
    return HEADER_SIZE + int.from_bytes(length.ljust(4, b"\xff"))


def unframe(data: _Bytes, newest: int = _VERSION) -> _Bytes:
    """Return the payload of *data*, which must be exactly one frame, or raise DecodeError."""
    if (size := frame_size(data, 0, newest)) != len(data):
        raise DecodeError(f"expected one frame of {size} bytes, but got {len(data)} bytes")
    payload = data[HEADER_SIZE:]
    if crc32(payload) != _HEADER.unpack_from(data)[3]:
        raise DecodeError("the frame's checksum does not match its contents")
    return payload


class FrameReader:
    """Splits a byte stream, such as a TCP connection, into whole packets or messages.

    Use one reader per connection. A frame larger than *max_size* is refused as soon as its header
    arrives. The default is above the largest message that the default `Limits` allow.
    """

    def __init__(self, max_size: int = 16 << 20) -> None:
        self._max_size = max_size
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[bytes]:
        """Add the next bytes of the stream, and return the frames that are now complete.

        Raises DecodeError if the stream is invalid, after which you should close the connection.
        """
        buffer, frames = self._buffer, []
        buffer += data
        while len(buffer) >= HEADER_SIZE:
            if (size := frame_size(buffer, 0, PACKET_FORMAT)) > self._max_size:
                raise DecodeError(f"a frame has {size} bytes, and the limit is {self._max_size}")
            if size > len(buffer):
                break
            frames.append(bytes(buffer[:size]))
            del buffer[:size]
        return frames
