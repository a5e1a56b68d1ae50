"""Shows the leader that a follower is alive while the follower's disk is busy with a snapshot.

A follower answers an append only once the entries are durable. While it replaces a journal that
holds a large snapshot, it can therefore answer nothing. Members tend to take their snapshots at the
same index, so the leader would hear from no quorum and step down.

For a limited time, such a follower responds to each append by repeating its last acknowledgement.
This is safe because the network may repeat any message. It commits no entry, confirms no read and
extends no lease.
"""

from __future__ import annotations

from huffleraft.core import AppendEntriesRequest, AppendEntriesResponse
from huffleraft.driver.timers import Timing

BUSY_TIMEOUTS = 16
"""For how many election timeouts a busy follower repeats its acknowledgement."""


class SignsOfLife:
    """Decides when a follower repeats its last acknowledgement."""

    def __init__(self, timing: Timing) -> None:
        self._timing = timing
        self.last: AppendEntriesResponse | None = None
        """The last successful response that was sent."""
        self.is_busy = False
        """Whether the journal is being replaced."""
        self._first_append: float | None = None  # when the first one arrived during this write

    def answer(self, message: object, now: float) -> AppendEntriesResponse | None:
        """Return the response to repeat to the sender of *message*, which arrived while busy."""
        last, timing = self.last, self._timing
        if not (isinstance(message, AppendEntriesRequest) and last and last.term == message.term):
            return None
        if self._first_append is None:
            self._first_append = now
        longest = BUSY_TIMEOUTS * timing.election_max
        return last if timing.election_min / 2 <= now - self._first_append < longest else None

    def finished(self) -> None:
        """Note that the journal has been replaced."""
        self.is_busy, self._first_append = False, None
