"""A record of when faults and planned changes were active. `excuses` decides what follows."""

import math
from collections import Counter, defaultdict
from contextlib import contextmanager
from enum import Enum, IntEnum, auto

SETTLE = 3.0
"""Seconds after an event in which clients find the nodes again."""

_ANYWHERE = object()


class Condition(Enum):
    STEP = auto()
    """The operator or the run begins its next step, which restarts the deadline for hangs."""
    CHANGE = auto()
    """A planned change. The start of a cluster with a learner or any latency counts as one."""
    HANDOVER = auto()
    """A planned change moves the leadership, or the cluster starts."""
    LEADER_LEAVES = auto()
    """A planned change removes a member that has just led."""
    NO_SUCCESSOR = auto()
    """The removal of a leader that has no successor."""
    DIVERGENCE = auto()
    """A member's state has been damaged on purpose."""
    FAULT = auto()
    """A fault of a member. A single cut link is a fault of both of its ends."""
    IMPAIRED = auto()
    """A member has a fault, or has not recovered from it. Or a client machine has a fault."""
    DISRUPTION = auto()
    """An impaired member leads, is to take over, or is needed for a quorum.

    This lasts until the others follow one of their own.
    """
    CONTACT = auto()
    """A client machine has a connection to an impaired member, or tries to open one."""
    FAULT_BESIDES_BACKLOG = auto()
    """A member is the target of any fault but `slow_commands`."""
    RECOVERY = auto()
    """A fault has ended, but the cluster is not whole yet."""
    FROZEN = auto()
    """A process is paused. The subject is its incarnation."""
    BAD_DISK = auto()
    """A member's disk is full or broken."""
    SLOW_LINKS = auto()
    """A member's links are slow."""
    CUT = auto()
    """A member's link is silent. A cut whose connections are forgotten lasts `link_dead` longer."""
    DELAY = auto()
    """A member's messages are late: it has a slow link or disk, was cut off, or led and froze."""
    NO_QUORUM = auto()
    """The members without a fault are not a quorum."""
    SLOW_LEADER = auto()
    """The leader's links are slow."""
    CUT_FROM_LEADER = auto()
    """A cut of the leader has left a forgotten connection with this member."""
    HEALTH_CHANGED = auto()
    """The healthy members have changed while the leader was unsteady."""


class Severity(IntEnum):
    """How bad a member's fault is. It lasts until the cluster has recovered from that fault."""

    NONE = 0
    FOLLOWER = 1
    """One follower is frozen, or cut off from its peers or from all machines."""
    ONE_NODE = 2
    """One node, which may be the leader, is frozen, cut off or killed."""
    ANY = 3
    """Any other fault, several at once, or one of the changes in `plans.DISRUPTIVE`."""


class Conditions:
    """Records each `Condition` and `Severity`, and the subject that it is *of*, if it has one.

    A question without a subject is about all subjects. One with the argument *since* is about the
    period from that time until now.
    """

    def __init__(self, world):
        self._world = world
        self._ended = defaultdict(lambda: -math.inf)
        self._active = Counter()

    @contextmanager
    def during(self, condition, of=_ANYWHERE):
        """Record *condition* for as long as the block runs."""
        keys = {(condition, of), (condition, _ANYWHERE)}
        self._active.update(keys)
        try:
            yield
        finally:
            self._active.subtract(keys)
            self._ended.update(dict.fromkeys(keys, self._world.now))

    def mark(self, condition, of=_ANYWHERE):
        """Record *condition* for this instant."""
        self._ended[condition, of] = self._ended[condition, _ANYWHERE] = self._world.now

    def ended(self, condition, of=_ANYWHERE):
        """Return when *condition* last ended. That is infinite while it lasts."""
        return math.inf if self._active[condition, of] else self._ended[condition, of]

    def had(self, condition, since, of=_ANYWHERE):
        """Whether *condition* held in the period, or in the `SETTLE` seconds before it."""
        return self.settles(self.ended(condition, of)) > since

    def settles(self, time):
        """Return until when something counts that ended at *time*."""
        return time + SETTLE * self._world.environment.pace

    def at_most(self, severity, since):
        """Whether there was no planned change, and no fault worse than *severity*."""
        return not self.had(Condition.CHANGE, since) and self.worst(since) <= severity

    def worst(self, since):
        return max((one for one in Severity if self.had(one, since)), default=Severity.NONE)

    def no_fault(self, since):
        """Whether no member and no client machine had a fault."""
        return self.worst(since) is Severity.NONE and not self.had(Condition.IMPAIRED, since)

    def calm(self, since):
        """Whether there was no event: neither a fault nor a planned change."""
        return self.no_fault(since) and not self.had(Condition.CHANGE, since)
