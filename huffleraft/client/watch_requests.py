"""The requests of a watch; the same for both clients."""

from __future__ import annotations

import time
from urllib.parse import quote

from huffleraft.client import coordination_requests, long_polls
from huffleraft.client.messages import Request
from huffleraft.client.retries import Operation, Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import HistoryGone
from huffleraft.kv.changes import Change
from huffleraft.kv.limits import check_key


class WatchRequests:
    """One watch of *key*, or of the keys that begin with *prefix*."""

    def __init__(self, state: ClientState, key: str | None, prefix: str) -> None:
        self._state = state
        self._key = key
        self._prefix = prefix
        self._highest = 0
        """The highest index that the cluster is known to have reached."""

    def current_index(self) -> Steps[int]:
        """Return an index that includes every write acknowledged so far.

        This is a linearizable read of a page, which every release answers at once and which anyone
        who may watch the keys may make.
        """
        if self._key is not None:
            check_key(self._key)
        prefix = quote(self._key or self._prefix, safe="")
        operation = Operation("watch", self._state)
        request = Request("GET", "/v1/kv", f"prefix={prefix}&limit=1")
        response = yield from operation.read(request, pace="urgent")
        index = operation.decoded(response, lambda one: int(one.headers["huffleraft-index"]))
        self._highest = max(self._highest, index)
        return index

    def changes(self, after: int) -> Steps[tuple[tuple[Change, ...], int]]:
        """Return the next changes after index *after*, perhaps none, and the index to go on from.

        Raises HistoryGone, also if the cluster was replaced by one with a shorter log.
        """
        found, index, applied = yield from coordination_requests.poll_changes(
            self._state, self._key, self._prefix, after
        )
        highest = self._highest
        if applied < highest or (not found and self._claim_check()):
            # A node that lags, or is cut off, has no changes to report either.  It cannot answer a
            # linearizable read, though, so this moves the client to a node that can.
            current = yield from self.current_index()
            if current < highest:
                raise HistoryGone(after + 1, current + 1)
        self._highest = max(self._highest, applied)
        return found, index

    def _claim_check(self) -> bool:
        """Return whether it is this watch's turn to check the node, for all of the client's."""
        now = time.monotonic()
        if now - self._state.confirmed_at < long_polls.POLL_SECONDS / 2:
            return False
        self._state.confirmed_at = now
        return True
