"""Waiting in a lock's queue, and keeping the lease alive meanwhile.

A waiter normally sends long polls, which occupy a connection.  But a waiter cannot be served before
the earlier waiters of its own client.  While there are many of those, it only renews its lease.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final
from urllib.parse import quote

import msgspec

from huffleraft.client import long_polls
from huffleraft.client.coordination_requests import renew
from huffleraft.client.locks import RETRY_SECONDS, Claim, Deadline
from huffleraft.client.messages import Request
from huffleraft.client.outcomes import OperationFailed
from huffleraft.client.retries import Steps, Wait
from huffleraft.client.state import ClientState

POLLING_WAITERS: Final = 50
"""How many of one client's waiters for one lock send long polls."""

_RENEW_AFTER: Final = 0.4
"""The share of its TTL after which a waiter renews its lease, so that one request may get lost."""

_HANDOVER_SECONDS_MIN: Final = 0.002
"""About the least time that a lock takes to move on to the next waiter."""

_places: Final[list[tuple[int, int, str, int, int]]] = []
"""The waiters of this process, sorted by client, process id, key and place in the queue.

Threads share it without a mutex.  A count that is briefly wrong only delays or adds a request.
"""


class _Turn(msgspec.Struct, frozen=True):
    ready: bool


_TURN: Final = msgspec.json.Decoder(_Turn)


def wait_for_turn(state: ClientState, claim: Claim, joined: int, deadline: Deadline) -> Steps[bool]:
    """Wait for the lock, whose queue *claim* joined at the index *joined*.

    Returns True when the lock is free for it; False at the deadline, or if its lease has ended.
    Raises OperationFailed if the cluster stops responding.
    """
    patience: Deadline | None = None
    with _counted(state, claim, joined) as count_ahead:
        while (left := deadline.left) > 0:
            ahead = count_ahead()
            until_renewal = claim.expiry.left - claim.ttl * (1 - _RENEW_AFTER)
            if ahead >= POLLING_WAITERS and until_renewal > _HANDOVER_SECONDS_MIN:
                yield Wait(min(left, until_renewal, ahead * _HANDOVER_SECONDS_MIN))
                continue
            expiry = Deadline(claim.ttl)
            ask = _poll if ahead < POLLING_WAITERS else _renew
            try:
                is_ready = yield from ask(state, claim, left)
            except OperationFailed as failure:
                patience = patience or Deadline(state.patience.total)
                if patience.left <= 0 or not all(one.may_pass for one in failure.attempts):
                    raise
                yield Wait(max(0.0, min(RETRY_SECONDS, deadline.left)))
                continue
            if is_ready is None:
                return False
            claim.expiry, patience = expiry, None
            if is_ready:
                return True
    return False


@contextmanager
def _counted(state: ClientState, claim: Claim, joined: int) -> Iterator[Callable[[], int]]:
    """Yield a function that counts this client's waiters that are ahead of *claim*."""
    queue = id(state), claim.pid, claim.key
    place = *queue, joined, claim.lease
    insort(_places, place)
    try:
        yield lambda: bisect_left(_places, place) - bisect_left(_places, queue)
    finally:
        _places.remove(place)


def _poll(state: ClientState, claim: Claim, seconds: float) -> Steps[bool | None]:
    """Renew the lease, and return whether its turn came in time; None if it has ended."""
    query = f"key={quote(claim.key, safe='')}&lease={claim.lease}&leader=forward"
    operation, response = yield from long_polls.poll(
        state,
        f"wait for the lock {claim.key!r}",
        Request("POST", "/v1/locks/wait", query),
        ("lease-over",),
        min(seconds, claim.ttl * _RENEW_AFTER),
    )
    return None if response.attempt.code else operation.document(response, _TURN).ready


def _renew(state: ClientState, claim: Claim, seconds: float) -> Steps[bool | None]:
    """Like `_poll`, for a waiter whose turn cannot have come."""
    ttl = yield from renew(state, claim.lease, min(seconds, claim.ttl))
    return None if ttl is None else False
