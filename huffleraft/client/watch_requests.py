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
from huffleraft.kv.limits import check_key, check_watched


class WatchRequests:
    """One watch of *key*, or of the keys that begin with *prefix*."""

    def __init__(self, state: ClientState, key: str | None, prefix: str) -> None:
        check_watched(key, prefix)
        self._state = state
        self._key = key
        self._prefix = prefix
        self._is_interrupted = False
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
        state = self._state
        self._highest = max(self._highest, after)
        if time.monotonic() - state.confirmed_at >= long_polls.POLL_SECONDS / 2:
            yield from self._confirm(after)
        # A reader that cancels each wait sooner than a pause ends would otherwise never poll.
        may_pause, self._is_interrupted = not self._is_interrupted, True
        found, index, applied = yield from coordination_requests.poll_changes(
            state, self._key, self._prefix, after, may_pause=may_pause
        )
        self._is_interrupted = False
        if applied < self._highest:
            yield from self._confirm(after)
        elif found:
            state.confirmed_at = time.monotonic()
        self._highest = max(self._highest, applied)
        return found, index

    def _confirm(self, after: int) -> Steps[None]:
        """Check, for all watches of this client, that its node is keeping up.

        A node that lags, or is cut off, looks like one with no changes to report.  It cannot answer
        a linearizable read, though, so this moves the client to a node that can.
        """
        highest, previous = self._highest, self._state.confirmed_at
        self._state.confirmed_at = time.monotonic()  # at once, so that the others need not check
        try:
            current = yield from self.current_index()
        except BaseException:
            self._state.confirmed_at = previous
            raise
        if current < highest:
            raise HistoryGone(after + 1, current + 1)
