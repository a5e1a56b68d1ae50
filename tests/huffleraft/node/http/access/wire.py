"""A real node with an access file, and a small HTTP client that can frame a request in any way."""

from __future__ import annotations

import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal
from unittest import mock

import anyio
import h11
from anyio.abc import ByteStream
from anyio.streams.tls import TLSStream

from huffleraft import MemoryDisk, NodeSettings, RaftStore
from huffleraft.node.http.access import Access
from huffleraft.raftstore.lifecycle import opening
from tests.huffleraft.raftstore.stores import STABLE, TIMEOUT


@asynccontextmanager
async def open_node(
    access: Path | None,
    *,
    seconds: float = 5 * TIMEOUT,
    settings: NodeSettings = STABLE,
    **more: Any,
) -> AsyncIterator[RaftStore]:
    """Open a node. Its `access` attribute holds the rules, so that a test can reload them."""
    rules = access and Access(access)
    with mock.patch.object(opening.Access, "open", return_value=rules):
        async with RaftStore.open(
            MemoryDisk(),
            node_id="n1",
            listen="127.0.0.1:0",
            create=True,
            settings=settings,
            access=access,
            **more,
        ) as node:
            node.access = rules
            with anyio.fail_after(seconds):
                await node.leader_known()
                await node.local_api.watch_from()
                yield node


@dataclass(frozen=True)
class Call:
    """One HTTP request."""

    method: str
    target: str
    body: bytes = b""
    headers: tuple[tuple[str, str], ...] = ()
    framing: Literal["length", "chunked"] = "length"
    expects_continue: bool = False


class Exchange:
    """One request on its own connection."""

    def __init__(self, stream: ByteStream) -> None:
        self._stream = stream
        self._http = h11.Connection(h11.CLIENT)
        self._unsent: bytes | None = None
        self.status = 0
        self.headers: dict[bytes, bytes] = {}

    async def send(self, call: Call, token: str | None) -> None:
        headers = [("Host", "localhost"), *call.headers]
        if token is not None:
            headers.append(("Authorization", f"Bearer {token}"))
        if call.framing == "chunked":
            headers.append(("Transfer-Encoding", "chunked"))
        else:
            headers.append(("Content-Length", str(len(call.body))))
        if call.expects_continue:
            headers.append(("Expect", "100-continue"))
        events = (
            h11.Request(method=call.method, target=call.target, headers=headers),
            h11.Data(data=call.body),
            h11.EndOfMessage(),
        )
        head, *body = (self._http.send(event) or b"" for event in events)
        if call.expects_continue:
            self._unsent = b"".join(body)
        await self._stream.send(head if call.expects_continue else head + b"".join(body))

    async def next_event(self) -> object:
        while (event := self._http.next_event()) is h11.NEED_DATA:
            self._http.receive_data(await self._stream.receive())
        return event

    async def send_body(self) -> None:
        """Send the body of a request that expects 100 Continue."""
        assert self._unsent is not None
        await self._stream.send(self._unsent)

    async def read_head(self) -> int:
        while not isinstance(event := await self.next_event(), h11.Response):
            await self.send_body()
        self.status, self.headers = event.status_code, dict(event.headers)
        return self.status

    async def read(self, until: bytes | None = None) -> bytes:
        """Return the rest of the body, or whole lines up to the one that contains *until*."""
        body = b""
        while isinstance(event := await self.next_event(), h11.Data):
            body += event.data
            if until is not None and until in body and body.endswith(b"\n"):
                break
        return body


@asynccontextmanager
async def exchange(
    node: RaftStore, call: Call, token: str | None = None, tls: ssl.SSLContext | None = None
) -> AsyncIterator[Exchange]:
    """Send *call* to *node*."""
    host, port = node.address.split(":")
    stream: ByteStream = await anyio.connect_tcp(host, int(port))
    if tls is not None:
        stream = await TLSStream.wrap(
            stream, hostname=host, ssl_context=tls, standard_compatible=False
        )
    async with stream:
        opened = Exchange(stream)
        await opened.send(call, token)
        yield opened
