"""Waiting in a lock's queue, while keeping the waiter's lease alive.

A waiter normally sends long polls, each of which occupies a connection. But a waiter that is queued
behind many other waiters from the same client will not get the lock soon. To save a connection,
such a waiter does not poll, and only renews its lease.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final
from urllib.parse import quote

from huffleraft.client import long_polls
from huffleraft.client.coordination_requests import renew
from huffleraft.client.locking.locks import RETRY_SECONDS, Claim, Deadline
from huffleraft.client.messages import Request
from huffleraft.client.outcomes import ClusterLeft, OperationFailed
from huffleraft.client.retries import Steps, Wait
from huffleraft.client.state import ClientState
from huffleraft.node import wire

POLLING_WAITERS: Final = 50
"""How many of one client's waiters may send long polls for the same lock at a time."""

_RENEW_AFTER: Final = 0.4
"""The fraction of the TTL after which a waiter renews its lease.

The rest of the TTL is long enough to retry a failed renewal once.
"""

_HANDOVER_SECONDS_MIN: Final = 0.002
"""Roughly the shortest time in which a lock can pass from one waiter to the next."""

_places: Final[list[tuple[int, int, str, int, int]]] = []
"""All waiters in this process, sorted by client, process id, key and position in the queue.

Threads share this list without a mutex. A race can make a waiter briefly miscount the waiters ahead
of it, but that causes only one delayed or extra request.
"""


def wait_for_turn(state: ClientState, claim: Claim, joined: int, deadline: Deadline) -> Steps[bool]:
    """Wait in the lock's queue until it is *claim*'s turn to take the lock.

    *joined* is the log index at which the claim joined the queue. Return True when its turn comes.
    Return False if *deadline* passes first, or if the claim's lease ends. Raises OperationFailed if
    the cluster stops responding, and ClusterLeft if it has been replaced.
    """
    give_up: Deadline | None = None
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
            except ClusterLeft:
                raise
            except OperationFailed as failure:
                give_up = give_up or Deadline(state.patience.total)
                if give_up.left <= 0 or not all(one.may_pass for one in failure.attempts):
                    raise
                yield Wait(max(0.0, min(RETRY_SECONDS, deadline.left)))
                continue
            if is_ready is None:
                return False
            claim.expiry, give_up = expiry, None
            if is_ready:
                return True
    return False


def waiters(state: ClientState) -> list[tuple[str, int]]:
    """Return a (lock key, lease id) pair for each of a client's waiters.

    *state* identifies the client.
    """
    return [(key, lease) for client, _, key, _, lease in _places.copy() if client == id(state)]


@contextmanager
def _counted(state: ClientState, claim: Claim, joined: int) -> Iterator[Callable[[], int]]:
    """Register *claim* as a waiter for the duration of the `with` block.

    Yield a function that returns how many of this client's waiters are ahead of *claim*.
    """
    queue = id(state), claim.pid, claim.key
    place = *queue, joined, claim.lease
    insort(_places, place)
    try:
        yield lambda: bisect_left(_places, place) - bisect_left(_places, queue)
    finally:
        _places.remove(place)


def _poll(state: ClientState, claim: Claim, seconds: float) -> Steps[bool | None]:
    """Send one long poll, which renews the waiter's lease and waits for the lock.

    Return whether the lock is available, or None if the lease has ended.
    """
    query = f"key={quote(claim.key, safe='')}&lease={claim.lease}&leader=forward"
    operation, response = yield from long_polls.poll(
        state,
        f"wait for the lock {claim.key!r}",
        Request("POST", wire.LOCK_WAIT, query),
        ("lease-over",),
        min(seconds, claim.ttl * _RENEW_AFTER),
        cluster=state.leases.cluster_of(claim.lease),
    )
    return None if response.attempt.code else operation.document(response, wire.LockWait).ready


def _renew(state: ClientState, claim: Claim, seconds: float) -> Steps[bool | None]:
    """Renew the waiter's lease without waiting for the lock.

    Return False if the waiter should keep waiting, or None if the lease has ended. These values
    have the same meaning as in `_poll`.
    """
    ttl = yield from renew(state, claim.lease, min(seconds, claim.ttl))
    return None if ttl is None else False
