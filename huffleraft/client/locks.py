"""Holding a lock: renewing it and releasing it.

A lock is a key attached to its holder's lease.  The index at which the key was created is the
lock's number, a fencing token: each holder's is higher than the one before.  The lock is lost when
the lease ends, or when the key is deleted or detached from the lease.

`lock_waiting` acquires a lock, and `lock_transactions` writes under it.  Like all operations, these
are generators that do no I/O; `lock_async` and `lock_sync` run them.
"""

from __future__ import annotations

import math
import os
import time
from contextlib import closing
from dataclasses import dataclass, field
from typing import Final, TypeVar

from msgspec.structs import replace

from huffleraft.client.coordination_requests import renew, transact
from huffleraft.client.messages import Request, key_path
from huffleraft.client.outcomes import OperationFailed
from huffleraft.client.retries import Operation, Send, Steps, Wait
from huffleraft.client.state import ClientState
from huffleraft.errors import HuffleraftError
from huffleraft.kv.transactions import Compare, Delete, End, Grant, Step, Transaction

T = TypeVar("T")

RENEW_AFTER: Final = 1 / 3
"""The share of its TTL after which a holder renews its lease."""

RETRY_SECONDS: Final = 0.1
"""The pause after a renewal that failed."""

_RELEASE_SECONDS_MIN: Final = 1.0
"""How long to try to end a lease that has probably expired."""

_WITHDRAW_SECONDS: Final = 2.0
"""How long to try to withdraw a request whose outcome is unknown."""

_WITHDRAWN_TTL: Final = 30
"""For how many seconds a withdrawn request is refused if it still arrives."""


def _now() -> float:
    """Return the time by a clock that also runs while the machine sleeps, where there is one."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


class Deadline:
    """A time *seconds* from now.  Locks read the clock only through this class."""

    def __init__(self, seconds: float) -> None:
        self._time = seconds if math.isinf(seconds) else _now() + seconds

    @property
    def left(self) -> float:
        """The seconds until then; negative once it has passed."""
        return self._time if math.isinf(self._time) else self._time - _now()


_PASSED: Final = Deadline(-math.inf)


@dataclass(slots=True)
class Claim:
    """One use of a lock, from the first request to the release.

    It records each request before it is sent, so `release` can clean up after an interruption.
    """

    key: str
    value: bytes
    ttl: int
    lease: int = 0
    """The lease that this claim may have in the cluster; 0 if it certainly has none."""
    is_granted: bool = False
    """Whether the cluster has confirmed the lease."""
    expiry: Deadline = _PASSED
    """The earliest time at which the lease can expire."""
    number: int = 0
    """The index at which this claim created the key; 0 until then."""
    checked: int = 0
    """The index of the last change of the key that is known to have left the lock intact."""
    is_over: bool = False
    """Whether the lock was lost or released.  It never comes back."""
    pid: int = field(default_factory=os.getpid)

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a forked child of the one that made the claim."""
        return os.getpid() != self.pid

    @property
    def is_held(self) -> bool:
        """Whether this process holds the lock, as far as it knows."""
        if self.is_inherited:
            return False
        if self.expiry.left <= 0:
            self.is_over = True
        return not self.is_over

    @property
    def conditions(self) -> tuple[Compare, Compare]:
        """The conditions that the key is the one this claim created, and still has its lease."""
        return (
            Compare(self.key, of="created", to=self.number),
            Compare(self.key, of="lease", to=self.lease),
        )


class HeldLock:
    """The part of a held lock that is the same in both clients."""

    def __init__(self, claim: Claim, state: ClientState) -> None:
        self._claim = claim
        self._state = state

    @property
    def number(self) -> int:
        """The fencing token: higher than that of every earlier holder."""
        return self._claim.number

    @property
    def is_held(self) -> bool:
        """Whether this process still holds the lock.  Once false, it stays false.

        It turns false before the lease can expire.  If another client deletes or replaces the key,
        or ends the lease, it turns false at the next renewal.
        """
        return self._claim.is_held


def seconds_left(lock: HeldLock) -> float:
    """Return how long the lease of *lock* lasts at least, if it is not renewed again."""
    return lock._claim.expiry.left  # noqa: SLF001  # for `kv lock`, and not public


def urgently(steps: Steps[T]) -> Steps[T]:
    """Run *steps* without queueing behind the client's ordinary requests."""
    with closing(steps):
        response = None
        while True:
            try:
                step = steps.send(response)
            except StopIteration as end:
                result: T = end.value
                return result
            if isinstance(step, Send):
                step = replace(step, is_urgent=True, may_share=False)
            response = yield step


def keep(state: ClientState, claim: Claim) -> Steps[None]:
    """Renew the lock again and again, and return when it is lost."""
    pause = 0.0
    while True:
        left = claim.expiry.left
        yield Wait(max(0.0, min(pause, left), left - claim.ttl * (1 - RENEW_AFTER)))
        if not claim.is_held:
            return
        try:
            expiry = yield from urgently(refresh(state, claim, claim.expiry))
        except OperationFailed:
            pause = RETRY_SECONDS
            continue
        pause = 0.0
        if expiry is None or not claim.is_held:  # a late response does not bring the lock back
            claim.is_over = True
            return
        claim.expiry = expiry


def refresh(state: ClientState, claim: Claim, deadline: Deadline) -> Steps[Deadline | None]:
    """Renew the lease and check the key.  Return the new expiry, or None if the lock is lost."""
    expiry = Deadline(claim.ttl)
    if (yield from renew(state, claim.lease, deadline.left)) is None:
        return None
    return expiry if (yield from _is_intact(state, claim, deadline)) else None


def _is_intact(state: ClientState, claim: Claim, deadline: Deadline) -> Steps[bool]:
    """Return whether the key is still this claim's.

    A transaction costs a log entry, so it is used only if a read shows that the key has changed.
    """
    operation = Operation(f"check the lock {claim.key!r}", state, deadline.left)
    request = Request("GET", key_path("/v1/kv/", claim.key))
    response = yield from operation.read(request, ("key-not-found",))
    if response.attempt.code is not None:
        return False
    changed = operation.decoded(response, lambda read: int(read.headers["etag"].strip('"')))
    if changed != claim.checked:
        if not (yield from transact(state, [], claim.conditions, [], most=deadline.left)):
            return False
        claim.checked = changed
    return True


def release(state: ClientState, claim: Claim) -> Steps[bool]:
    """Give up the lock or the place in its queue.  Return False if the lock was lost before.

    If the cluster cannot be reached or the client is closed, the lease is left to expire.
    """
    was_held = claim.is_held
    claim.is_over = True
    try:
        return (yield from end_lease(state, claim)) and was_held
    except (HuffleraftError, RuntimeError):
        return was_held


def end_lease(state: ClientState, claim: Claim) -> Steps[bool]:
    """End the claim's lease, if it may have one.  Return False if its key was no longer intact."""
    if not claim.lease:
        return True
    steps: list[Step] = [End(claim.lease)]
    seconds = max(claim.expiry.left, _RELEASE_SECONDS_MIN)
    if not claim.is_granted:
        # The request that grants it may still be on its way.  It fails if the id is taken.
        steps.append(Grant(_WITHDRAWN_TTL, claim.lease))
        seconds = _WITHDRAW_SECONDS
    elif claim.number:
        # Below level 5, ending the lease does not delete a key that a write has detached.
        steps.append(Transaction(claim.conditions[:1], (Delete(claim.key),)))
    when = claim.conditions if claim.number else ()
    ending = transact(state, steps, when, steps, idempotent=True, most=seconds)
    done = yield from (urgently(ending) if claim.number else ending)
    claim.lease = 0
    may_have_run_twice = not all(attempt.definite for attempt in done.attempts)
    return done.succeeded or may_have_run_twice
