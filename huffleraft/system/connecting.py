"""Opens a TCP connection to a host name or an IP address, on asyncio or trio."""

from __future__ import annotations

from typing import Final

import anyio
from anyio.abc import ByteStream

from huffleraft.system.name_lookup import is_ip, look_up
from huffleraft.system.off_loop import result_of
from huffleraft.system.socket_stream import connect_to_ip

_HEAD_START_SECONDS: Final = 0.25
"""How long one address of a host is tried before the next is tried as well (RFC 8305, 5)."""


async def connect(host: str, port: int) -> ByteStream:
    """Open a TCP connection to *host* and *port*, and return it as a stream. Raises OSError."""
    if is_ip(host):
        return await connect_to_ip(host, port)
    return await _connect_to_any(await result_of(look_up(host)), port)


async def _connect_to_any(addresses: list[str], port: int) -> ByteStream:
    """Return the first connection that succeeds. If all fail, raise the first error."""
    winner: ByteStream | None = None
    errors: list[OSError] = []

    async def attempt(ip: str, failed: anyio.Event) -> None:
        nonlocal winner
        try:
            stream = await connect_to_ip(ip, port)
        except OSError as error:
            errors.append(error)
            failed.set()
            return
        if winner is None:
            winner = stream
            attempts.cancel_scope.cancel()
        else:
            await anyio.aclose_forcefully(stream)

    try:
        async with anyio.create_task_group() as attempts:
            for ip in addresses:
                failed = anyio.Event()
                attempts.start_soon(attempt, ip, failed)
                with anyio.move_on_after(_HEAD_START_SECONDS):
                    await failed.wait()
    except BaseException:
        if winner is not None:
            await anyio.aclose_forcefully(winner)
        raise
    if winner is None:
        raise errors[0]
    return winner
