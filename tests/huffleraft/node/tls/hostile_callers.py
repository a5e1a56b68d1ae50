"""Callers who open TLS and cannot prove that they belong to the cluster, each in its own way.

They are heard out: a caller ends when the node has closed the connection, or when it hangs up.
"""

from __future__ import annotations

import asyncio
import ssl
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from random import Random

from huffleraft.node.runtime.peers.handshake import VERSIONS, Hello, opening
from huffleraft.node.tls.client import client_context
from huffleraft.node.tls.files import TlsFiles
from tests.huffleraft.node.runtime.attack import describe_response
from tests.huffleraft.node.tls import certificates

SECONDS = 120.0
"""For a busy node to close a connection."""

PUT = b"PUT /v1/kv/hostile HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n"


class HostileCallers:
    """As many as are wanted, drawn from one seed; *outcomes* counts what became of them."""

    def __init__(self, seed: int) -> None:
        self._dice = Random(seed)
        stranger = certificates.of_another_authority("n2")
        self._nobody = client_context(TlsFiles(stranger.authority))
        self._stranger = client_context(
            TlsFiles(stranger.authority, stranger.certificate, stranger.key)
        )
        self._hello = client_hello(self._nobody)
        self._kinds: dict[str, Callable[[str, int], Awaitable[bytes]]] = {
            "stalls in the handshake": self._stall,
            "hangs up in the handshake": self._hang_up,
            "garbage in the handshake": self._garble,
            "garbage inside TLS": lambda *at: self._say(self._garbage(), *at),
            "a write without a certificate": lambda *at: self._say(PUT, *at),
            "a peer without a certificate": lambda *at: self._say(
                opening(Hello(VERSIONS, certificates.CLUSTER, "n2", 1)), *at
            ),
            "a certificate of another authority": lambda *at: self._say(
                PUT, *at, context=self._stranger
            ),
        }
        self.outcomes: Counter[str] = Counter()

    async def call(self, address: str, count: int) -> None:
        """*count* of them call the node at *address* at once."""
        host, _, port = address.rpartition(":")
        kinds = self._dice.choices(list(self._kinds), k=count)
        async with asyncio.timeout(SECONDS):
            heard = await asyncio.gather(*(self._kinds[kind](host, int(port)) for kind in kinds))
        self.outcomes.update(
            f"{kind}: {describe_response(answer)}"
            for kind, answer in zip(kinds, heard, strict=True)
        )

    def report(self) -> str:
        """All outcomes, in lines for a person."""
        return "\n".join(f"{count:7} {what}" for what, count in sorted(self.outcomes.items()))

    def _garbage(self) -> bytes:
        return self._dice.randbytes(self._dice.choice((1, 40, 5_000)))

    async def _stall(self, host: str, port: int) -> bytes:
        reader, writer = await asyncio.open_connection(host, port)
        writer.write(self._hello)
        await closed(reader, writer)
        return b""

    async def _hang_up(self, host: str, port: int) -> bytes:
        _, writer = await asyncio.open_connection(host, port)
        writer.write(self._hello[: self._dice.randint(1, len(self._hello))])
        await hang_up(writer)
        return b""

    async def _garble(self, host: str, port: int) -> bytes:
        reader, writer = await asyncio.open_connection(host, port)
        writer.write(self._hello[:5] + self._dice.randbytes(len(self._hello) - 5))
        await closed(reader, writer)
        return b""

    async def _say(
        self, said: bytes, host: str, port: int, context: ssl.SSLContext | None = None
    ) -> bytes:
        with suppress(OSError):  # the node may refuse the certificate, or have no time for us
            reader, writer = await asyncio.open_connection(
                host, port, ssl=context or self._nobody, ssl_handshake_timeout=SECONDS
            )
            writer.write(said)
            return await closed(reader, writer)
        return b""


async def closed(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> bytes:
    """What the node says until it closes the connection."""
    heard = b""
    with suppress(OSError):
        while piece := await reader.read(65_536):
            heard += piece
    await hang_up(writer)
    return heard


async def hang_up(writer: asyncio.StreamWriter) -> None:
    writer.close()
    with suppress(OSError):
        await writer.wait_closed()


def client_hello(context: ssl.SSLContext) -> bytes:
    """What a client says first."""
    sent = ssl.MemoryBIO()
    client = context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="127.0.0.1")
    with suppress(ssl.SSLWantReadError):
        client.do_handshake()
    return sent.read()
