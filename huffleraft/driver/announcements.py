"""Decides how long an append may wait if it only announces a new commit index (decision 20)."""

from __future__ import annotations

from huffleraft.core import AppendEntriesRequest

_ANNOUNCEMENT_SECONDS, _ENTRY_SECONDS, _ENTRIES_MAX = 0.003, 0.0001, 64
"""How long to delay an AppendEntries request that only announces a new commit index.

If another AppendEntries request follows within that time, that request carries the commit index
instead. The delay is `_ANNOUNCEMENT_SECONDS + _ENTRY_SECONDS * min(n, _ENTRIES_MAX)`, where n is
the number of newly committed entries. The delay grows with n because the leader first has to
respond to the client of each of those entries.
"""


class Announcements:
    """Follows the appends to one peer."""

    def __init__(self) -> None:
        # The last AppendEntries request's (term, read round), and its commit index.
        self._last_append = (0, 0), 0

    def delay(self, request: AppendEntriesRequest, *, replaces_another: bool) -> float:
        """Return the seconds for which *request* may wait, or 0 if it must be sent now."""
        round_before, committed = self._last_append
        this_round = request.term, request.read_round
        self._last_append = this_round, request.leader_commit
        is_urgent = request.entries or replaces_another or this_round != round_before
        if is_urgent or request.leader_commit <= committed:
            return 0
        entries = min(request.leader_commit - committed, _ENTRIES_MAX)
        return _ANNOUNCEMENT_SECONDS + entries * _ENTRY_SECONDS
