"""The harness's client for the proxy. Each command returns once the proxy has executed it."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import IO, Final, Self

import msgspec

from jepsen_lite.machine.proxy.commands import (
    LINE_BYTES_MAX,
    Add,
    Caught,
    Command,
    Cut,
    Delay,
    Disconnect,
    Disturb,
    EndTrace,
    Heal,
    Placement,
    Point,
    ReleaseTrap,
    Report,
    Response,
    Trace,
    Traced,
    Vanish,
    Withdraw,
    encoder,
    response_decoder,
    started_decoder,
)
from jepsen_lite.machine.proxy.links import Disturbance, Fate, Link, ProxyReport
from jepsen_lite.machine.proxy.messages.keys import Message, MessageKey, Party, Release

RESPONSE_SECONDS: Final = 20.0
"""If the proxy does not respond within this time, it is considered hung and the run fails."""

CAUGHT_SECONDS: Final = 0.05
"""How long one command waits for the trap. Other commands must wait for it in turn."""

EXIT_SECONDS: Final = 5.0
"""How long the proxy may take to exit after its standard input is closed."""


class ProxyFailed(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """The proxy process exited, hung or rejected a command. The message says which."""


class ProxyProcess:
    """A running proxy process. It executes commands in the order in which they are issued."""

    def __init__(self, process: asyncio.subprocess.Process, addresses: Mapping[str, str]) -> None:
        self.addresses = dict(addresses)
        """The advertised host:port of each node."""
        self.cannot_cut: str | None = None
        """Why links between nodes cannot be cut or delayed on this machine, or None if they can."""
        self._placements: dict[str, Placement] = {}
        self._process = process
        self._lock = asyncio.Lock()
        self._number = 0

    @classmethod
    @asynccontextmanager
    async def spawn(
        cls, module: str, arguments: Sequence[str], log: IO[bytes] | None
    ) -> AsyncIterator[Self]:
        """Run the proxy in *module*, and stop it when the block exits.

        The proxy's standard error goes to *log*. Raise ProxyFailed if the proxy does not start.
        """
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            module,
            *arguments,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=log,
            limit=LINE_BYTES_MAX,
            start_new_session=True,  # Run the proxy in its own process session, like the nodes.
        )
        try:
            try:
                started = started_decoder.decode(await _line(process))
            except msgspec.DecodeError as error:
                raise ProxyFailed(f"the proxy's first line is invalid: {error}") from error
            if started.error is not None:
                raise ProxyFailed(started.error)
            proxy = cls(process, {node: at.address for node, at in started.placements.items()})
            proxy._placements, proxy.cannot_cut = started.placements, started.cannot_cut
            yield proxy
        finally:
            await _stop(process)

    @property
    def pid(self) -> int:
        """The process id of the proxy."""
        return self._process.pid

    async def add(self, node: str) -> str:
        """Reserve an address and create links for the new *node*. Return the address."""
        placement = (await self._command(lambda number: Add(number, node))).placement
        if placement is None:
            raise ProxyFailed("the proxy's response lacks the new node's address")
        self._placements[node], self.addresses[node] = placement, placement.address
        return placement.address

    async def point(self, node: str, port: int) -> None:
        """Forward connections for *node* to *port*, the node's current loopback port."""
        await self._command(lambda number: Point(number, node, port))

    async def withdraw(self, node: str) -> None:
        """Refuse new connections to *node*, which is down."""
        await self._command(lambda number: Withdraw(number, node))

    async def vanish(self, nodes: Iterable[str]) -> int:
        """Leave the connections from other nodes to *nodes* half open, and return their number."""
        chosen = tuple(nodes)
        return (await self._command(lambda number: Vanish(number, chosen))).connections

    async def disconnect(self, node: str) -> int:
        """Reset the connections that others have opened to *node*, and return their number."""
        return (await self._command(lambda number: Disconnect(number, node))).connections

    async def cut(self, links: Iterable[Link]) -> ProxyReport:
        """Cut *links*, so that all data sent over them is held back.

        Return the traffic statistics as of the moment of the cut.
        """
        cut = tuple(links)
        return await self._command_with_report(lambda number: Cut(number, cut))

    async def heal(self, fates: Mapping[Link, Fate]) -> ProxyReport:
        """Heal each link in *fates*.

        A link's `Fate` says whether it delivers or drops its held data. Links that are not cut are
        unaffected.
        """
        pairs = tuple(fates.items())
        return await self._command_with_report(lambda number: Heal(number, pairs))

    async def delay(self, seconds: Mapping[Link, float]) -> ProxyReport:
        """Add latency to links. *seconds* maps each link to its delay, or to 0 for no delay."""
        pairs = tuple(seconds.items())
        return await self._command_with_report(lambda number: Delay(number, pairs))

    async def disturb(self, links: Iterable[Link], how: Disturbance | None) -> ProxyReport:
        """Stall or reset some connections on *links*. None ends that, and every stall."""
        chosen = tuple(links)
        return await self._command_with_report(lambda number: Disturb(number, chosen, how))

    async def trace(self) -> None:
        """Begin an empty trace of the messages on all links."""
        await self._command(Trace)

    async def traced(self) -> tuple[Message, ...]:
        """Return the messages since the trace began."""
        return (await self._command(Traced)).messages

    async def trap(self, keys: Iterable[MessageKey], silence: Party | None = None) -> None:
        """Begin an empty trace, and hold the first message that has one of *keys*.

        From then on, also hold all that the node *silence* sends to its peers. To them, a kill that
        follows happens exactly at that message. Release the trap before the node restarts.
        """
        chosen = tuple(keys)
        await self._command(lambda number: Trace(number, chosen, silence))

    async def caught(self, seconds: float) -> MessageKey | None:
        """Return the trapped message's key as soon as there is one, or None after *seconds*."""
        end, step = time.monotonic() + seconds, min(seconds, CAUGHT_SECONDS)
        while True:
            key = (await self._command(lambda number: Caught(number, step))).caught
            if key is not None or time.monotonic() >= end:
                return key

    async def release(self, how: Release) -> MessageKey | None:
        """Remove the trap, and treat what it holds as *how* says. Return the key that it caught."""
        return (await self._command(lambda number: ReleaseTrap(number, how))).caught

    async def end_trace(self) -> None:
        """Stop tracing, and deliver what is trapped."""
        await self._command(EndTrace)

    async def report(self) -> ProxyReport:
        """Return the traffic statistics since the proxy started."""
        return await self._command_with_report(Report)

    async def _command_with_report(self, command: Callable[[int], Command]) -> ProxyReport:
        report = (await self._command(command)).report
        if report is None:
            raise ProxyFailed("the proxy's response lacks the report")
        return report

    async def _command(self, command: Callable[[int], Command]) -> Response:
        async with self._lock:
            self._number += 1
            number = self._number
            assert self._process.stdin is not None
            try:
                self._process.stdin.write(encoder.encode(command(number)) + b"\n")
                await self._process.stdin.drain()
            except ConnectionError as error:
                raise ProxyFailed("the proxy's process has ended") from error
            response = response_decoder.decode(await _line(self._process))
            while response.number < number:  # skip responses to commands that were cancelled
                response = response_decoder.decode(await _line(self._process))
        if response.error is not None:
            raise ProxyFailed(response.error)
        return response


async def _line(process: asyncio.subprocess.Process) -> bytes:
    assert process.stdout is not None
    try:
        async with asyncio.timeout(RESPONSE_SECONDS):
            line = await process.stdout.readline()
    except TimeoutError as error:
        raise ProxyFailed(f"the proxy did not respond within {RESPONSE_SECONDS:g} s") from error
    if not line:
        raise ProxyFailed("the proxy's process has ended")
    return line


async def _stop(process: asyncio.subprocess.Process) -> None:
    """Close the proxy's standard input so that it exits, and kill it if it does not."""
    if process.stdin is not None:
        process.stdin.close()
    try:
        async with asyncio.timeout(EXIT_SECONDS):
            await process.wait()
    except TimeoutError:
        process.kill()
        await process.wait()
