"""Pipelining: sending the requests of several tasks or threads together on one connection.

When many operations are in flight, a caller does not send its request at once. It opens a batch,
waits briefly for other callers to add their requests, and then sends the whole batch. That caller
is the batch's sender. The responses arrive together, so the callers' next requests tend to form a
batch again.

A batch holds small single-key requests, which are either all reads or all writes. A request is
never added to a batch that has already been sent.

Each request in a batch must be safe to retry, because the batch can be cut short: the connection
may break, the sender may be cancelled, or the node may close the connection after an error. The
unanswered requests then have an unknown outcome and are retried.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from typing import Final, Generic, Protocol, TypeVar

from huffleraft.client import messages
from huffleraft.client.messages import Response
from huffleraft.client.retries import Send
from huffleraft.node import wire

_ALONE: Final = 4
"""Batching starts only when more than this many requests are in flight."""

_BATCH_BYTES: Final = 8 << 10
"""The size limit of a batch, in bytes.

This is also how many bytes a node parses at a time, so the node can handle a batch's requests
together.
"""

_HEAD_BYTES: Final = 160
"""The approximate size of a request, not counting its path and its body."""


class _Event(Protocol):
    def set(self) -> None: ...


Event = TypeVar("Event", bound=_Event)


class Batch(Generic[Event]):
    """Requests that are sent to one node together, and the responses received so far.

    The caller that made the first request sends the whole batch.
    """

    def __init__(self, send: Send, kind: Hashable, done: Event | None) -> None:
        self.endpoint = send.endpoint
        self.lane = send.endpoint, send.is_urgent
        """Identifies the connection limit that this batch counts against.

        Each endpoint has one limit for urgent requests and another for ordinary requests.
        """
        self.is_long_poll = send.is_long_poll
        self.kind = kind
        """Only requests of this kind can join the batch. None if no other request can join."""
        self.space_left = _BATCH_BYTES - _size(send)
        self.requests = [send.request]
        self.sent_at: float | None = None
        """The time at which the batch was handed to a connection, if it has been."""
        self.responses: list[Response] = []
        self.failure: Response | None = None
        """The failure to report for the requests that got no response, if the cause is known."""
        self.done = done
        """An event that is set when the batch's sender has finished.

        It is None for a request that is sent alone.
        """

    def response(self, place: int) -> Response:
        """Return the response to the request at index *place*.

        Call this after the sender is done.
        """
        if place < len(self.responses):
            return self.responses[place]
        abandoned = ConnectionAbortedError("another request on the same connection was abandoned")
        return self.failure or messages.connection_lost(self.endpoint, abandoned)


class Batches(Generic[Event]):
    """The open batches of one client. Thread-safe."""

    def __init__(self, new_event: Callable[[], Event]) -> None:
        self._new_event = new_event
        self._open: dict[Hashable, Batch[Event]] = {}
        self._in_flight = 0
        self._lock = threading.Lock()

    def join(self, send: Send) -> tuple[Batch[Event], int]:
        """Add a request to a batch, and return the batch and the request's index in it.

        The caller that gets index 0 must send the batch.
        """
        kind = _kind(send)
        if kind is None:
            return Batch(send, None, None), 0
        with self._lock:
            self._in_flight += 1
            batch = self._open.get(kind)
            if batch is not None and (size := _size(send)) <= batch.space_left:
                batch.space_left -= size
                batch.requests.append(send.request)
                return batch, len(batch.requests) - 1
            if self._in_flight <= _ALONE:
                return Batch(send, kind, None), 0
            batch = self._open[kind] = Batch(send, kind, self._new_event())
            return batch, 0

    def close(self, batch: Batch[Event]) -> None:
        """Stop adding requests to *batch*."""
        with self._lock:
            if self._open.get(batch.kind) is batch:
                del self._open[batch.kind]

    def leave(self, batch: Batch[Event], place: int) -> None:
        """Record that a caller has stopped waiting for the request at index *place* in *batch*."""
        if batch.kind is not None:
            with self._lock:
                self._in_flight -= 1
        if place == 0 and batch.done is not None:
            self.close(batch)
            batch.done.set()


def _size(send: Send) -> int:
    return _HEAD_BYTES + len(send.request.path) + len(send.request.body)


def _kind(send: Send) -> Hashable:
    """Return the batching category of *send*, or None if the request must be sent alone.

    Requests in the same category can share a batch. Reads and writes are in different categories,
    because a node can process several reads together, or several writes, but not a mixture. The
    timeouts must also be similar, because the first request's timeout applies to the whole batch.
    """
    request = send.request
    is_plain = request.path.startswith(wire.KEY) and "consistency=" not in request.query
    if not (send.may_share and is_plain) or _size(send) > _BATCH_BYTES // 2:
        return None
    return send.endpoint, request.method == "GET", round(send.seconds)
