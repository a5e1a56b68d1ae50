"""One outgoing connection to a peer, with the frames that wait to be sent on it.

Frames flow in one direction only. The peer sends its handshake response and nothing else.

The send queue is bounded, and when it is full the *newest* frame is dropped. Each queued
AppendEntries request continues from the previous one, so dropping the oldest would make all the
others useless. The queue ends with its connection, because Raft retransmits anyway and the messages
would be stale.

Forwarded client requests and their responses have a separate queue. Every write to the socket takes
frames from both queues, and each queue gets half of the write's size limit. So a burst of client
requests cannot delay a heartbeat response, and a long run of log entries cannot delay the clients.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable

import anyio
from anyio.abc import ByteStream

from huffleraft.core.messages import AppendEntriesRequest
from huffleraft.node.codec.peer_messages import Forward, Forwarded, PeerMessage
from huffleraft.node.ports import Clock
from huffleraft.node.runtime.peers.dialling import LOST
from huffleraft.node.runtime.peers.frames import KEEPALIVE
from huffleraft.node.runtime.peers.handshake import Introduction, Welcome
from huffleraft.node.runtime.peers.introductions import passport_of
from huffleraft.node.runtime.peers.message_frames import encode_frame
from huffleraft.node.runtime.wakeup import Wakeup
from huffleraft.node.settings import NodeSettings

_log = logging.getLogger("huffleraft.links")

_PORTION = 1 << 20
"""The maximum number of bytes to take from the queues at once, unless a single frame is larger."""

_SLICE = 32 << 10
"""A connection is stuck if it takes `link_dead` seconds to accept this many bytes."""


class _Queue:
    """The frames that wait for the socket, within the limits of *settings*."""

    def __init__(self, settings: NodeSettings) -> None:
        self._settings = settings
        self.frames: deque[bytes] = deque()
        self._bytes = 0

    def offer(self, frame: bytes) -> bool:
        """Append *frame*, or return False if it does not fit."""
        size, settings = self._bytes + len(frame), self._settings
        if len(self.frames) >= settings.frames_waiting or size > settings.frame_bytes_waiting:
            return False
        self.frames.append(frame)
        self._bytes = size
        return True

    def take(self, limit: int) -> list[bytes]:
        """Remove and return the oldest frames that fit into *limit* bytes, but at least one."""
        frames, size = self.frames, 0
        taken: list[bytes] = []
        while frames and (not size or size + len(frames[0]) <= limit):
            taken.append(frames.popleft())
            size += len(taken[-1])
        self._bytes -= size
        return taken


class OutgoingConnection:
    """A connection whose handshake is complete: we sent *introduced*, and received *welcome*."""

    def __init__(
        self,
        stream: ByteStream,
        introduced: Introduction,
        welcome: Welcome,
        settings: NodeSettings,
        clock: Clock,
    ) -> None:
        self.stream = stream
        self.nonce = passport_of(welcome).nonce
        """Identifies the process at the other end."""
        self.is_open = True
        self._peer = welcome.node_id
        self._introduced = introduced
        self._settings = settings
        self._clock = clock
        self._scope = anyio.CancelScope()
        self._raft, self._forwarded = _Queue(settings), _Queue(settings)
        self._wakeup = Wakeup()
        self._last_sent = clock.now()
        self._is_sending = False
        self._delayed: AppendEntriesRequest | None = None
        self._delay = 0.0

    def send(self, message: PeerMessage) -> bool:
        """Queue *message*, after a delayed request. Return False if the queue is full."""
        self._queue_delayed()
        is_forwarded = isinstance(message, (Forward, Forwarded))
        return self._offer(encode_frame(message), self._forwarded if is_forwarded else self._raft)

    def send_later(self, request: AppendEntriesRequest, seconds: float) -> None:
        """Queue *request* after *seconds*, or before the next message if that comes sooner."""
        self._delayed, self._delay = request, seconds
        self._wakeup.set()

    def withdraw_delayed(self) -> bool:
        """Drop the request of `send_later` if it is still delayed, and return whether it was."""
        delayed, self._delayed = self._delayed, None
        return delayed is not None

    def introduce(self, ours: Introduction) -> bool:
        """Queue our introduction if it has changed. Return False if the queue is full."""
        if ours != self._introduced:
            if not self._offer(encode_frame(ours), self._raft):
                return False
            self._introduced = ours
        return True

    def keep_alive(self, now: float) -> None:
        """Queue a keepalive if nothing has been sent for `link_idle`."""
        if not self._is_sending and now - self._last_sent > self._settings.link_idle:
            self._offer(KEEPALIVE, self._raft)

    def is_stuck(self, now: float) -> bool:
        """Return whether a write to the socket has taken longer than `link_dead`."""
        return self._is_sending and now - self._last_sent > self._settings.link_dead

    def close(self) -> None:
        """Make `run` return. Its caller closes the stream."""
        self.is_open = False
        self._scope.cancel()

    async def run(self, timed_out: Callable[[], None]) -> None:
        """Send the queued frames until the connection is lost or closed.

        Call *timed_out* if the kernel has ended the connection; see `limit_retransmissions`.
        """
        with self._scope:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._watch, tasks.cancel_scope, timed_out)
                await self._send_all()
                tasks.cancel_scope.cancel()

    def _queue_delayed(self) -> None:
        if self._delayed is not None:
            self._offer(encode_frame(self._delayed), self._raft)
            self._delayed = None

    def _offer(self, frame: bytes, queue: _Queue) -> bool:
        fits = queue.offer(frame)
        if fits:
            self._wakeup.set()
        return fits

    async def _send_all(self) -> None:
        while True:
            if self._delayed is None:
                await self._wakeup.wait()
            else:
                await self._wakeup.wait(self._delay)
                self._queue_delayed()
            while self._raft.frames or self._forwarded.frames:
                try:
                    await self._write(self._next_portion())
                except LOST:
                    return

    def _next_portion(self) -> bytes:
        """Dequeue frames, and join them so that they can be sent in one write.

        Writing each frame separately would cost ten times as much.
        """
        return b"".join(self._raft.take(_PORTION // 2) + self._forwarded.take(_PORTION // 2))

    async def _write(self, portion: bytes) -> None:
        self._is_sending = True
        for start in range(0, len(portion), _SLICE):
            self._last_sent = self._clock.now()
            await self.stream.send(portion[start : start + _SLICE])
        self._is_sending = False

    async def _watch(self, sending: anyio.CancelScope, timed_out: Callable[[], None]) -> None:
        """Read from the connection to detect when the peer closes it. No data is expected."""
        try:
            await self.stream.receive(1)
            _log.warning(
                "%s sent unexpected data on our outgoing link; closing the link", self._peer
            )
        except LOST as error:
            if isinstance(error.__cause__, TimeoutError):
                timed_out()
        sending.cancel()
