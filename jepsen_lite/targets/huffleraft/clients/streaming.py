"""A client that watches keys and receives their changes as a stream over one connection."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any

import msgspec

from jepsen_lite.history import EventType
from jepsen_lite.targets.huffleraft.clients.connection import Broken, Connection, NoConnection
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest
from jepsen_lite.targets.huffleraft.transport import PLAIN, Transport
from jepsen_lite.workload.clients.request import DEADLINE_SECONDS, Outcome, Request


class StreamingClient:
    """A client that watches keys through *node*. *addresses* maps node IDs to host:port.

    If a watch operation starts at the index where the previous one ended, it reuses the open
    stream.
    """

    def __init__(
        self,
        node: str,
        addresses: Mapping[str, str],
        *,
        deadline: float = DEADLINE_SECONDS,
        transport: Transport = PLAIN,
    ) -> None:
        self.node = node
        self._address = addresses[node]
        self._deadline = deadline
        self._tls = transport.context
        self._connection: Connection | None = None
        self._buffer = b""
        """The received bytes that do not form a complete line yet."""
        self._index = 0
        """The log index up to which the stream has delivered all changes."""

    async def perform(self, request: Request) -> Outcome:
        """Wait for the next changes.

        If none arrive before the deadline, succeed with no changes.
        """
        try:
            async with asyncio.timeout(self._deadline):
                if self._connection is None or request.value != self._index:
                    await self._open_stream(request)
                lines = await self._read_lines()
        except TimeoutError:
            lines = []
        except _Refused as refused:
            await self.close()
            code = str(refused.problem.get("code"))
            return Outcome(type=EventType.FAIL, error=code, told=refused.problem)
        except (NoConnection, Broken, ValueError) as failure:
            await self.close()
            return Outcome(type=EventType.FAIL, error=type(failure).__name__)
        self._index = lines[-1]["index"] if lines else self._index
        body = {"index": self._index, "changes": [line for line in lines if "keys" in line]}
        return Outcome(type=EventType.OK, told=body, served_by=self.node)

    async def close(self) -> None:
        """Close the stream."""
        connection, self._connection = self._connection, None
        if connection is not None:
            await connection.close()

    async def _open_stream(self, request: Request) -> None:
        """Open a new stream for the prefix and the start index in *request*."""
        await self.close()
        self._buffer, self._index = b"", int(str(request.value))
        connection = await Connection.open(self._address, self._tls)
        target = f"/v1/watch?prefix={request.key}&after_index={request.value}"
        try:
            head = await connection.begin(HttpRequest("GET", target))
            if head.status != HTTPStatus.OK:
                raise _Refused(msgspec.json.decode(await connection.rest()))  # noqa: TRY301
        except BaseException:  # includes cancellation at the deadline
            await connection.close()
            raise
        self._connection = connection

    async def _read_lines(self) -> list[dict[str, Any]]:
        """Wait for a complete line, then return all complete lines, decoded from JSON."""
        assert self._connection is not None, "the stream is open"
        while b"\n" not in self._buffer:
            self._buffer += await self._connection.more()
        *whole, self._buffer = self._buffer.split(b"\n")
        lines = [msgspec.json.decode(line, type=dict[str, Any]) for line in whole]
        if "error" in lines[-1]:
            raise _Refused(lines[-1]["error"])
        return lines


class _Refused(Exception):  # noqa: N818  # our style omits the Error suffix
    """The node rejected the watch, or ended the stream with an error."""

    def __init__(self, problem: dict[str, Any]) -> None:
        super().__init__(problem)
        self.problem = problem
