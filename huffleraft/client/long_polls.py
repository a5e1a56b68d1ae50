"""Long polls: requests that a node holds until something happens or a few seconds have passed.

Each long poll occupies a connection, but does not count against the client's connection limit for
ordinary requests. If this process or the node has no capacity for another long poll, the client
sends short polls at intervals instead.
"""

from __future__ import annotations

import math
import os
import sys
import time
from collections.abc import Sequence
from typing import Final

from huffleraft.client.known_cluster import KnownCluster
from huffleraft.client.messages import Request, Response
from huffleraft.client.retries import Operation, Steps, Wait, as_wait
from huffleraft.client.state import ClientState
from huffleraft.errors import TooManyWatches

if sys.platform != "win32":
    import resource

POLL_SECONDS: Final = 4.0
"""The maximum number of seconds that a node may wait before it answers a long poll."""

SHORT_POLL_SECONDS: Final = 0.01
"""The timeout of a short poll, in seconds. It is so short that the node responds at once."""

_INTERVAL: Final = (0.5, 1.5)
"""The range, in seconds, of the random pause that precedes a short poll."""

_in_flight: Final[set[Operation]] = set()
"""The long polls in flight.

All clients share this set, because the limit on open files applies to the whole process.
"""

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_in_flight.clear)


def poll(
    state: ClientState,
    name: str,
    request: Request,
    accept: Sequence[str] = (),
    max_seconds: float = math.inf,
    *,
    may_pause: bool = True,
    cluster: KnownCluster | None = None,
) -> Steps[tuple[Operation, Response]]:
    """Send the read *request* as a long poll, and return the `Operation` and the response.

    If the long poll fails, the request is retried as a short poll, which a node answers
    immediately. This function may therefore return early with nothing to report, so call it in a
    loop.

    If there is no capacity for a long poll, this function pauses and then sends the short poll. Set
    *may_pause* to false to skip the pause.

    The long poll does not count against `Patience.total`, but the whole call is limited to
    *max_seconds*. Raises OperationFailed if no node responds, and ClusterGone if *cluster* has been
    replaced.
    """
    deadline = time.monotonic() + max_seconds
    operation = Operation(name, state, max_seconds, cluster)
    must_pause = len(_in_flight) >= _long_polls_allowed()
    if not must_pause:
        seconds = min(POLL_SECONDS, state.patience.server or math.inf, 0.9 * max_seconds)
        _in_flight.add(operation)
        try:
            response = yield from operation.long_poll(request, accept, seconds)
        finally:
            _in_flight.discard(operation)
        if response.attempt.code is None or response.attempt.code in accept:
            return operation, response
        must_pause = response.attempt.code in (TooManyWatches.code, "too-many-connections")
    if must_pause and may_pause:
        left = max(0.0, deadline - time.monotonic())
        yield Wait(min(state.uniform(*_INTERVAL), left / 2))
    operation.restart(deadline - time.monotonic())
    short = request.with_timeout(SHORT_POLL_SECONDS)
    response = yield from as_wait(operation.read(short, accept, pace="urgent"))
    return operation, response


def _long_polls_allowed() -> float:
    """Return how many long polls may be in flight at once: half the limit on open files."""
    if sys.platform == "win32":
        return 256  # An event loop that uses `select` can watch 512 sockets there.
    soft, _hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    return math.inf if soft == resource.RLIM_INFINITY else soft // 2
