"""The invariants of locks, which are checked against the applied changes many times a second."""

import math
from dataclasses import dataclass

from jepsen_lite.targets.huffleraft.simulation.incarnation import Incarnation
from tests.verification.service_simulator import excuses, internals

_QUEUED = 0.5
"""Without a fault, a waiter has its place in the queue after so many seconds."""

TAMPERED = "tampered/"
"""A client that changes another's lock key, or ends its lease, also writes this plus the key."""

GUARDED = "guarded/"
"""`lock.transact` writes the lock's number to this plus the key."""


@dataclass(eq=False)
class Attempt:
    """One call of `Client.lock`, timed by the simulation's clock, which does not drift."""

    key: str
    value: bytes
    ttl: int
    life: Incarnation
    asked: float
    gives_up: float = math.inf
    """The earliest time at which it may stop waiting."""
    is_old: bool = False
    """Whether it follows the protocol of the releases without a queue."""
    lock: object = None
    """Has `is_held` and `number`, once it was granted."""
    finished: float = math.inf
    tampered: float = math.inf

    @property
    def is_held(self):
        """Return the lock's `is_held` as the client would see it, by the client's own clock.

        This works even while the client is paused.
        """
        if self.lock is None or self.life.is_dead:
            return False
        return self.life.context().run(lambda: self.lock.is_held)

    def __str__(self):
        number = "" if self.lock is None else f", number {self.lock.number}"
        return f"{self.value.decode()} of {self.life.node} (asked at {self.asked:.3f} s{number})"


class LockChecks:
    def __init__(self, world, keys, expiry):
        self._world = world
        self._keys = keys
        self._expiry = expiry
        self._active = []
        self._by_value = {}
        self._by_number = {}
        self._claims = {}
        """The client's own state of each call, by its value."""
        internals.observe_claims(lambda claim: self._claims.update({claim.value: claim}))
        self._highest = dict.fromkeys(keys, 0)
        world.log.listeners.append(self._check_change)
        world.checks.append(self._check)

    def add(self, attempt):
        self._active.append(attempt)
        self._by_value[attempt.value] = attempt

    def owner(self, key):
        """Return the `lock` call that created *key*, or None if the key does not exist."""
        return self._by_number.get(self._world.log.current(key).created)

    def grant(self, attempt, lock):
        world, attempt.lock = self._world, lock
        is_own = self._by_number.get(lock.number) is attempt
        world.require(is_own, "lock-number", f"{attempt} did not create its key at that index")
        if attempt.is_held and attempt.tampered == math.inf:
            highest, self._highest[attempt.key] = self._highest[attempt.key], lock.number
            world.require(lock.number > highest, "lock-number", f"{attempt} follows {highest}")
        self._check_holders()
        if not world.is_ending:  # the client machines are killed then
            for waiter in self._waiters(attempt.key):
                self._check_order(attempt, waiter)

    def _check_order(self, attempt, waiter):
        world, has_no_queue, reorders = (
            self._world,
            excuses.lock_has_no_queue,
            excuses.event_reorders_waiters,
        )
        if not (has_no_queue.holds(world, attempt, waiter) or reorders.holds(world, waiter)):
            world.counts["lock: granted while another waits"] += 1
        is_fair = waiter.asked + _QUEUED * world.environment.prompt > attempt.asked
        world.require(
            is_fair or has_no_queue(world, attempt, waiter) or reorders(world, waiter),
            "lock-order",
            f"{attempt} overtook {waiter}",
        )

    def _waiters(self, key):
        now = self._world.now
        return [
            one
            for one in self._active
            if one.key == key and one.lock is None and now < min(one.gives_up, one.finished)
        ]

    def _check_change(self, change):
        world = self._world
        for one in change.keys:
            if one.key in self._keys and one.created == change.index:
                if one.value not in self._by_value:
                    world.fail("lock-value", f"nobody asked for {one}")
                    return
                self._by_number[change.index] = attempt = self._by_value[one.value]
                self._check_not_withdrawn(attempt)
                if attempt.lock is None:  # a call that loses the key before it returns tries again
                    attempt.tampered = math.inf
            elif one.key.startswith(TAMPERED):
                victim = self._by_number[int(one.value)]
                victim.tampered = min(victim.tampered, world.now)
            elif one.key.startswith(GUARDED):
                holder = self._by_number[int(one.value)]
                is_valid = self.owner(holder.key) is holder and holder.tampered == math.inf
                world.require(is_valid, "lock-guards", f"{holder} wrote after it lost the lock")
        self._check_holders()

    def _check_not_withdrawn(self, attempt):
        """Check that a call with the key has not been told that it is withdrawn or released."""
        world, claim = self._world, self._claims.get(attempt.value)
        if claim and not claim.lease:
            is_excused = excuses.request_outlasts_its_withdrawal(world, attempt)
            world.require(
                is_excused, "lock-freed", f"{attempt} has given up its lease, but has the key"
            )

    def _check(self):
        now = self._world.now
        self._check_holders()
        for one in self._active:
            is_released = one.finished < math.inf and one.tampered == math.inf
            if one.life.is_dead:
                one.finished = min(one.finished, now)
                self._world.counts["lock: holder died"] += self.owner(one.key) is one
            elif is_released and self.owner(one.key) is one:
                self._check_not_withdrawn(one)
        self._active = [one for one in self._active if one.finished == math.inf]
        if not self._world.is_ending:  # the client machines are killed then
            for key in self._keys:
                self._check_progress(key)

    def _check_holders(self):
        """Check that a client reports `is_held` only if it created the lock's current key."""
        world = self._world
        for one in self._active:
            if not one.is_held:
                continue
            if one.tampered < math.inf:
                is_excused = excuses.holder_notices_at_its_next_renewal(world, one)
                world.require(is_excused, "lock-loss-noticed", f"{one} lost it {one.ttl} s ago")
            elif (owner := self.owner(one.key)) is not one:
                world.fail("lock-exclusive", f"{one} reports is_held, but the holder is {owner}")

    def _check_progress(self, key):
        world, owner = self._world, self.owner(key)
        changed = world.log.applied_at.get(world.log.current(key).index, 0)
        if owner is None:
            for waiter in self._waiters(key):
                if self._is_overdue(max(changed, waiter.asked), world.now - 2 * self._expiry):
                    world.fail("lock-handed-over", f"{key} is free and {waiter} still waits")
        elif self._is_overdue(max(changed, owner.finished), owner.asked):
            world.fail("lock-freed", f"{owner} ended at {owner.finished:.3f} s; its key remains")

    def _is_overdue(self, due, since):
        """Whether the time *due* is too long ago. Events count from the time *since*."""
        world, waited = self._world, self._world.now - due
        return not (
            waited <= world.environment.prompt
            or excuses.short_polls_are_late(world, waited)
            or excuses.lock_waits_for_an_expiry(world, waited, self._expiry, since)
            or excuses.event_delays_a_lock(world, self._expiry, since)
        )
