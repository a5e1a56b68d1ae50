"""Read the data and check the history between two faults, before the next can hide the damage.

A checkpoint sends the workload's final requests in rounds, because a missing write may only be
late. `Checkpoints._rounds` does the reading and the waiting, and `Checkpoints.perform` decides.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from typing import Final, TypeAlias

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.outcome.verdict import Check, Verdict, listed
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.sweep.interim_checks import FIRST_CHECKPOINT, Assessment, InterimChecks
from jepsen_lite.run_checks.convergence import (
    allow_for_lag,
    has_only_late_jobs,
    is_certain_violation,
)
from jepsen_lite.run_checks.record import CatchUp
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.on_target import RETRY_SECONDS, WAIT_PARTS, TargetWorkload
from jepsen_lite.workload.recorder import Recorder

KEYS_REREAD: Final = 5
"""How many of the first and of the last keys are read again even if nothing has used them."""

PAUSE_GROWTH: Final = 1.5
"""Each pause between two rounds is this many times as long as the one before."""

Disconnect: TypeAlias = Callable[[], Awaitable[None]]


class Unreadable(ClusterNotReady):
    """A final request has kept failing for a whole wait."""


@dataclass(frozen=True, slots=True)
class Passed:
    """A run that ended at this checkpoint would have no violation."""

    requests: Sequence[Request] = ()
    """What the workload's `final` returned."""
    doubt: str | None = None
    """The message of the check, if its verdict was unknown."""


@dataclass(frozen=True, slots=True)
class Failed:
    """A run that ended at this checkpoint would have a violation."""

    requests: Sequence[Request] = ()
    """What the workload's `final` returned."""
    catch_up: CatchUp | None = None
    """What the wait for missing writes has shown, if the violation is that they never arrived."""
    has_only_late_jobs: bool = False
    """Whether all that is missing is jobs that the queue may still retry."""


@dataclass(frozen=True, slots=True)
class _Round:
    """One round of final requests, which began *waited* seconds after the first."""

    waited: float
    results: frozenset[int]
    """A hash of each result with its node."""
    assessment: Assessment


class Checkpoints:
    """The checkpoints of a run. Missing writes get *within* seconds to arrive at each.

    Unless it *sends_final* requests, a checkpoint sees only what the clients have observed by
    themselves. No result counts as a violation in the first *settle_seconds*.
    """

    def __init__(
        self,
        load: TargetWorkload,
        recorder: Recorder,
        checks: InterimChecks,
        within: float,
        *,
        sends_final: bool,
        settle_seconds: float = 0,
    ) -> None:
        self.load = load
        self.recorder = recorder
        self.sends_final = sends_final
        self._checks = checks
        self._within, self._settle_seconds = within, settle_seconds
        self._number = FIRST_CHECKPOINT - 1
        """The number of the latest checkpoint. The history has it on each of its requests."""
        self._known_keys: set[object] = set()
        """The keys that `final` returned at the latest checkpoint. Each has been read before."""
        self._overdue = 0
        """How many writes are missing that neither arrived in time nor can be shown to be lost.

        Later checkpoints do not wait for these again.
        """

    async def has_violation(self) -> bool:
        """Return whether the history proves a bug even without the final requests."""
        return await asyncio.to_thread(self._checks.has_violation)

    async def perform(self, disconnect: Disconnect) -> Passed | Failed:
        """Send the final requests, and return whether a run that ended here could pass.

        The clients must be paused. One may hold on to a missing value, so they *disconnect* before
        it counts as lost. Raise `ClusterNotReady` if a node cannot be read, or keeps lagging.
        """
        if not self.sends_final:
            return Failed() if await self.has_violation() else Passed()
        self._number += 1
        requests = tuple(self.load.workload.final())
        needed = self._without_unused_keys(requests)
        self._known_keys = {one.key for one in requests}

        async def latest_check() -> Check:
            return latest.assessment.check

        lag = LagWatch(self._checks.model, latest_check)
        async with aclosing(self._rounds(needed, disconnect)) as rounds:
            async for latest in rounds:
                has_settled = latest.waited >= self._settle_seconds
                if has_settled and is_certain_violation(
                    latest.assessment.check, self._checks.model
                ):
                    return Failed(requests)
                if self._can_pass(latest):
                    return self._accept(latest.assessment.check, requests)
                await lag.is_behind(latest.waited, latest.results)
        return self._give_up(latest.assessment, lag.summary(), requests)

    def _can_pass(self, latest: _Round) -> bool:
        """Return whether the *latest* round shows nothing that is wrong, or worth waiting for."""
        check = latest.assessment.check
        if check.valid is Verdict.FALSE or not latest.assessment.invariants_hold:
            return False
        lacks_new_writes = check.valid is Verdict.UNKNOWN and check.missing > self._overdue
        return not lacks_new_writes or latest.waited >= self._within

    def _accept(self, check: Check, requests: Sequence[Request]) -> Passed:
        if check.valid is Verdict.UNKNOWN:
            self._overdue = check.missing
            return Passed(requests, doubt=check.message)
        self._overdue = 0
        return Passed(requests)

    def _give_up(self, last: Assessment, catch_up: CatchUp, requests: Sequence[Request]) -> Failed:
        """Return the failure that has outlasted the wait, unless late replicas may explain it."""
        if not last.invariants_hold:
            return Failed(requests)
        if allow_for_lag(last.check, self._checks.model, catch_up).valid is not Verdict.FALSE:
            raise ClusterNotReady(f"the replicas were still catching up after {self._within:g} s")
        return Failed(requests, catch_up, has_only_late_jobs(last.check))

    def _without_unused_keys(self, requests: Sequence[Request]) -> Sequence[Request]:
        """Return *requests*, without most keys that were unused since the previous checkpoint."""
        middle = {one.key for one in requests[KEYS_REREAD:-KEYS_REREAD]} - {None}
        unused = (middle & self._known_keys) - self.load.used_keys
        return [one for one in requests if one.key not in unused]

    async def _rounds(
        self, requests: Sequence[Request], disconnect: Disconnect
    ) -> AsyncGenerator[_Round, None]:
        """Yield a round of *requests*, and then rounds of all final requests until time is up.

        A check is expensive, so it is repeated only for new results, and for the last round.
        """
        now = asyncio.get_running_loop().time
        begin, pause = now(), RETRY_SECONDS
        latest: _Round | None = None
        while True:
            waited = now() - begin
            is_last = waited >= self._within
            results = await self._read(requests)
            if latest is None or results != latest.results or is_last:
                assessment = await asyncio.to_thread(self._checks.assess, self._number)
            else:
                assessment = latest.assessment
            latest = _Round(waited, results, assessment)
            yield latest
            if is_last:
                return
            await disconnect()
            await asyncio.sleep(min(pause, self._within - waited))
            pause = min(PAUSE_GROWTH * pause, self._within / WAIT_PARTS)
            requests = tuple(self.load.workload.final())

    async def _read(self, requests: Sequence[Request]) -> frozenset[int]:
        """Send *requests* to every node, and return a hash of each result."""
        reads = await self.load.read_interim(self.recorder, self._within, requests, self._number)
        if unread := [f"{node} ({why})" for node, why in reads.errors.items()]:
            raise Unreadable(f"the data could not be read at {listed(unread)}")
        return reads.results
