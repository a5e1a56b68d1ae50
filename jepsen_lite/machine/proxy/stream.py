"""One direction of a proxied connection, and the state of the link that carries it.

A stream queues data in order, followed by the end-of-stream marker. Unless the link is cut, the
stream forwards each item after the link's delay. Like TCP, a stream never skips data. Even under
faults, the receiver gets an unbroken prefix of what was sent.
"""

from __future__ import annotations

import asyncio
import random
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from jepsen_lite.machine.proxy.error_responses import ErrorResponses
from jepsen_lite.machine.proxy.links import Disturbance, Fate, Link, LinkReport

STREAM_BYTES_MAX: Final = 4 << 20
"""A stream stops reading once it has buffered this many bytes.

It resumes reading when the buffer has drained to half this size.
"""


class LinkState:
    """The current faults, the traffic counters and the open streams of one directed link."""

    def __init__(self, link: Link) -> None:
        self.link = link
        self.is_cut = False
        self.delay = self.loss = 0.0
        self.connections = self.resets = self.packets_dropped = 0
        self.bytes_passed = self.bytes_held = self.bytes_delayed = 0
        self.errors_in_a_row = 0
        self.disturbance: Disturbance | None = None
        self.messages_hit = self._until_hit = 0
        self._stalls: dict[Callable[[], None], asyncio.TimerHandle] = {}
        self._streams: dict[Stream, None] = {}  # ordered, to make the order of resets repeatable

    def enter(self, stream: Stream) -> None:
        """Add *stream* to this link."""
        self._streams[stream] = None

    def leave(self, stream: Stream) -> None:
        """Remove *stream*, which has finished, from this link."""
        self._streams.pop(stream, None)

    def cut(self) -> None:
        """Hold all traffic until `heal` is called."""
        if self.delay and not self.is_cut:
            self.bytes_held += sum(stream.size for stream in self._streams)
        self.is_cut = True

    def disturb(self, how: Disturbance | None) -> None:
        """End all stalls, and treat new messages as *how* says."""
        self.disturbance = how
        self._until_hit = 0 if how is None else random.randint(1, how.every)
        for resume in tuple(self._stalls):
            self._end_stall(resume)

    def stalls(self, resume: Callable[[bool], None]) -> bool:
        """Count a new message, and return whether the link's disturbance stalls it.

        If so, *resume* is called later, with whether the message must be lost.
        """
        self._until_hit -= 1
        if (how := self.disturbance) is None or self._until_hit > 0:
            return False
        self._until_hit = random.randint(1, 2 * how.every - 1)
        self.messages_hit += 1
        end, seconds = partial(resume, how.resets), how.seconds * random.uniform(0.2, 1)
        self._stalls[end] = asyncio.get_running_loop().call_later(seconds, self._end_stall, end)
        return True

    def _end_stall(self, resume: Callable[[], None]) -> None:
        self._stalls.pop(resume).cancel()
        resume()

    def heal(self, fate: Fate) -> None:
        """Heal the link. *fate* says whether to deliver the held data or reset the connections."""
        if not self.is_cut:
            return
        self.is_cut = False
        for stream in tuple(self._streams):
            if fate is Fate.RESET and stream.holds:
                self.resets += 1
                stream.reset_connection()
            else:
                stream.pump()

    def slow_down(self, seconds: float) -> None:
        """Delay new data by *seconds*.

        A value of 0 also releases the data that is being delayed.
        """
        self.delay = seconds
        for stream in tuple(self._streams):
            stream.pump()

    def report(self) -> LinkReport:
        """Return the link's traffic counters."""
        return LinkReport(
            link=self.link,
            connections=self.connections,
            resets=self.resets,
            bytes_passed=self.bytes_passed,
            bytes_held=self.bytes_held,
            bytes_delayed=self.bytes_delayed,
            packets_dropped=self.packets_dropped,
            messages_hit=self.messages_hit,
            open_streams=len(self._streams),
            errors_in_a_row=self.errors_in_a_row,
        )


class Stream:
    """A queue of bytes that flow from the transport *source* to another transport, the sink.

    The stream calls three callbacks:

    - *open_sink* connects the sink, if it is not connected yet. The stream calls it only when the
      first byte can be forwarded, so the target node sees no connection attempt while the link is
      cut.
    - *reset_connection* resets both directions of the connection.
    - *ended* reports that the stream has finished.

    If the source is not connected yet, pass None as *source* and set the `source` attribute later.
    """

    def __init__(
        self,
        link: LinkState,
        source: asyncio.Transport | None,
        *,
        open_sink: Callable[[], None],
        reset_connection: Callable[[], None],
        ended: Callable[[], None],
    ) -> None:
        self._link = link
        self.source = source
        self._sink: asyncio.Transport | None = None
        self._open_sink: Callable[[], None] | None = open_sink
        self.reset_connection = reset_connection
        self._ended = ended
        self._loop = asyncio.get_running_loop()
        self._waiting: deque[tuple[float, bytes]] = deque()
        self.size = 0
        # When to forward the end of the stream. This is None until the source has ended.
        self._end: float | None = None
        self._source_lost = False
        self._sink_full = False
        self._is_stalled = False
        self._before_trap: int | None = None  # how many waiting items a trap lets pass
        self._source_paused = False
        self._timer: asyncio.TimerHandle | None = None
        self._errors = ErrorResponses()
        self.is_done = False
        link.enter(self)

    @property
    def holds(self) -> bool:
        """Whether data or the end-of-stream marker is waiting to be forwarded."""
        return not self.is_done and (bool(self._waiting) or self._end is not None)

    def attach(self, sink: asyncio.Transport) -> None:
        """Start forwarding to *sink*, which is now connected."""
        self._sink = sink
        self.pump()

    def feed(self, data: bytes) -> None:
        """Queue *data* from the source, and forward whatever is due.

        Empty *data* only connects the sink, for a server that speaks first.
        """
        if self.is_done:
            return
        self._link.errors_in_a_row = self._errors.count(data, self._link.errors_in_a_row)
        if self._link.is_cut:
            self._link.bytes_held += len(data) or 1
        if self._link.delay:
            self._link.bytes_delayed += len(data)
        if data and not self._is_stalled:
            self._is_stalled = self._link.stalls(self._resume)
        self._waiting.append((self._due(), data))
        self.size += len(data)
        self.pump()
        if self.size >= STREAM_BYTES_MAX and not self._source_paused and self.source is not None:
            self._source_paused = True
            self.source.pause_reading()

    def trap(self) -> None:
        """Hold back whatever is fed from now on, until `release` is called."""
        if self._before_trap is None:
            self._before_trap = len(self._waiting)

    def release(self, is_lost: bool) -> None:
        """Forward what `trap` has held back, or reset the connection if it *is_lost*."""
        self._before_trap = None
        self._continue(is_lost)

    def end(self, *, source_lost: bool = False) -> None:
        """Queue the end-of-stream marker.

        *source_lost* means that the source's connection is gone, and not just half-closed.
        """
        self._source_lost = self._source_lost or source_lost
        if self._end is None:
            self._end = self._due()
        self.pump()

    def abandon(self) -> None:
        """Discard the queued data and finish, because the sink is gone."""
        self._waiting.clear()
        self.size = 0
        self._finish()

    def set_sink_full(self, full: bool) -> None:
        """Record whether the sink's buffer is full. Forwarding pauses while it is full."""
        self._sink_full = full
        if not full:
            self.pump()

    def pump(self) -> None:
        """Forward all data that is due, in order, unless a fault or a full sink holds it back."""
        if not self.holds or self._link.is_cut or self._sink_full or self._is_stalled:
            return
        if self._sink is None:
            self._request_sink()
            return
        while self._waiting:
            due, data = self._waiting[0]
            if self._before_trap == 0 or not self._is_due(due) or self._sink_full:
                return
            if self._before_trap is not None:
                self._before_trap -= 1
            self._waiting.popleft()
            self.size -= len(data)
            self._link.bytes_passed += len(data)
            self._sink.write(data)
        if self._source_paused and self.size <= STREAM_BYTES_MAX // 2 and self.source is not None:
            self._source_paused = False
            self.source.resume_reading()
        if self._end is not None and self._is_due(self._end):
            self._forward_end(self._sink)

    def _resume(self, is_lost: bool) -> None:
        self._is_stalled = False
        self._continue(is_lost)

    def _continue(self, is_lost: bool) -> None:
        if is_lost:
            self.reset_connection()
        else:
            self.pump()

    def _request_sink(self) -> None:
        if self._open_sink is not None:
            open_sink, self._open_sink = self._open_sink, None
            open_sink()

    def _due(self) -> float:
        return self._loop.time() + self._link.delay

    def _is_due(self, due: float) -> bool:
        """Return True if the link has no delay, or if the clock has reached the time *due*.

        Otherwise, schedule a call to `pump` at *due* and return False.
        """
        if not self._link.delay or due <= self._loop.time():
            return True
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._loop.call_at(due, self.pump)
        return False

    def _forward_end(self, sink: asyncio.Transport) -> None:
        if self._source_lost:
            sink.close()
        else:
            with suppress(OSError):  # the sink was reset in the meantime
                sink.write_eof()
        self._finish()

    def _finish(self) -> None:
        if self.is_done:
            return
        self.is_done = True
        if self._timer is not None:
            self._timer.cancel()
        self._link.leave(self)
        self._ended()
