"""The leader's side of a snapshot transfer: which chunk to send, and when.  Figure 5.3

The receiver answers each chunk with the number of bytes that it has. A transfer starts with an
empty chunk, called a probe, so it resumes where an earlier one stopped.

Several chunks may be in flight, within the limits that apply to entries. The window starts small,
and grows only while the answers stay prompt. On a slow link, heartbeats therefore never wait long
behind chunks.

When an answer is overdue or shows a gap, the leader sends a probe. It resends data only if the
answer to the probe shows that the data was lost. Resending on every timeout would fill a slow link
with duplicates, and each chunk would then take longer than the one before.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from huffleraft.core import InstallSnapshotRequest, Limits
from huffleraft.core.policies.giving_way import STREAM_CHECKS
from huffleraft.driver.replica.packets import ChunkReceived, SnapshotChunk
from huffleraft.driver.timers import NEVER, Timing

_SMALLEST_CHUNK: Final = 4 << 10


class Upload:
    """A transfer of the snapshot in *request*, which has *size* bytes, to one peer."""

    def __init__(
        self, request: InstallSnapshotRequest, size: int, limits: Limits, timing: Timing, now: float
    ) -> None:
        self.request, self.size = request, size
        self._limits, self._timing = limits, timing
        self.received = 0
        """How many bytes the peer is known to have."""
        self.has_begun = False
        """Whether any data has been sent. Until then, answers show only where to resume."""
        self.is_complete = False
        self.is_probing = True
        """Whether no data may be sent until the peer answers."""
        self.deadline = now
        """When to send the next probe."""
        self._smallest = min(_SMALLEST_CHUNK, limits.bytes_per_append)
        self.window = self._smallest
        """How many bytes may be in flight."""
        self._chunks_allowed = 1
        self._sent = 0
        # For the chunk at each offset: when it was sent, and how many bytes were then in flight.
        self._in_flight: dict[int, tuple[float, int]] = {}
        self._last_answer = self._last_advance = now
        self._round_trip = 0.0
        self._fastest_round_trip = NEVER

    def has_stalled(self, now: float) -> bool:
        """Return whether the peer has been silent for long, or answers but takes no more data."""
        if now - self._last_advance >= STREAM_CHECKS * self._timing.election_max:
            return True
        return now - self._last_answer >= 3 * self._timing.election_max + 4 * self._round_trip

    def chunks(self, read: Callable[[int, int], bytes], now: float) -> Iterator[SnapshotChunk]:
        """Yield what must be sent now.

        ``read(offset, size)`` returns up to *size* bytes, and none if they are not available yet.
        """
        limits, heartbeat = self._limits, self._timing.heartbeat
        size = max(self.window // limits.appends_in_flight, self._smallest)
        while self._has_room() and (data := read(self._sent, size)):
            yield SnapshotChunk(self.request, self.size, self._sent, data)
            self._in_flight[self._sent] = now, self._sent + len(data) - self.received
            self._sent += len(data)
            self.has_begun = True
            self.deadline = now + max(heartbeat, 2 * self._round_trip)
        if self.deadline <= now:
            self.is_probing, self.deadline = True, now + max(heartbeat, self._round_trip / 2)
            yield SnapshotChunk(self.request, self.size, self._sent, b"")

    def acknowledge(self, ack: ChunkReceived, now: float) -> None:
        """Take note of an answer, which may be stale or a duplicate."""
        if ack.received > self.size:
            return
        if ack.received > self.received:
            self._last_advance = now
        self._last_answer, self.is_complete = now, ack.received == self.size
        if self.is_probing and ack.offset == self._sent:  # nothing else is in flight now
            if ack.received < self._sent:
                if self._chunks_allowed == 1:  # a lone chunk was lost, perhaps because of its size
                    self.window = max(self.window // 2, self._smallest)
                self._chunks_allowed = 1
            self.received = self._sent = ack.received
            self.is_probing = False
            self._in_flight.clear()
        elif ack.received > self.received:
            self._advance(ack, now)
        elif ack.received < ack.offset and ack.offset in self._in_flight and not self.is_probing:
            self.is_probing, self.deadline = True, now

    def _has_room(self) -> bool:
        is_open = not self.is_probing and len(self._in_flight) < self._chunks_allowed
        return is_open and self._sent < min(self.received + self.window, self.size)

    def _advance(self, ack: ChunkReceived, now: float) -> None:
        if ack.offset < ack.received and ack.offset in self._in_flight:
            time, load = self._in_flight[ack.offset]
            self._resize_window(now - time, load, ack.received - self.received)
        self.received, self._sent = ack.received, max(self._sent, ack.received)
        self._in_flight = {at: sent for at, sent in self._in_flight.items() if at >= ack.received}
        self._chunks_allowed = min(self._chunks_allowed + 1, self._limits.appends_in_flight)
        self.is_probing = False
        self.deadline = now + max(self._timing.heartbeat, 2 * self._round_trip)

    def _resize_window(self, round_trip: float, load: int, delivered: int) -> None:
        """Move towards the window whose chunks wait in queues for a third of an election timeout.

        The link has just carried *load* bytes in *round_trip* seconds.
        """
        limits, self._round_trip = self._limits, round_trip
        # With the smallest window, a delay is not caused by our own chunks.
        if round_trip < self._fastest_round_trip or max(self.window, load) <= self._smallest:
            self._fastest_round_trip = round_trip
        longest = self._fastest_round_trip + self._timing.election_min / 3
        best = int(load * longest / max(round_trip, 1e-6))
        largest = min(limits.bytes_in_flight, limits.appends_in_flight * limits.bytes_per_append)
        lowest = self.window - delivered // 2 if round_trip > longest else self.window
        self.window = max(min(best, self.window + delivered, largest), lowest, self._smallest)
