"""The one rule about time that leases need, so that the worlds need no clock.

A timer that starts after a lease's timer, and runs for longer, also expires after it. Such a timer
*waits* for the lease. Every other timer may expire at any moment. The durations are those of the
real `Driver`, which shortens some timers.
"""

from __future__ import annotations

from collections.abc import Iterable

from huffleraft.core import CancelTimer, Effect, Leader, NodeId, ResetTimer, Server, Timer
from huffleraft.driver import DiskImage, Driver

_DRIVER = Driver(DiskImage.new("n1").next_boot(), 0.0, uniform=min)


def waiting_timers(
    before: frozenset[Timer], server: Server, effects: Iterable[Effect]
) -> frozenset[Timer]:
    """Return the timers of *server* that wait for a running lease, after a step with *effects*."""
    timers = set(before)
    for effect in effects:
        match effect:
            case ResetTimer(Timer.ELECTION | Timer.STICKINESS as timer) if outlasts(server, timer):
                timers.add(timer)
            case ResetTimer(timer) | CancelTimer(timer):
                timers.discard(timer)
            case _:
                pass
    return frozenset(timers)


def outlasts(server: Server, timer: Timer) -> bool:
    """Whether the shortest duration of *timer* on *server* is longer than a lease."""
    _DRIVER.server = server
    return _DRIVER._duration(timer) > _DRIVER._duration(Timer.LEASE)


def running_leases(servers: Iterable[Server]) -> list[tuple[NodeId, int]]:
    """Return the leader and the round of each lease whose timer runs."""
    return [
        (server.id, server.role.lease.round)
        for server in servers
        if isinstance(server.role, Leader) and server.role.lease
    ]
