"""The receiving end of a peer connection, after the handshake has succeeded."""

from __future__ import annotations

from collections.abc import Callable

import anyio
from anyio.abc import ByteStream

from huffleraft.core.messages import AppendEntriesRequest, AppendEntriesResponse
from huffleraft.core.types import NodeId
from huffleraft.driver.gate import Gate
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.peer_messages import (
    Forward,
    Forwarded,
    HashesCompared,
    HashRequest,
    HashResponse,
    InDoubt,
    PeerMessage,
    Restoring,
    SnapshotAsk,
    SnapshotChunk,
    SnapshotOffer,
    SnapshotWanted,
)
from huffleraft.node.ports import Clock, Inbox
from huffleraft.node.runtime.peers.dialling import LOST, READ_BYTES
from huffleraft.node.runtime.peers.frames import FRAME_BYTES_MAX, FrameReader
from huffleraft.node.runtime.peers.handshake import Hello, Introduction
from huffleraft.node.runtime.peers.introductions import passport_of
from huffleraft.node.runtime.peers.message_frames import decode_peer_message


class IncomingLink:
    """Reads one peer's messages and delivers them to the inbox.

    *on_first_message* is called just before the first message is delivered. That message proves
    that the peer has accepted our side of the handshake.
    """

    def __init__(
        self,
        hello: Hello,
        stream: ByteStream,
        reader: FrameReader,
        inbox: Inbox,
        clock: Clock,
        *,
        gate: Gate,
        on_first_message: Callable[[], None],
    ) -> None:
        self.address = hello.address
        """The address at which the peer claims to listen, or an empty string."""
        self.nonce = passport_of(hello).nonce
        self._gate = gate
        self._is_closed = False
        self._peer = hello.node_id
        self._stream = stream
        self._reader = reader
        self._inbox = inbox
        self._on_first_message: Callable[[], None] | None = on_first_message
        self._clock = clock
        self._last_received = clock.now()
        self._scope = anyio.CancelScope()

    def close(self) -> None:
        """Stop reading from this connection, which makes `run` return."""
        self._is_closed = True
        self._scope.cancel()

    def heard_since(self, moment: float) -> bool:
        """Return whether anything has arrived after *moment*."""
        return self._last_received > moment

    def inspect(self, now: float, dead: float) -> None:
        """Close the connection if the peer has been silent for more than *dead* seconds.

        A keepalive counts as traffic.
        """
        if now - self._last_received > dead:
            self.close()

    async def run(self) -> None:
        """Deliver messages until the connection closes. Raise FrameInvalid for an invalid frame."""
        self._reader.limit = FRAME_BYTES_MAX
        with self._scope:
            while True:
                try:
                    received = await self._stream.receive(READ_BYTES)
                except LOST:
                    return
                self._last_received = self._clock.now()
                for body in self._reader.feed(received):
                    self._take(body)

    def _take(self, body: bytes) -> None:
        if self._is_closed:
            return
        try:
            message = decode_peer_message(body)
        except FrameInvalid as error:
            raise FrameInvalid(f"a frame from {self._peer}: {error.why}") from error
        if isinstance(message, Introduction):
            self._gate.recheck(self._peer, passport_of(message))
            return
        source = _source(message)
        if source is not None and source != self._peer:
            raise FrameInvalid(
                f"{self._peer} sent a message that names {source} as its source; "
                "a node may only send its own messages"
            )
        if self._on_first_message is not None:
            self._on_first_message()
            self._on_first_message = None
        self._inbox.receive(self._peer, message)


def _source(message: PeerMessage) -> NodeId | None:
    """Return the sender named in *message*, or None if this type of message has no sender field."""
    match message:
        case AppendEntriesRequest() | AppendEntriesResponse():  # the most common case goes first
            return message.source
        case Forward() | Forwarded() | SnapshotAsk() | SnapshotChunk() | SnapshotWanted():
            return None
        case HashRequest() | HashResponse() | HashesCompared() | Restoring() | InDoubt():
            return None
        case SnapshotOffer(install=install):
            return install.source
        case _:
            return message.source
