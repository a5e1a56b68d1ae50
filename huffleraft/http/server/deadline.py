"""What a connection waits for, since when, and for how long it may."""

from __future__ import annotations

import math
import time
from typing import Final

from huffleraft.http.limits import SMALL_READ_BYTES, HttpSettings
from huffleraft.http.server.http_protocol import Phase

UNBOUNDED: Final = math.inf
"""The timeout of what is bounded elsewhere."""


class Deadline:
    """One connection's.  It has no timer: whoever looks is told whether it has passed."""

    __slots__ = ("_settings", "phase", "since", "small_reads", "timeout")

    def __init__(self, settings: HttpSettings) -> None:
        self._settings = settings
        self.small_reads = 0
        """How often in a row a few bytes came that completed nothing."""
        self.phase: Phase | None = None
        """What of a request is awaited; None while one is answered."""
        self.since = time.monotonic()
        self.timeout = settings.idle_timeout

    def begin(self, timeout: float) -> None:
        """Something is awaited from now on, for so many seconds."""
        self.since, self.timeout = time.monotonic(), timeout

    def answer(self) -> None:
        """The node is to answer: it bounds that itself, by the request's own timeout."""
        self.phase, self.timeout = None, UNBOUNDED

    def await_more(self, phase: Phase, came: int) -> None:
        """More of *phase* is awaited, after *came* bytes.

        The pieces of one head, or one body, share one deadline; small ones are counted.
        """
        if phase is not self.phase:
            self.phase = phase
            self.begin(self._timeout_for(phase))
            self.small_reads = 0
        elif came < SMALL_READ_BYTES:
            self.small_reads += 1
        else:
            self.small_reads = 0

    def has_passed(self, now: float) -> bool:
        """Whether what is awaited should have come by *now*."""
        return now - self.since > self.timeout

    def _timeout_for(self, phase: Phase) -> float:
        match phase:
            case Phase.IDLE:
                return self._settings.idle_timeout
            case Phase.HEAD:
                return self._settings.head_timeout
            case Phase.BODY:
                return self._settings.body_timeout
