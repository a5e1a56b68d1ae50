"""The main loop of a proxy process.

The process first prints one line with the nodes' addresses. It then reads commands from standard
input, one per line, and prints a one-line response to each. It exits when standard input closes, so
a killed harness leaves no proxy behind.
"""

from __future__ import annotations

import asyncio
import signal
import sys
from collections.abc import Callable, Sequence

import msgspec

from jepsen_lite.machine.proxy.commands import (
    LINE_BYTES_MAX,
    Caught,
    Response,
    Started,
    command_decoder,
    encoder,
)
from jepsen_lite.machine.proxy.ports import NoFreePorts
from jepsen_lite.machine.proxy.server import CommandRefused, ProxyServer
from jepsen_lite.support.descriptors import OPEN_MAX, allow_descriptors


async def _serve(make_server: Callable[[], ProxyServer], nodes: Sequence[str]) -> int:
    commands = asyncio.StreamReader(limit=LINE_BYTES_MAX)
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(commands), sys.stdin
    )
    try:
        server = make_server()
        server.add(nodes)
    except (CommandRefused, NoFreePorts, OSError) as error:
        _print_line(Started({}, error=str(error)))
        return 1
    try:
        _print_line(Started(server.placements, server.cannot_cut))
        while line := await commands.readline():
            _print_line(await _handle_line(server, line))
    finally:
        server.close()
    return 0


async def _handle_line(server: ProxyServer, line: bytes) -> Response:
    try:
        command = command_decoder.decode(line)
    except msgspec.DecodeError as error:
        return Response(0, error=f"invalid proxy command: {error}")
    if isinstance(command, Caught):
        await server.await_trap(command.seconds)
    try:
        return server.execute(command)
    except (CommandRefused, NoFreePorts, OSError) as error:
        return Response(command.number, error=str(error))


def _print_line(line: msgspec.Struct) -> None:
    sys.stdout.buffer.write(encoder.encode(line) + b"\n")
    sys.stdout.buffer.flush()


def serve(make_server: Callable[[], ProxyServer], nodes: Sequence[str]) -> int:
    """Serve *nodes* until standard input closes. Return the exit code, 1 if the start failed."""
    # Ctrl-C reaches every process in the terminal. Ignore it, so that the harness can undo its
    # faults before it stops the proxy.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    for count in (OPEN_MAX, sys.maxsize):  # Each connection takes two descriptors.
        allow_descriptors(count)
    return asyncio.run(_serve(make_server, nodes))
