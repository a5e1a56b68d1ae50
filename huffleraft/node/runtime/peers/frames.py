"""Framing: how messages are delimited in the byte stream between two nodes.

A connection starts with `MAGIC`. No HTTP request starts with those bytes, so peers and clients can
share a port. Each frame that follows consists of a four-byte big-endian length and a MessagePack
body of that length. A frame of length 0 is a keepalive. The length is checked before the body is
buffered, so a peer cannot make a node allocate more memory than the limit allows.
"""

from __future__ import annotations

import struct
from typing import Final

from huffleraft.errors import FrameInvalid

MAGIC: Final = b"\x00HUF"
"""The first bytes that each end of a peer connection sends."""

FRAME_BYTES_MAX: Final = 8 << 20
"""The maximum size of a frame's body. The largest AppendEntries request fits comfortably."""

KEEPALIVE: Final = b"\x00\x00\x00\x00"
"""An empty frame, which is sent to show that an idle connection is still alive."""

_LENGTH = struct.Struct(">I")


def framed(body: bytes) -> bytes:
    """Prefix *body* with its length. Raise ValueError if it is too long, which would be a bug."""
    if len(body) > FRAME_BYTES_MAX:
        raise ValueError(f"a frame has {len(body)} bytes, but only {FRAME_BYTES_MAX} are allowed")
    return _LENGTH.pack(len(body)) + body


class FrameReader:
    """Splits a byte stream into the bodies of its frames. It does no I/O itself.

    *limit* is the maximum size of a body in bytes. The limit may be increased after the handshake.
    """

    __slots__ = ("_held", "_wanted", "limit")

    def __init__(self, limit: int = FRAME_BYTES_MAX) -> None:
        self.limit = limit
        self._held = bytearray()
        self._wanted = _LENGTH.size

    @property
    def partial(self) -> bool:
        """Whether an incomplete frame is buffered."""
        return bool(self._held)

    def feed(self, received: bytes) -> list[bytes]:
        """Buffer the *received* bytes, and return the bodies of all complete, non-empty frames.

        Raises FrameInvalid if a frame exceeds the limit. The connection must then be closed.
        """
        self._held += received
        if len(self._held) < self._wanted:
            return []
        bodies: list[bytes] = []
        # Parse through a memoryview, so that consumed bytes are removed from the buffer once per
        # read instead of once per frame.
        with memoryview(self._held) as view:
            start = 0
            while True:
                body = start + _LENGTH.size
                if body > len(view):
                    self._wanted = _LENGTH.size
                    break
                end = body + self._check_length(_LENGTH.unpack_from(view, start)[0])
                if end > len(view):
                    self._wanted = end - start
                    break
                if end > body:
                    bodies.append(bytes(view[body:end]))
                start = end
        del self._held[:start]
        return bodies

    def _check_length(self, length: int) -> int:
        if length > self.limit:
            raise FrameInvalid(
                f"a frame announces {length} bytes where at most {self.limit} are allowed; "
                "the sender is not a peer or the stream is corrupt, so the connection is closed"
            )
        return length
