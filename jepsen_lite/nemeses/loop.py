"""The nemesis's main loop, which runs network, process and membership faults concurrently.

Until the time limit, the loop injects every kind of fault, round after round. After the limit, it
continues only for these reasons:

- Some kinds of fault have not had an effect yet. The loop injects those kinds again.
- Too few client operations have succeeded, so the run has to go on. Meanwhile, the loop injects
  only faults that leave a quorum available.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final

from jepsen_lite.cluster import BaseCluster
from jepsen_lite.nemeses.journal import FaultRecord, Journal
from jepsen_lite.nemeses.kinds import Kind, fits
from jepsen_lite.nemeses.rounds import FaultQueue, Pace, PlannedFault, fault_rounds
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.support.clock import seconds

MOST: Final = 1.5
"""By default, no fault starts after the nemesis has run for this multiple of its time limit."""

IDLE_SECONDS: Final = 0.1


@dataclass(frozen=True, slots=True)
class NemesisOutcome:
    """The faults that were injected. `unbitten` names the kinds that never had an effect.

    `untested` has a sentence for each reason why some kinds could not be used at all.
    """

    faults: tuple[FaultRecord, ...]
    unbitten: tuple[str, ...]
    untested: tuple[str, ...] = ()

    @property
    def leader_changes(self) -> tuple[FaultRecord, ...]:
        """The faults during which a node other than the targets became leader in a new term."""
        return tuple(fault for fault in self.faults if fault.bit.new_leader is not None)


class NemesisLoop(ABC):
    """Injects faults of the given *kinds* for at least *time_limit* seconds.

    The loop continues past the limit until *is_enough* returns True, but for that reason only up to
    `most * time_limit` seconds. A subclass decides how a fault is injected, which kinds may
    overlap, and which kinds are still owed after the limit.
    """

    def __init__(
        self,
        cluster: BaseCluster,
        journal: Journal,
        kinds: Sequence[Kind],
        *,
        seed: int,
        time_limit: float,
        pace: Pace,
        most: float = MOST,
        is_enough: Callable[[], bool] = lambda: True,
        size: int | None = None,
    ) -> None:
        self._cluster = cluster
        self._journal = journal
        self._size = size or len(cluster.nodes)
        self._kinds = tuple(kind for kind in kinds if fits(kind, self._size))
        self._without_effect = {kind.name for kind in self._kinds}
        self._seed = seed
        self._pace = pace
        self._begin = cluster.now()
        self._time_limit = time_limit
        self._most = most
        self._is_enough = is_enough
        self._active: dict[Track, Kind] = {}
        self._undone = asyncio.Condition()
        self._faults: list[FaultRecord] = []

    @property
    def kinds(self) -> tuple[Kind, ...]:
        """The kinds of fault that can be used on the cluster."""
        return self._kinds

    async def run(self) -> NemesisOutcome:
        """Inject the faults, and return the outcome. If cancelled, undo the active faults."""
        self._begin = self._cluster.now()
        try:
            async with asyncio.TaskGroup() as tracks:
                for track in Track:
                    rounds = fault_rounds(track, self._seed, self._kinds, self._size, self._pace)
                    tracks.create_task(self._run_track(track, FaultQueue(rounds)))
        except ExceptionGroup as failures:
            raise failures.exceptions[0] from None
        # There may be no faults to inject. The clients still need their time.
        while self._elapsed() < min(self._most, 1 if self._is_enough() else inf):  # noqa: ASYNC110
            await asyncio.sleep(IDLE_SECONDS)
        return self.outcome()

    def outcome(self) -> NemesisOutcome:
        """Return the faults so far, ordered by start time, and the kinds that had no effect."""
        faults = sorted(self._faults, key=lambda fault: fault.begin_ns)
        return NemesisOutcome(tuple(faults), tuple(sorted(self._without_effect)))

    @abstractmethod
    async def _inject(self, planned: PlannedFault) -> bool:
        """Inject and undo one planned fault, and return whether it had its effect."""

    @abstractmethod
    def _may_overlap(self, one: Kind, other: Kind) -> bool:
        """Return whether two kinds of fault may be active at once."""

    @abstractmethod
    def _is_owed(self, kind: Kind) -> bool:
        """Return whether *kind* must be injected although the time limit has passed."""

    async def _rest(self, planned: PlannedFault) -> None:
        """Wait after a fault. Meanwhile, the other tracks may start any fault."""
        await asyncio.sleep(planned.calm)

    def _elapsed(self) -> float:
        """Return the time since the loop started, as a multiple of the time limit."""
        return seconds(self._cluster.now() - self._begin) / self._time_limit

    async def _run_track(self, track: Track, queue: FaultQueue) -> None:
        """Inject the faults of one track, one at a time, until no more are needed."""
        while needed := self._needed(track):
            planned = await self._next(queue, needed)
            try:
                had_effect = await self._inject(planned)
            finally:
                async with self._undone:
                    self._active.pop(track, None)
                    self._undone.notify_all()
            if not had_effect:
                queue.put_back(planned)
            await self._rest(planned)

    def _needed(self, track: Track) -> frozenset[str]:
        """Return the names of the kinds of fault on *track* that should still be injected."""
        late = self._elapsed()
        needs_more_load = late < self._most and not self._is_enough()
        return frozenset(
            kind.name
            for kind in self._kinds
            if kind.track is track
            and (
                late < min(1, self._most)
                or (needs_more_load and not kind.breaks_quorum(self._size))
                or self._is_owed(kind)
            )
        )

    async def _next(self, queue: FaultQueue, needed: Collection[str]) -> PlannedFault:
        """Wait until a planned fault can start, and return that fault.

        A fault can start if its kind is in *needed* and it may run alongside
        every active fault.
        """
        queue.keep_only(lambda planned: planned.kind.name in needed)
        async with self._undone:
            while (planned := queue.take(self._may_begin)) is None:
                await self._undone.wait()
            self._active[planned.kind.track] = planned.kind
            return planned

    def _may_begin(self, planned: PlannedFault) -> bool:
        others = self._active.values()
        return all(self._may_overlap(planned.kind, other) for other in others)
