"""The requests that a client sends to follow a watch."""

from __future__ import annotations

import time
from urllib.parse import quote

from huffleraft.client import coordination_requests, long_polls
from huffleraft.client.known_cluster import KnownCluster
from huffleraft.client.messages import Request
from huffleraft.client.outcomes import ClusterGone
from huffleraft.client.retries import Operation, Steps, as_wait
from huffleraft.client.state import ClientState
from huffleraft.errors import HistoryGone
from huffleraft.node import wire
from huffleraft.node.kv.changes import Change
from huffleraft.node.kv.limits import check_key, check_watched


class WatchRequests:
    """One watch of *key*, or of the keys that start with *prefix*.

    If the watch starts at a given index, pass that as *after*.
    """

    def __init__(
        self, state: ClientState, key: str | None, prefix: str, after: int | None = None
    ) -> None:
        check_watched(key, prefix)
        self._state = state
        self._key = key
        self._prefix = prefix
        self._cluster = self._cluster_of(after) if after else None
        """The cluster whose log the watch follows, once that is known."""
        self._last_change = after or 0
        self._is_interrupted = False
        self._highest = 0
        """The highest index that the cluster is known to have reached."""

    def current_index(self) -> Steps[int]:
        """Return a log index that is at least as high as the index of every acknowledged write.

        This sends a linearizable request to list one key, and takes the index from the response. A
        list request is suitable for two reasons: nodes of every release answer it immediately, and
        any client that is allowed to watch the keys is also allowed to list them.
        """
        if self._key is not None:
            check_key(self._key)
        prefix = quote(self._key or self._prefix, safe="")
        operation = Operation("watch", self._state, cluster=self._cluster)
        request = Request("GET", wire.KEYS, f"prefix={prefix}&limit=1")
        response = yield from as_wait(operation.read(request, pace="urgent"))
        index = operation.decoded(response, lambda one: int(one.headers["huffleraft-index"]))
        self._highest = max(self._highest, index)
        self._note_position(operation.cluster, index)
        return index

    def changes(self, after: int) -> Steps[tuple[tuple[Change, ...], int]]:
        """Return the next changes after the index *after*, if any, and the index to continue from.

        Raises HistoryGone if the changes are no longer kept, or if *after* is an index of another
        cluster.
        """
        try:
            return (yield from self._poll(after))
        except ClusterGone:
            self._state.positions.note((self._key, self._prefix), self._cluster)
            raise HistoryGone(after + 1, 0) from None

    def _poll(self, after: int) -> Steps[tuple[tuple[Change, ...], int]]:
        state = self._state
        self._highest = max(self._highest, after)
        if time.monotonic() - state.confirmed_at >= long_polls.POLL_SECONDS / 2:
            yield from self._confirm(after)
        # A poll may pause before it sends its request. Skip that pause if the previous call was
        # cancelled. Otherwise a caller whose timeout is shorter than the pause would never get to
        # send a poll.
        may_pause, self._is_interrupted = not self._is_interrupted, True
        found, index, operation = yield from coordination_requests.poll_changes(
            state, self._key, self._prefix, after, may_pause=may_pause, cluster=self._cluster
        )
        self._is_interrupted, applied = False, operation.attempts[-1].index or 0
        passed = [self._last_change, *(change.index for change in found)]
        self._note_position(operation.cluster, *passed, index)
        self._last_change = passed[-1]
        if applied < self._highest:
            yield from self._confirm(after)
        elif found:
            state.confirmed_at = time.monotonic()
        self._highest = max(self._highest, applied)
        return found, index

    def _cluster_of(self, index: int) -> KnownCluster | None:
        """Return the cluster that *index* came from, or the current cluster if that is unknown.

        A client that writes often sees almost every index in some response. Those responses are
        therefore used only after an earlier watch of these keys has failed to resume.
        """
        state, keys = self._state, (self._key, self._prefix)
        read, watched = state.indexes.cluster_of(index), state.positions.cluster_of((*keys, index))
        present = state.cluster
        if present and read is present:
            return present
        former, reported = watched or read, state.positions.cluster_of(keys)
        if present and former is reported and state.responses.cluster_of(index) is present:
            return present
        return former or present

    def _note_position(self, cluster: KnownCluster | None, *indexes: int) -> None:
        """Record the cluster of *indexes*, from which a program may resume with another watch."""
        self._cluster = self._cluster or cluster or self._state.cluster
        for index in indexes:
            self._state.positions.note((self._key, self._prefix, index), self._cluster)

    def _confirm(self, after: int) -> Steps[None]:
        """Check that the client's node is up to date. One check serves all of the client's watches.

        A watch cannot tell a lagging or partitioned node from a node with no changes to report.
        This method therefore sends a linearizable read. A lagging or partitioned node cannot serve
        that read, so the client switches to another node.

        The read also exposes a starting index that lies beyond the end of the cluster's log.
        """
        highest, previous = self._highest, self._state.confirmed_at
        # Set `confirmed_at` before the read, so that concurrent watches skip their own check.
        self._state.confirmed_at = time.monotonic()
        try:
            current = yield from self.current_index()
        except BaseException:
            self._state.confirmed_at = previous
            raise
        if current < highest:
            raise HistoryGone(after + 1, current + 1)
