"""Requests of several tasks or threads that go out together, on one connection.

While many operations are under way, whoever asks first lets the others run for a moment, and then
carries their requests with its own.  They are answered together, and so come again together.

Only small reads, or small writes, of single keys share a connection, and only where they would be
sent again if it broke.  If their carrier is cancelled, or a refusal ends the connection, the others
are repeated; until then they are in doubt.  Nobody is put behind a request that has left already.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from typing import Final, Generic, Protocol, TypeVar

from huffleraft.client import messages
from huffleraft.client.messages import Response
from huffleraft.client.retries import Send

_ALONE: Final = 4
"""So many operations at once have a connection each."""

_BATCH_BYTES: Final = 8 << 10
"""What a node parses at once, and works on together."""

_HEAD_BYTES: Final = 160
"""About what a request takes besides its path and its body."""


class _Event(Protocol):
    def set(self) -> None: ...


Event = TypeVar("Event", bound=_Event)


class Batch(Generic[Event]):
    """Requests to one node, of which the first is the carrier's, and their responses so far."""

    def __init__(self, send: Send, kind: Hashable, done: Event | None) -> None:
        self.endpoint = send.endpoint
        self.lane = send.endpoint, send.is_urgent
        """Equal for requests that count against the same limit on connections."""
        self.kind = kind
        """Equal for requests that may go together; None for one that goes alone."""
        self.room = _BATCH_BYTES - _size(send)
        self.requests = [send.request]
        self.responses: list[Response] = []
        self.failure: Response | None = None
        """Why there are no more responses, if that is known."""
        self.done = done
        """Set when its carrier has ended; None where it takes nobody along."""

    def response(self, place: int) -> Response:
        """What has become of the request at *place*, once the carrier has ended."""
        if place < len(self.responses):
            return self.responses[place]
        given_up = ConnectionAbortedError("the operation whose connection it shared has ended")
        return self.failure or messages.connection_lost(self.endpoint, given_up)


class Batches(Generic[Event]):
    """Those of one client; its methods may be called by any thread."""

    def __init__(self, new_event: Callable[[], Event]) -> None:
        self._new_event = new_event
        self._open: dict[Hashable, Batch[Event]] = {}
        self._under_way = 0
        self._lock = threading.Lock()

    def join(self, send: Send) -> tuple[Batch[Event], int]:
        """The batch that takes the request, and its place in it.  Who has place 0 carries it."""
        kind = _kind(send)
        if kind is None:
            return Batch(send, None, None), 0
        with self._lock:
            self._under_way += 1
            batch = self._open.get(kind)
            if batch is not None and (size := _size(send)) <= batch.room:
                batch.room -= size
                batch.requests.append(send.request)
                return batch, len(batch.requests) - 1
            if self._under_way <= _ALONE:
                return Batch(send, kind, None), 0
            batch = self._open[kind] = Batch(send, kind, self._new_event())
            return batch, 0

    def close(self, batch: Batch[Event]) -> None:
        """Let nobody join *batch* any more."""
        with self._lock:
            if self._open.get(batch.kind) is batch:
                del self._open[batch.kind]

    def leave(self, batch: Batch[Event], place: int) -> None:
        """Whoever had *place* in *batch* has its response, or waits no longer."""
        if batch.kind is not None:
            with self._lock:
                self._under_way -= 1
        if place == 0 and batch.done is not None:
            self.close(batch)
            batch.done.set()


def _size(send: Send) -> int:
    return _HEAD_BYTES + len(send.request.path) + len(send.request.body)


def _kind(send: Send) -> Hashable:
    """A node works on reads together, or on writes; and all have about the carrier's time."""
    request = send.request
    is_plain = request.path.startswith("/v1/kv/") and "consistency=" not in request.query
    if not (send.may_share and is_plain) or _size(send) > _BATCH_BYTES // 2:
        return None
    return send.endpoint, request.method == "GET", round(send.seconds)
