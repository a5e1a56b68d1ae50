"""Tracks what a connection is waiting for, and when that wait times out."""

from __future__ import annotations

import math
import time
from typing import Final

from huffleraft.node.http.limits import SMALL_READ_BYTES, HttpSettings
from huffleraft.node.http.server.http_protocol import Phase

UNBOUNDED: Final = math.inf
"""No timeout. Used for waits that are limited by other means."""


class Deadline:
    """One connection's current timeout. There is no timer: the listener polls `has_passed`."""

    __slots__ = ("_settings", "phase", "since", "small_reads", "timeout")

    def __init__(self, settings: HttpSettings) -> None:
        self._settings = settings
        self.small_reads = 0
        """The number of consecutive small reads within the current head or body."""
        self.phase: Phase | None = None
        """The part of a request that we are waiting for, or None while a request is handled."""
        self.since = time.monotonic()
        self.timeout = settings.idle_timeout

    def begin(self, timeout: float) -> None:
        """Start a new wait that times out after *timeout* seconds."""
        self.since, self.timeout = time.monotonic(), timeout

    def suspend(self) -> None:
        """Suspend the deadline while the node handles a request, which has its own timeout."""
        self.phase, self.timeout = None, UNBOUNDED

    def record_read(self, phase: Phase, bytes_read: int) -> None:
        """Record a read of *bytes_read* bytes. *phase* is the connection's phase after the read.

        The timeout restarts only when the phase changes, so all reads of one head or one body share
        a deadline. Consecutive small reads are counted in `small_reads`.
        """
        if phase is not self.phase:
            self.phase = phase
            self.begin(self._timeout_for(phase))
            self.small_reads = 0
        elif bytes_read < SMALL_READ_BYTES:
            self.small_reads += 1
        else:
            self.small_reads = 0

    def has_passed(self, now: float) -> bool:
        """Return whether the current wait has timed out at the monotonic time *now*."""
        return now - self.since > self.timeout

    def _timeout_for(self, phase: Phase) -> float:
        match phase:
            case Phase.IDLE:
                return self._settings.idle_timeout
            case Phase.HEAD:
                return self._settings.head_timeout
            case Phase.BODY:
                return self._settings.body_timeout
