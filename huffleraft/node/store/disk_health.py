"""Decide whether a store's disk is slow or stalled, and log when that changes."""

from __future__ import annotations

import logging
from collections import deque
from pathlib import Path
from statistics import median
from time import monotonic
from typing import Final

logger = logging.getLogger("huffleraft.store")

_STALLED_AFTER: Final = 2.0
"""The disk is stalled once a single operation has taken this many seconds."""

_SLOW_FROM: Final = 0.25
"""The disk is slow if most of the latest log writes took this many seconds."""

_LATEST_WRITES: Final = 5
_FORGOTTEN_AFTER: Final = 60.0
"""Slow writes are no longer reported after this many seconds without a write."""


class DiskHealth:
    """The health of the disk that holds the data directory *path*. Any thread may read it."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._latest = deque([0.0] * _LATEST_WRITES, maxlen=_LATEST_WRITES)
        self._written_at = 0.0
        self.writes = 0
        self.write_seconds = 0.0
        """The number of writes to the Raft log, and their total time, including their syncs."""
        self.stalled: str | None = None
        """Why the store cannot use its disk, or None if it can."""
        self.slow: str | None = None
        """How slow the disk is, or None if it is not."""

    def wrote(self, began: float, ended: float) -> None:
        """Record a write to the Raft log, with its times from `time.monotonic`."""
        self.writes += 1
        self.write_seconds += ended - began
        self._latest.append(ended - began)
        self._written_at = ended

    def update(self, busy_for: float, path_error: str | None) -> None:
        """Judge the disk, given the seconds of its current operation and why a path fails."""
        disk, stalled, slow = f"the disk of {self._path}", None, None
        if path_error is not None:
            stalled = f"the disk cannot be used until its path works again: {path_error}"
        elif busy_for >= _STALLED_AFTER:
            stalled = f"{disk} has not responded for {busy_for:.0f} s"
        usual = median(self._latest.copy())
        if usual >= _SLOW_FROM and monotonic() - self._written_at < _FORGOTTEN_AFTER:
            slow = f"{disk} is slow: a write takes {usual:.2f} s"
        _log_change(logging.ERROR, self.stalled, stalled, f"{disk} is no longer stalled")
        _log_change(logging.WARNING, self.slow, slow, f"{disk} has no recent slow writes")
        self.stalled, self.slow = stalled, slow


def _log_change(level: int, before: str | None, now: str | None, recovery: str) -> None:
    if now and not before:
        logger.log(level, "%s", now)
    elif before and not now:
        logger.info("%s", recovery)
