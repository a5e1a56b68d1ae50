"""TLS over any stream of bytes, on every event loop.

OpenSSL works in memory here: bytes in, plain bytes and bytes to be sent out.  So a connection whose
first bytes were read to see what it is can still become TLS, and either end may say that it sends
no more while it goes on to receive.
"""

from __future__ import annotations

import ssl
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final

import anyio
from anyio.abc import ByteStream

from huffleraft.tls.chain import expiry_of
from huffleraft.tls.handshake_queue import HandshakeQueue
from huffleraft.tls.identity import Identity, identity_of

HANDSHAKE: Final = b"\x16"
"""What every TLS connection begins with, and neither HTTP nor a peer's does."""

_READ_BYTES: Final = 256 << 10
_RECORD_BYTES: Final = 17 << 10
"""More than any record has: one that is larger than what is asked for must be read whole."""


class TlsAttribute(anyio.TypedAttributeSet):
    """What is to be known of a stream that TLS protects."""

    identity: Identity | None = anyio.typed_attribute()
    """Whom the other end's certificate speaks for."""
    certificate: Mapping[str, Any] = anyio.typed_attribute()
    """As `ssl.SSLObject.getpeercert` tells it; empty if it showed none."""


class TlsStream(ByteStream):
    """One end of a connection.  One task may receive and one may send at a time."""

    def __init__(self, stream: ByteStream, context: ssl.SSLContext, host: str | None) -> None:
        """Be the client that wants *host*, or, if that is None, the server."""
        self._stream = stream
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(
            self._incoming, self._outgoing, server_side=host is None, server_hostname=host
        )
        self._unread = bytearray()  # what had come when this end sent its last

    @classmethod
    async def accept(
        cls,
        stream: ByteStream,
        context: ssl.SSLContext,
        received: bytes = b"",
        queue: HandshakeQueue | None = None,
    ) -> TlsStream:
        """Shake hands as the server; *received* was read of *stream* already.

        Others who do so wait in the same *queue*.  Raises ssl.SSLError, and what the stream raises
        when it ends.
        """
        accepted = cls(stream, context, None)
        await accepted.handshake(received, queue)
        return accepted

    @classmethod
    async def connect(cls, stream: ByteStream, context: ssl.SSLContext, host: str) -> TlsStream:
        """Shake hands as the client that wants *host*.  Raises as `accept` does."""
        connected = cls(stream, context, host)
        await connected.handshake()
        return connected

    async def handshake(self, received: bytes = b"", queue: HandshakeQueue | None = None) -> None:
        """Agree with the other end, of whom *received* was read already.  Raises as `accept`."""
        queue = queue or HandshakeQueue()
        self._incoming.write(received)
        while True:
            try:
                async with queue:
                    self._tls.do_handshake()
            except ssl.SSLWantReadError:
                await self._flush()
                self._incoming.write(await self._stream.receive(_RECORD_BYTES))
            except ssl.SSLError:
                with suppress(OSError, anyio.BrokenResourceError, anyio.ClosedResourceError):
                    await self._flush()  # the alert that tells the other end why
                raise
            else:
                await self._flush()
                return

    async def _flush(self) -> None:
        if self._outgoing.pending:
            await self._stream.send(self._outgoing.read())

    # ByteStream.

    async def receive(self, max_bytes: int = _READ_BYTES) -> bytes:
        """The next bytes.  Raises EndOfStream, BrokenResourceError or ClosedResourceError."""
        if self._unread:
            plain = bytes(self._unread[:max_bytes])
            del self._unread[:max_bytes]
            return plain
        while True:
            if plain := self._plain(max_bytes):
                return plain
            if self._outgoing.pending > _RECORD_BYTES:  # what OpenSSL answers by itself
                raise anyio.BrokenResourceError
            self._incoming.write(await self._stream.receive(max(max_bytes, _RECORD_BYTES)))

    def _plain(self, max_bytes: int) -> bytes:
        """What has come, as far as it can be read: OpenSSL gives one record at a time."""
        plain = bytearray()
        try:
            while len(plain) < max_bytes and (piece := self._tls.read(max_bytes - len(plain))):
                plain += piece
        except ssl.SSLWantReadError:
            return bytes(plain)
        except ssl.SSLZeroReturnError:  # as an empty piece, once this end has sent its last
            pass
        except ssl.SSLError as error:
            if not plain:
                raise anyio.BrokenResourceError from error
        if not plain:  # the other end has said that it sends no more
            raise anyio.EndOfStream
        return bytes(plain)

    async def send(self, item: bytes) -> None:
        """Send *item*; return once the system has taken it."""
        left = memoryview(item)
        try:
            while left:
                left = left[self._tls.write(left) :]
        except ssl.SSLError as error:
            raise anyio.BrokenResourceError from error
        await self._flush()

    async def send_eof(self) -> None:
        """Say no more, once all is sent; what the other end says is still received."""
        with suppress(anyio.EndOfStream, anyio.BrokenResourceError):
            while plain := self._plain(_RECORD_BYTES):  # else `unwrap` takes it for an error
                self._unread += plain
        with suppress(ssl.SSLError):  # it wants to read the other end's last word, which may come
            self._tls.unwrap()
        await self._flush()
        await self._stream.send_eof()

    async def aclose(self) -> None:
        """Close the stream; what the system has not taken yet is lost."""
        try:
            with suppress(ssl.SSLError, OSError, anyio.BrokenResourceError):
                self._tls.unwrap()
            with suppress(OSError, anyio.BrokenResourceError, anyio.ClosedResourceError):
                await self._flush()
        finally:
            await self._stream.aclose()

    @property
    def context(self) -> ssl.SSLContext:
        """By which the other end was judged."""
        return self._tls.context

    def _identity(self) -> Identity | None:
        """Whom the other end's certificate speaks for, if it has not ended.

        OpenSSL does not look again at the one that a resumed session brings along.
        """
        certificate = self._tls.getpeercert()
        if certificate and expiry_of(certificate) < time.time():
            return None
        return identity_of(certificate)

    @property
    def extra_attributes(self) -> Mapping[Any, Callable[[], Any]]:
        """What is to be known of the other end, and of the stream below."""
        return {
            **self._stream.extra_attributes,
            TlsAttribute.identity: self._identity,
            TlsAttribute.certificate: lambda: self._tls.getpeercert() or {},
        }
