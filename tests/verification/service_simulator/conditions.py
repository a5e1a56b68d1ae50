"""A record of when faults and planned changes were active, which decides what is promised."""

import math
from collections import Counter, defaultdict
from contextlib import contextmanager
from enum import IntEnum

SETTLE = 3.0
"""Seconds after an event in which clients find the nodes again."""

CHANGE = "a planned change"
NO_SUCCESSOR = "the removal of a leader that has no successor"
CUT = "a link that is silent"
DELAY = "messages that arrive late"


class Severity(IntEnum):
    NONE = 0
    FOLLOWER = 1
    """One follower is frozen, or cut off from its peers or from all machines."""
    ONE_NODE = 2
    """One node, which may be the leader, is frozen, cut off or killed."""
    ANY = 3


class Conditions:
    """Each question is about the period from the time *since* until now."""

    def __init__(self, world):
        self._world = world
        self._ended = defaultdict(lambda: -math.inf)
        self._active = Counter()

    @contextmanager
    def during(self, condition):
        """Record *condition*, which is any hashable value, for as long as the block runs."""
        self._active[condition] += 1
        try:
            yield
        finally:
            self._active[condition] -= 1
            self._ended[condition] = self._world.now

    def mark(self, condition):
        """Record *condition* for this instant."""
        self._ended[condition] = self._world.now

    def ended(self, condition):
        """Return when *condition* last ended. That is infinite while it lasts."""
        return math.inf if self._active[condition] else self._ended[condition]

    def had(self, condition, since):
        return self.ended(condition) + SETTLE * self._world.place.pace > since

    def at_most(self, severity, since):
        """Whether there was no planned change, and no fault worse than *severity*."""
        return not self.had(CHANGE, since) and self.worst(since) <= severity

    def worst(self, since):
        return max((one for one in Severity if self.had(one, since)), default=Severity.NONE)

    def no_fault(self, since):
        return self.worst(since) is Severity.NONE

    def calm(self, since):
        return self.at_most(Severity.NONE, since)

    def keeps_locks(self, ttl, since):
        """Whether a lock or a renewed lease with this TTL must have stayed held."""
        place = self._world.place
        if ttl >= place.ttl and self.no_fault(since):
            return True
        is_near = not place.round_trip and place.pace == 1
        return (is_near or ttl >= place.ttl) and self.at_most(Severity.FOLLOWER, since)

    def excuses(self, error, since):
        """Whether a call that began at *since* may raise *error* on a process that stays."""
        place = self._world.place
        # With small limits, a session can be evicted while it is in use.
        if not self.no_fault(since) or (error.code == "session-unknown" and place.has_small_limits):
            return True
        is_slow = place.round_trip > place.heartbeat and self.had(CHANGE, since)
        return error.code == "outcome-unknown" and (is_slow or self.had(NO_SUCCESSOR, since))
