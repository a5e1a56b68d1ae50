"""The state that a client keeps between operations: its policy, endpoints, cluster and sessions."""

from __future__ import annotations

import logging
import os
import random
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from huffleraft.client.known_cluster import KnownCluster
from huffleraft.client.origins import Origins
from huffleraft.client.token import Authorization
from huffleraft.errors import ConfigurationInvalid
from huffleraft.naming import parse_endpoint
from huffleraft.system.fork_safety import protect_from_forks

_log = logging.getLogger("huffleraft.client")

REQUEST_SECONDS_MAX: Final = 300.0
"""The largest `timeout` option that a node accepts, in seconds."""

SILENT_SECONDS: Final = 10.0
"""How many seconds a client avoids a node after a request to that node has timed out."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Patience:
    """A client's timeout and retry policy. All times are in seconds."""

    total: float = 5.0
    """The timeout of a whole operation, including all of its requests and pauses."""
    server: float | None = None
    """The timeout that the client asks the node to apply to each request.

    None means 90% of the time that the client itself waits for the response.
    """
    hops: int = 3
    """The maximum number of consecutive redirects to follow."""
    retries: bool = True
    """Whether to retry requests when that is safe.

    If false, an operation sends one request and follows its redirects. The next operation starts at
    the same node again. `join` and `change_members` still wait, with one request for each step.
    """
    pause: tuple[float, float] = (0.02, 0.06)
    """The bounds of the random pause before a retry, if the node does not suggest a pause."""
    obey_retry_after: bool = True
    """Whether to pause for as long as a node suggests before retrying.

    The suggested pause is multiplied by a random factor from 0.5 to 1.5.
    """
    sessions: bool = True
    """Whether writes use sessions, which make it safe to retry a write with an unknown outcome."""


@dataclass(slots=True)
class Session:
    """A client session, and the last sequence number used in it."""

    id: int
    sequence: int = 0
    cluster: KnownCluster | None = None
    """The session's cluster, or None if no node has reported an identity."""
    process: int = field(default_factory=os.getpid)
    """The id of the only process that may use the session."""


class ClientState:
    """The endpoints, the cluster and the sessions of one client. Thread-safe.

    The mutex is held only briefly, and never across an `await`.
    """

    def __init__(
        self,
        endpoints: Sequence[str] | str | None,
        patience: Patience | None,
        dice: Callable[[float, float], float] | None,
        token: str | Path | None = None,
        *,
        encrypted: bool = False,
    ) -> None:
        self.endpoints = parse_endpoints(endpoints or "")
        self.authorization = Authorization(token, self.endpoints, encrypted=encrypted)
        self.patience = patience or Patience()
        self.uniform = dice or random.Random().uniform
        """A function like `random.uniform`, which chooses pauses and the first endpoint."""
        count = len(self.endpoints)
        self._position = min(int(self.uniform(0, count)), count - 1)
        self._endpoint = self.endpoints[self._position]
        self._silent_until: dict[str, float] = {}
        self._unanswered_since: dict[str, float] = {}
        self._unreachable: set[str] = set()
        self._unresponsive: set[str] = set()
        self.cluster: KnownCluster | None = None
        """The cluster that serves this client, or None if it is not known."""
        self.unreported: KnownCluster | None = None
        """A cluster that the client has left, if no call of the program has failed for that yet."""
        self.leases = Origins()
        """The clusters of the leases that this client has granted or renewed."""
        self.indexes = Origins()
        """The clusters of the log indexes of reads, from which a program may start a watch."""
        self.positions = Origins()
        """The same for the indexes that watches have reported, as (key, prefix, index).

        Under (key, prefix) alone is the last cluster whose loss a watch has reported.
        """
        self.responses = Origins()
        """The same for the index of every response, including those of writes."""
        self.confirmed_at = time.monotonic()
        """The time at which a watch last confirmed that the client's current node is up to date."""
        self._sessions: list[Session] = []
        self._lock = threading.Lock()
        protect_from_forks(self)

    def after_fork_in_child(self) -> None:
        """Forget the parent's sessions, because two writes must never share a sequence number."""
        self._sessions = []
        self._lock = threading.Lock()

    @property
    def endpoint(self) -> str:
        """The endpoint that the next operation will try first.

        This is normally the endpoint that responded most recently. When that endpoint fails, the
        client moves on to the next one in the list.
        """
        return self._endpoint

    def prefer(self, endpoint: str) -> None:
        """Send future requests to *endpoint* first."""
        self._endpoint = endpoint
        self._silent_until.pop(endpoint, None)

    def mark_silent(self, endpoint: str) -> None:
        """Avoid *endpoint* for `SILENT_SECONDS`, or until it serves a request."""
        self._silent_until[endpoint] = time.monotonic() + SILENT_SECONDS

    def note_cancelled(self, endpoint: str, sent: float, seconds: float) -> None:
        """Record that a request to *endpoint* was cancelled before its response arrived.

        *sent* is the time at which the request was sent. If *endpoint* has not responded to
        anything for *seconds*, switch to another endpoint. Without this switch, a caller that
        always cancels after a short timeout would keep using a frozen node forever.
        """
        if time.monotonic() - self._unanswered_since.setdefault(endpoint, sent) >= seconds:
            self.mark_silent(endpoint)
            self.next_endpoint(endpoint)

    def note_answer(self, endpoint: str) -> None:
        """Record that *endpoint* has responded to a request."""
        self._unanswered_since.pop(endpoint, None)
        if endpoint in self._unresponsive:
            self._unresponsive.discard(endpoint)
            self._unreachable.discard(endpoint)

    def note_no_answer(self, endpoint: str, *, is_unreachable: bool) -> None:
        """Record that a request to *endpoint* got no response, or not even a connection."""
        self._unresponsive.add(endpoint)
        if is_unreachable:
            self._unreachable.add(endpoint)

    def may_answer(self) -> set[str]:
        """Return the endpoints, except those that are avoided because they did not respond."""
        frozen = filter(self.is_silent, self._unresponsive.copy())
        return set(self.endpoints).difference(frozen)

    def adopt_cluster(self, identity: str) -> KnownCluster:
        """Return the cluster *identity*. It becomes the client's, unless that already has one."""
        with self._lock:
            own = self.cluster = self.cluster or KnownCluster(identity)
        return own if own.identity == identity else KnownCluster(identity)

    def note_position(self, cluster: KnownCluster, position: str, asked: Mapping[str, str]) -> None:
        """Record that *cluster* has served a request with the headers *asked*, at *position*."""
        with self._lock:
            cluster.advance(position, asked)

    def leave_cluster(self, cluster: KnownCluster, why: str, *, is_reported: bool) -> None:
        """Give up on *cluster* and its sessions. The next cluster that serves takes its place.

        *is_reported* says whether the program learns of this from the operation that noticed it.
        """
        with self._lock:
            if is_news := self.cluster is cluster:
                self.cluster, self._sessions = None, []
                self.unreported = cluster
            if is_reported and self.unreported is cluster:
                self.unreported = None
        if is_news:
            text = "the cluster %s was replaced or has gone back in time, and may lack writes (%s)"
            _log.warning(text, cluster.identity, why)

    def is_silent(self, endpoint: str) -> bool:
        """Return whether *endpoint* has recently let a request time out."""
        until = self._silent_until.get(endpoint)
        return until is not None and time.monotonic() < until

    def has_other_than(self, endpoint: str) -> bool:
        """Return whether the client has an endpoint other than *endpoint*."""
        return self.endpoints != (endpoint,)

    def next_endpoint(self, failed: str) -> str:
        """Give up on the endpoint *failed*, and return the endpoint to try instead.

        The result is the endpoint that follows *failed* in the list, so each operation tries every
        node in turn. A shared round-robin counter would not ensure this. Concurrent operations
        would all advance the counter, and each of them would skip nodes.
        """
        known = self.endpoints
        following = self._after(known.index(failed)) if failed in known else None
        endpoint = self.rotate() if following is None else known[following]
        if self._endpoint == failed:
            self._endpoint = endpoint
        return endpoint

    def rotate(self) -> str:
        """Return the next endpoint in round-robin order."""
        with self._lock:
            self._position = self._after(self._position)
            return self.endpoints[self._position]

    def _after(self, position: int) -> int:
        """Return the position of the endpoint that follows *position* in the list.

        Endpoints that recently timed out are skipped, unless all the others are unreachable.
        """
        count = len(self.endpoints)
        others = [(position + step) % count for step in range(1, count + 1)]
        prompt = [one for one in others if not self.is_silent(self.endpoints[one])]
        is_hopeless = all(self.endpoints[one] in self._unreachable for one in prompt)
        return others[0] if is_hopeless else prompt[0]

    @property
    def free_sessions(self) -> tuple[int, ...]:
        """The ids of the client's idle sessions. The next write uses the last id in the list."""
        with self._lock:
            return tuple(session.id for session in self._sessions)

    def borrow_session(self, cluster: KnownCluster | None) -> Session | None:
        """Take an idle session of *cluster*, or return None if there is none.

        No other write can use the session until it is passed to `return_session`.
        """
        with self._lock:
            return self._sessions.pop() if self._sessions and cluster is self.cluster else None

    def return_session(self, session: Session) -> None:
        """Make *session* available to the next write."""
        # If the process forked during the write, the session belongs to the parent.
        if session.process != os.getpid():
            return
        with self._lock:
            if session.cluster in (None, self.cluster):
                self._sessions.append(session)


def parse_endpoints(given: Sequence[str] | str) -> tuple[str, ...]:
    """Parse endpoints from a sequence of HOST:PORT strings, or from one comma-separated string.

    Raises ValueError if there are no endpoints, or if one is invalid.
    """
    each = given.split(",") if isinstance(given, str) else tuple(given)
    if not any(one.strip() for one in each):
        raise ValueError("a client needs at least one endpoint, such as 127.0.0.1:7201")
    try:
        return tuple(str(parse_endpoint(one)) for one in each)
    except ConfigurationInvalid as error:
        raise ValueError(error.why) from None
