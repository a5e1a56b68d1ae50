"""Long polls: requests that a node answers when something happens, or after a few seconds.

Each one occupies a connection, outside the pool that limits ordinary requests.  When the process or
the node has no capacity for another, the client polls at intervals instead.
"""

from __future__ import annotations

import math
import os
import resource
import time
from collections.abc import Sequence
from typing import Final

from huffleraft.client.messages import Request, Response
from huffleraft.client.retries import Operation, Steps, Wait
from huffleraft.client.state import ClientState
from huffleraft.errors import TooManyWatches

POLL_SECONDS: Final = 4.0
"""How long a node may hold a long poll."""

SHORT_POLL_SECONDS: Final = 0.01
"""The timeout of a poll that should be answered at once."""

_INTERVAL: Final = (0.5, 1.5)
"""Bounds of the pause before a short poll that replaces a long one, in seconds."""

_in_flight: Final[set[Operation]] = set()
"""The long polls of all clients, since file descriptors belong to the process."""

os.register_at_fork(after_in_child=_in_flight.clear)


def poll(
    state: ClientState,
    name: str,
    request: Request,
    accept: Sequence[str] = (),
    most: float = math.inf,
    *,
    may_pause: bool = True,
) -> Steps[tuple[Operation, Response]]:
    """Send the read *request* as a long poll, and return its operation and response.

    If the node fails, the others get a short poll, so the response may report nothing early: call
    this in a loop.  The wait does not count against `Patience.total`, but everything counts against
    *most* seconds.  Unless *may_pause*, a short poll that replaces a long one is sent at once.
    Raises OperationFailed if no node answers.
    """
    deadline = time.monotonic() + most
    operation = Operation(name, state, most)
    must_pause = len(_in_flight) >= _long_polls_allowed()
    if not must_pause:
        seconds = min(POLL_SECONDS, state.patience.server or math.inf, 0.9 * most)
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
        yield Wait(min(state.dice(*_INTERVAL), left / 2))
    operation.restart(deadline - time.monotonic())
    short = request.with_timeout(SHORT_POLL_SECONDS)
    response = yield from operation.read(short, accept, pace="urgent")
    return operation, response


def _long_polls_allowed() -> float:
    """Return half of the limit on open files: the program needs the rest."""
    soft, _hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    return math.inf if soft == resource.RLIM_INFINITY else soft // 2
