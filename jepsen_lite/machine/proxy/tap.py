"""Shows the reads of one connection to the tracer, on their way into its streams."""

from __future__ import annotations

import time

from jepsen_lite.machine.proxy.messages.tracer import Tracer
from jepsen_lite.machine.proxy.stream import LinkState, Stream


class Tap:
    """The tap on a connection whose caller sends on *outbound* and receives on *inbound*."""

    def __init__(self, tracer: Tracer, outbound: LinkState, inbound: LinkState) -> None:
        self._tracer = tracer
        self._outbound, self._inbound = outbound, inbound
        self._conversation = tracer.conversation(outbound.link)

    def feed(self, stream: Stream, data: bytes, *, is_caller: bool) -> None:
        """Feed *data* to *stream*, and stop the stream at a message that springs the trap."""
        # A connection that has no link of its own, such as a node's to itself, is not traced.
        if not self._tracer.is_on or self._outbound is self._inbound:
            self._conversation.skim(data, is_caller)
        elif data and (stop := self._stop_at(data, is_caller)) is not None:
            if stop:
                stream.feed(data[:stop])
            stream.trap()
            self._tracer.hold(stream.release)
            data = data[stop:]
        stream.feed(data)

    def _stop_at(self, data: bytes, is_caller: bool) -> int | None:
        state = self._outbound if is_caller else self._inbound
        stop = self._tracer.record(self._conversation.read(data, is_caller, time.monotonic()))
        if stop is not None:
            state.messages_hit += 1
            return stop
        return 0 if self._tracer.silences(state.link) else None
