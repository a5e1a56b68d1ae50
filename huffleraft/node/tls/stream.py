"""TLS on top of any anyio byte stream, for both asyncio and trio.

OpenSSL works on memory buffers here and never touches the socket. This has two benefits:

- A server can read the first bytes of a connection to detect the protocol, and then start TLS.
- Either end can stop sending while it continues to receive (a half-close).

Such a buffer never shrinks. Data therefore passes through it one record at a time, so that an idle
connection does not keep memory for its largest message.
"""

from __future__ import annotations

import ssl
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final

import anyio
from anyio.abc import ByteStream

from huffleraft.node.tls.chain import expiry_of
from huffleraft.node.tls.handshake_queue import HandshakeQueue
from huffleraft.node.tls.identity import Identity, parse_identity

HANDSHAKE: Final = b"\x16"
"""The first byte of every TLS connection. Neither HTTP nor the peer protocol starts with it."""

_READ_BYTES: Final = 256 << 10
_PLAINTEXT_BYTES: Final = 16 << 10
"""The most plaintext that one TLS record holds."""

_RECORD_BYTES: Final = 17 << 10
"""An upper bound on the size of a TLS record.

A record can only be decrypted once it is complete.
"""


class TlsAttribute(anyio.TypedAttributeSet):
    """The typed attributes that a `TlsStream` provides through `extra`."""

    identity: Identity | None = anyio.typed_attribute()
    """The identity in the other end's certificate, or None if there is no valid one."""
    certificate: Mapping[str, Any] = anyio.typed_attribute()
    """The other end's certificate as `ssl.SSLObject.getpeercert` returns it; empty if none."""


class TlsStream(ByteStream):
    """One end of a TLS connection. One task may receive and one task may send at a time."""

    def __init__(self, stream: ByteStream, context: ssl.SSLContext, host: str | None) -> None:
        """Act as the TLS server if *host* is None, and otherwise as a client of *host*."""
        self._stream = stream
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(
            self._incoming, self._outgoing, server_side=host is None, server_hostname=host
        )
        # Received bytes that have not been passed to `_incoming` yet.
        self._encrypted = bytearray()
        # Plaintext that `send_eof` had to decrypt early. `receive` has not returned it yet.
        self._unread = bytearray()

    @classmethod
    async def accept(
        cls,
        stream: ByteStream,
        context: ssl.SSLContext,
        received: bytes = b"",
        queue: HandshakeQueue | None = None,
    ) -> TlsStream:
        """Perform the handshake as the server, and return the encrypted stream.

        *received* holds the bytes already read from *stream*. Handshakes that share a *queue* take
        turns. Raises ssl.SSLError, or the error that *stream* raises if the connection is lost.
        """
        accepted = cls(stream, context, None)
        await accepted.handshake(received, queue)
        return accepted

    @classmethod
    async def connect(cls, stream: ByteStream, context: ssl.SSLContext, host: str) -> TlsStream:
        """Perform the handshake as a client of *host*. Raises the same errors as `accept`."""
        connected = cls(stream, context, host)
        await connected.handshake()
        return connected

    async def handshake(self, received: bytes = b"", queue: HandshakeQueue | None = None) -> None:
        """Perform the TLS handshake. See `accept` for the arguments and errors."""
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
                    await self._flush()  # send the TLS alert that explains the failure
                raise
            else:
                await self._flush()
                return

    async def _flush(self) -> None:
        if self._outgoing.pending:
            await self._stream.send(self._outgoing.read())

    # The `ByteStream` interface.

    async def receive(self, max_bytes: int = _READ_BYTES) -> bytes:
        """Wait for data, and return at most *max_bytes* bytes of plaintext.

        Raises EndOfStream, BrokenResourceError or ClosedResourceError.
        """
        if self._unread:
            plain = bytes(self._unread[:max_bytes])
            del self._unread[:max_bytes]
            return plain
        while True:
            if plain := self._decrypt(max_bytes):
                return plain
            # OpenSSL replies to certain TLS messages automatically, and the replies stay in memory
            # until our next send. Drop the connection if the other end triggers so many replies
            # that they exceed `_RECORD_BYTES`.
            if self._outgoing.pending > _RECORD_BYTES:
                raise anyio.BrokenResourceError
            self._encrypted += await self._stream.receive(max(max_bytes, _RECORD_BYTES))

    def _decrypt(self, max_bytes: int) -> bytes:
        """Decrypt and return up to *max_bytes* bytes from the complete records received so far."""
        plain = bytearray()
        try:
            while len(plain) < max_bytes and (piece := self._read(max_bytes - len(plain))):
                plain += piece
        except ssl.SSLWantReadError:
            return bytes(plain)
        # When the other end has sent close_notify, `read` normally returns no data. It raises this
        # error instead if we have already sent our own close_notify.
        except ssl.SSLZeroReturnError:
            pass
        except ssl.SSLError as error:
            if not plain:
                raise anyio.BrokenResourceError from error
        if not plain:  # the other end has sent close_notify
            raise anyio.EndOfStream
        return bytes(plain)

    def _read(self, max_bytes: int) -> bytes:
        """Like `ssl.SSLObject.read`, but pass received bytes to OpenSSL as it needs them."""
        while True:
            if self._encrypted and not self._incoming.pending:
                self._incoming.write(self._encrypted[:_RECORD_BYTES])
                del self._encrypted[:_RECORD_BYTES]
            try:
                return self._tls.read(min(max_bytes, _PLAINTEXT_BYTES))
            except ssl.SSLWantReadError:
                if not self._encrypted:
                    raise

    async def send(self, item: bytes) -> None:
        """Encrypt and send *item*, and return once the kernel has accepted all of it."""
        if item:
            await self._stream.send(self._encrypt(item))

    def _encrypt(self, plain: bytes) -> bytes:
        left, records = memoryview(plain), []
        try:
            while left:
                left = left[self._tls.write(left[:_PLAINTEXT_BYTES]) :]
                records.append(self._outgoing.read())
        except ssl.SSLError as error:
            raise anyio.BrokenResourceError from error
        return b"".join(records)

    async def send_eof(self) -> None:
        """Send close_notify and shut down the sending side. The stream can still receive."""
        with suppress(anyio.EndOfStream, anyio.BrokenResourceError):
            while plain := self._decrypt(_RECORD_BYTES):  # `unwrap` fails if there is unread data
                self._unread += plain
        # `unwrap` raises if the other end's close_notify has not arrived yet, which is fine.
        with suppress(ssl.SSLError):
            self._tls.unwrap()
        await self._flush()
        await self._stream.send_eof()

    async def aclose(self) -> None:
        """Close the stream, discarding any data that the kernel has not accepted yet."""
        try:
            with suppress(ssl.SSLError, OSError, anyio.BrokenResourceError):
                self._tls.unwrap()
            with suppress(OSError, anyio.BrokenResourceError, anyio.ClosedResourceError):
                await self._flush()
        finally:
            await self._stream.aclose()

    @property
    def context(self) -> ssl.SSLContext:
        """The TLS context that was used to verify the other end."""
        return self._tls.context

    def _identity(self) -> Identity | None:
        """Return the identity in the other end's certificate.

        Return None if the certificate is missing or has expired. Expiry is checked here because
        OpenSSL skips certificate verification when it resumes a session.
        """
        certificate = self._tls.getpeercert()
        if certificate and expiry_of(certificate) < time.time():
            return None
        return parse_identity(certificate)

    @property
    def extra_attributes(self) -> Mapping[Any, Callable[[], Any]]:
        """The attributes of the underlying stream, plus those in `TlsAttribute`."""
        return {
            **self._stream.extra_attributes,
            TlsAttribute.identity: self._identity,
            TlsAttribute.certificate: lambda: self._tls.getpeercert() or {},
        }
