"""Start fork servers, and ask them for processes."""

from __future__ import annotations

import asyncio
import os
import signal
import socket
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager
from dataclasses import dataclass
from itertools import cycle
from typing import IO, Final

import msgspec

from jepsen_lite.machine.cluster.family import Family
from jepsen_lite.machine.cluster.process_state import signal_group
from jepsen_lite.machine.disks.values import Entrance
from jepsen_lite.machine.forking import SERVER, server

SERVER_COUNT: Final = 2
"""Forks inherit the hash seed. With one server, nodes could never differ in the order of a set."""

EXIT_SECONDS: Final = 5.0


class ForkFailed(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """A fork server has failed. That says nothing about the program."""


@dataclass(frozen=True, slots=True)
class ForkedProcess:
    """The part of `asyncio.subprocess.Process` that is needed to follow a node."""

    pid: int
    stdout: asyncio.StreamReader
    _status: asyncio.StreamReader

    async def wait(self) -> int:
        """Wait for the exit code, which is negative after a signal. Call this only once."""
        if not (code := await self._status.read()):
            raise ForkFailed(f"the fork server did not report how process {self.pid} exited")
        return int(code)


class ForkServers:
    """The servers of `open_fork_servers`, which take turns."""

    def __init__(self, connections: Sequence[socket.socket]) -> None:
        self._connections = cycle(connections)

    async def spawn(
        self, arguments: Sequence[str], family: Family, stderr: IO[bytes], disk: Entrance | None
    ) -> ForkedProcess:
        """Run the program with *arguments* as a member of *family*, or raise `ForkFailed`.

        Like `subprocess.Popen`, this blocks until the process exists, so that it cannot get lost.
        """
        request = server.Request(tuple(map(os.fsencode, arguments)), family.tag(), disk)
        with ExitStack() as on_failure:
            (stdout, their_stdout), (status, their_status) = _pipe(on_failure), _pipe(on_failure)
            with their_stdout, their_status:
                files = [file.fileno() for file in (their_stdout, stderr, their_status)]
                try:
                    socket.send_fds(next(self._connections), [msgspec.json.encode(request)], files)
                except OSError as error:
                    raise ForkFailed(f"cannot reach the fork server ({error})") from error
            if not (line := status.readline()).startswith(b"pid "):
                raise ForkFailed("the fork server did not start a process")
            family.adopt(pid := int(line.split()[1]))
            on_failure.callback(signal_group, pid, signal.SIGKILL)
            process = ForkedProcess(
                pid, await _reader(stdout, on_failure), await _reader(status, on_failure)
            )
            on_failure.pop_all()
        return process


@asynccontextmanager
async def open_fork_servers(
    program: str, imports: Sequence[str], environment: dict[str, str] | None = None
) -> AsyncIterator[ForkServers]:
    """Yield servers for `python -m` *program*, once they have loaded the modules *imports*.

    Stop their processes before the block exits. Raise `ForkFailed` if a server does not start.
    """
    async with AsyncExitStack() as stack:
        outputs = {}
        for _ in range(SERVER_COUNT):
            ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
            stack.enter_context(ours)
            with theirs:
                process = await asyncio.create_subprocess_exec(
                    *(sys.executable, "-m", SERVER, program, *imports),
                    env=environment,
                    stdin=theirs.fileno(),
                    stdout=asyncio.subprocess.PIPE,
                    stderr=asyncio.subprocess.STDOUT,
                    start_new_session=True,
                )
            stack.push_async_callback(_stop, process, ours)
            assert process.stdout is not None
            outputs[ours] = process.stdout
        for output in outputs.values():
            try:
                await output.readuntil(server.READY)
            except asyncio.IncompleteReadError as error:
                last = error.partial.decode(errors="replace").strip().rpartition("\n")[2]
                raise ForkFailed(f"the fork server did not start: {last}") from None
        yield ForkServers(tuple(outputs))


async def _stop(process: asyncio.subprocess.Process, connection: socket.socket) -> None:
    connection.shutdown(socket.SHUT_WR)
    try:
        await asyncio.wait_for(process.wait(), EXIT_SECONDS)
    except TimeoutError:
        signal_group(process.pid, signal.SIGKILL)
        await process.wait()


def _pipe(stack: ExitStack) -> tuple[IO[bytes], IO[bytes]]:
    reading, writing = os.pipe()
    return (
        stack.enter_context(os.fdopen(reading, "rb", buffering=0)),
        stack.enter_context(os.fdopen(writing, "wb", buffering=0)),
    )


async def _reader(pipe: IO[bytes], stack: ExitStack) -> asyncio.StreamReader:
    loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
    transport, _ = await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), pipe)
    stack.callback(transport.close)
    return reader
