"""Answers without an end: pieces are sent as they come, each in one chunk (RFC 9112, 7.1)."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from typing import Final

import anyio
from anyio.abc import ByteStream

from huffleraft.http.messages import Piece, Pieces
from huffleraft.runtime.peers.dialling import LOST

_READ_BYTES: Final = 4 << 10
_READ_MAX: Final = 64 << 10
"""Bytes that a client may go on to send: nobody will answer them."""


async def send_pieces(
    stream: ByteStream, head: bytes, pieces: Pieces, send: Callable[[Piece], Awaitable[None]]
) -> None:
    """Send *head*, then have each of *pieces* sent, until there is none or the client has gone."""
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(_until_gone, stream, tasks.cancel_scope)
        with suppress(*LOST):  # here, or the task group would wrap it in an ExceptionGroup
            async with aclosing(pieces):
                await stream.send(head)
                async for piece in pieces:
                    await send(piece)
        tasks.cancel_scope.cancel()


async def _until_gone(stream: ByteStream, scope: anyio.CancelScope) -> None:
    """Cancel *scope* once nobody reads *stream* any more."""
    received = 0
    with suppress(*LOST):
        while received < _READ_MAX:
            received += len(await stream.receive(_READ_BYTES))
    scope.cancel()


def chunk(data: bytes) -> bytes:
    """*data* as one chunk; without any it is the last."""
    return b"%x\r\n%b\r\n" % (len(data), data)
