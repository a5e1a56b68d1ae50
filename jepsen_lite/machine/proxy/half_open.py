"""Notice when the caller of a half-open connection sends a TCP keepalive probe.

The kernel acknowledges a probe without waking the proxy, so a caller that relies on keepalive would
wait forever. The proxy therefore watches the kernel's count of the segments that have arrived.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from typing import Final

LATE_ACK_SECONDS: Final = 0.3
"""For this long, a segment without data may only be the acknowledgement of the last response."""

POLL_SECONDS: Final = 0.1

_TCP_INFO: Final = 11
_SEGMENTS_IN: Final = slice(140, 144)
"""The field `tcpi_segs_in` of Linux's `struct tcp_info`."""


def on_next_segment(transport: asyncio.Transport, callback: Callable[[], None]) -> None:
    """Call *callback* when another segment arrives at *transport*, unless it is closed first."""
    loop, sock = asyncio.get_running_loop(), transport.get_extra_info("socket")

    def poll(before: bytes | None) -> None:
        if transport.is_closing():
            return
        count = sock.getsockopt(socket.IPPROTO_TCP, _TCP_INFO, _SEGMENTS_IN.stop)[_SEGMENTS_IN]
        if before in {None, count}:
            loop.call_later(POLL_SECONDS, poll, count)
        else:
            callback()

    loop.call_later(LATE_ACK_SECONDS, poll, None)
