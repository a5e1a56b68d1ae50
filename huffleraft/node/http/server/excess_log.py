"""Logs which connections run into a budget, at a bounded rate."""

from __future__ import annotations

import logging
import time
from collections import Counter
from typing import Final

_log = logging.getLogger("huffleraft.http")

_QUIET_SECONDS: Final = 10.0
"""The shortest time between two lines about the same kind of event."""


class ExcessLog:
    """Warns of the first event of each kind, and counts those that follow soon after."""

    def __init__(self) -> None:
        self._logged_at: dict[str, float] = {}
        self._skipped: Counter[str] = Counter()

    def note(self, client: str, event: str) -> None:
        """Report *event* for the connection from *client*. *event* is one of a few fixed texts."""
        now = time.monotonic()
        if event in self._logged_at and now - self._logged_at[event] < _QUIET_SECONDS:
            self._skipped[event] += 1
            return
        self._logged_at[event], skipped = now, self._skipped.pop(event, 0)
        more = f" ({skipped} more since the previous such line)" if skipped else ""
        _log.warning("the connection from %s %s%s", client, event, more)
