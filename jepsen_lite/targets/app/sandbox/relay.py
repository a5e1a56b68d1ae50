"""Carry TCP connections between the machine's network and a process's own.

A socket stays in the network in which it was created. So a small process inside creates sockets,
and hands them to the relay.
"""

from __future__ import annotations

import asyncio
import fcntl
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from typing import Final

HOST: Final = "127.0.0.1"

_SIOCSIFFLAGS, _IFF_UP = 0x8914, 1
_READ_BYTES: Final = 64 << 10


def raise_loopback() -> None:
    """Let the processes of a new network connect to each other."""
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))


def supply_sockets(requests: socket.socket) -> None:
    """Send a new socket for each byte that arrives on *requests*, until that is closed."""
    with suppress(OSError):
        while requests.recv(1):
            with socket.socket() as new:
                socket.send_fds(requests, [b"."], [new.fileno()])


def inner_socket(supplier: socket.socket) -> socket.socket:
    """Return a new socket from the process in `supply_sockets`. Raise OSError if it is gone."""
    supplier.send(b".")
    if not (descriptors := socket.recv_fds(supplier, 1, 1)[1]):
        raise ConnectionError("the process inside has exited")
    return socket.socket(fileno=descriptors[0])


async def forward(
    listening: socket.socket, port: int, new_socket: Callable[[], socket.socket]
) -> asyncio.Server:
    """Connect each caller of *port* at *listening* to the same port of the other network."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers = [writer]
        try:
            with new_socket() as outgoing:
                outgoing.setblocking(False)
                await asyncio.get_running_loop().sock_connect(outgoing, (HOST, port))
                responses, requests = await asyncio.open_connection(sock=outgoing.dup())
            writers.append(requests)
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(_copy(reader, requests))
                tasks.create_task(_copy(responses, writer))
        except* OSError:
            for one in writers:
                _reset(one)
        for one in writers:
            one.close()

    listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listening.bind((HOST, port))
    return await asyncio.start_server(serve, sock=listening)


async def _copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
    sink.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while data := await source.read(_READ_BYTES):
        sink.write(data)
        await sink.drain()
    sink.write_eof()


def _reset(writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):  # it may be closed already
        at_once = struct.pack("ii", 1, 0)
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, at_once)
    writer.transport.abort()
