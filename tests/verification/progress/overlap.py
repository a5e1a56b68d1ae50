"""Generates events that overlap each other, and the transfer of a snapshot.

A policy that waits for 16 quorum checks can be wrong only if a leader lasts longer than that. So
these runs are long, and most of them keep a quorum connected to the leader. Times are in quorum
checks.

Besides crashes, cuts and leadership transfers, the simulators have these events:

- Core: hung and slow disks, distant members, lost read requests.
- Hosts: hung disks, wiped members, distant members, slow restores, lost snapshot files, a new
  learner.
- Nodes: full and slow disks, pauses, reset connections.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from random import Random

from huffleraft import core
from tests.verification.progress.completions import BASICS
from tests.verification.progress.rules import SILENT_CHECKS
from tests.verification.progress.watcher import NEEDED_SNAPSHOTS, SILENT_COMPACTIONS, Watcher

OVERLAPS = "completed: events that overlapped another"
COMPLETES = (*BASICS, OVERLAPS, NEEDED_SNAPSHOTS, SILENT_COMPACTIONS)

LENGTHS = ((1, SILENT_CHECKS + 14), (40, 42), (4, SILENT_CHECKS + 18), (40, 42))
"""How long a snapshot takes to send if nothing interrupts it, and how long the events then last."""
SIZES = (*[3] * 8, 4, 5)

_STALL = 17
_LONG = 2 * SILENT_CHECKS
_DURATIONS = (*[0.5, 3, 5, 5] * 8, _LONG)

Event = Callable[[str], Iterator[None]]
"""A generator that starts something on a member, yields once, and then undoes it."""


class Overlap(ABC):
    """Starts and ends random events. A subclass carries them out in its simulator."""

    outages: Sequence[Event]
    """The events that take a member out of service. A member has at most one at a time."""
    nuisances: Sequence[Event]
    """The events during which a member goes on responding."""

    def __init__(self, rng: Random, watcher: Watcher) -> None:
        self.rng, self._watcher = rng, watcher
        self._spares_the_leader = rng.random() < 0.8
        self._active: dict[tuple[str, Event], Iterator[None]] = {}
        self._is_stopped = False

    @abstractmethod
    def after(self, checks: float, action: Callable[[], None]) -> None:
        """Schedule *action*."""

    @abstractmethod
    def leader(self) -> core.Server | None:
        """Return the state of the leader with the latest term."""

    @abstractmethod
    def crash(self, name: str) -> Iterator[None]:
        """Kill *name*, and restart it. This must be one of the `outages`."""

    @abstractmethod
    def hand_over(self, name: str) -> Iterator[None]:
        """Ask the leader to transfer its leadership to *name*."""

    def start(self, transfer: float, checks: float) -> None:
        """Schedule the events of the next *checks*, beside a *transfer* of that many checks."""
        # Usually wait until the transfer has ended, or has lasted longer than a leader waits.
        calm = min(transfer + 4, _STALL) if self.rng.random() < 0.8 else 0
        nuisances = [*self.nuisances, *([] if self._spares_the_leader else [self.hand_over])]
        for events, count in ((self.outages, self.rng.choice([10, 60, 60, 60])), (nuisances, 8)):
            chosen = self.rng.sample(events, self.rng.randint(1, len(events)))
            for event in self.rng.choices(chosen, k=count):
                begin = partial(self._begin, event, self.rng.choice(_DURATIONS))
                self.after(self.rng.uniform(calm, checks), begin)
        self._watcher.on_snapshot_received = self._strike

    def stop(self) -> None:
        """End all events."""
        self._is_stopped = True
        for key in list(self._active):
            self._end(key)

    def links_of(self, name: str, names: Iterable[str]) -> set[tuple[str, str]]:
        """Choose the links from *name* to all *names*, the links back, or both."""
        directions = self.rng.choice([[1], [-1], [1, -1]])
        return {(name, other)[::step] for other in names if other != name for step in directions}

    def _strike(self, name: str) -> None:
        """Often take out a member before it has stored its snapshot. Random times miss that."""
        if self.rng.random() < 0.9:
            checks = self.rng.choice([2, *[_LONG] * 7])
            outage = self.rng.choice([self.crash, self.crash, self.rng.choice(self.outages)])
            self.after(0, partial(self._begin, outage, checks, name))

    def _begin(self, event: Event, checks: float, name: str | None = None) -> None:
        if self._is_stopped or not (leader := self.leader()):
            return
        name = name or self.rng.choice(leader.configuration.members)
        key = name, event
        if key in self._active or (event in self.outages and not self._may_lose(name, leader)):
            return
        self._watcher.counts[OVERLAPS] += bool(self._active)
        self._active[key] = event(name)
        next(self._active[key])
        self.after(checks, partial(self._end, key))

    def _may_lose(self, name: str, leader: core.Server) -> bool:
        away = {member for member, event in self._active if event in self.outages}
        others = set(leader.configuration.members) - away - {name}
        is_spare = name != leader.id and leader.configuration.is_quorum(others)
        return name not in away and (is_spare or not self._spares_the_leader)

    def _end(self, key: tuple[str, Event]) -> None:
        if running := self._active.pop(key, None):
            next(running, None)
