"""The series of trials, whether the traces or a schedule chose them."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Final

from jepsen_lite.machine.cluster import ClusterNotReady
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.gate import WorkUnfinished
from jepsen_lite.nemeses.messages.agenda import Agenda
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, Aim, Point, SweepRecord, write_sweep
from jepsen_lite.nemeses.series import Series
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import RunPlan
from jepsen_lite.run.chaos_run import OVERTIME_FACTOR_MAX
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.sweep.bench import Bench
from jepsen_lite.run.sweep.checkpoint import Checkpoints
from jepsen_lite.run.sweep.tracing import Tracing
from jepsen_lite.run.sweep.trial import TrialRunner
from jepsen_lite.run_checks.record import CatchUp
from jepsen_lite.user_code.added_names import added
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.stepping import Stepper

_NO_CLIENTS: Final = Gap(
    GapCode.OUT_OF_REACH,
    EVERY_MESSAGE,
    "no client used the public ports, so no client's message was hit",
    "connect the clients to node.public",
)
_UNTRACED: Final = Gap(
    GapCode.METHOD_LIMIT,
    "a fault at each message of a handshake, an election or a recovery",
    "only operations are traced, without the messages that look like idle traffic",
)


class SweepStopped(Exception):  # noqa: N818  # our style omits the Error suffix
    """The run can no longer pass, so its faults should stop. See `Checkpoints.catch_up`."""

    def __init__(self, symptom: str, catch_up: CatchUp | None) -> None:
        super().__init__(symptom)
        self.catch_up = catch_up


@dataclass
class Sweep:
    """The trials of a run that follows *plan*."""

    plan: RunPlan
    cluster: CommandCluster
    clients: Stepper
    activity: Activity
    checkpoints: Checkpoints
    progress: Progress
    record: SweepRecord = field(default_factory=SweepRecord)
    culprit: Aim | None = None
    symptom: str = ""
    """What went wrong first, if anything did. A confirmation must show the same."""
    is_active: bool = False
    _bench: Bench = field(init=False)
    _tracing: Tracing = field(init=False)
    _agenda: Agenda | None = None
    _unreached: list[Aim] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._limit_ns = self.cluster.now() + self.plan.time_limit * 1e9

    async def take_turn(self, series: Series) -> None:
        """Perform every trial. The first turn may exceed the time limit, and later ones may not."""
        cluster, target, end_ns = self.cluster, self.cluster.target, self._limit_ns
        async with self._quiet(series):
            is_first = self._agenda is None
            length = max(target.fault_seconds, 2 * target.operation_seconds)
            agenda = self._agenda or Agenda(self._tracing.points.sightings, length)
            self._agenda = agenda
            await self._trace(self._tracing.untraced())
            if is_first:
                end_ns = cluster.now() + OVERTIME_FACTOR_MAX * self.plan.time_limit * 1e9
            tried: set[Aim] = set()
            missed: set[Point] = set()
            while aims := [one for one in agenda.aims() if one not in tried]:
                aim, self.record.planned = aims[0], len(tried) + len(aims)
                tried.add(aim)
                if aim.point in missed:
                    continue
                self.progress.phase = f"trial {len(tried)} of {self.record.planned}"
                if not await self._try(aim):
                    agenda.missed.add(aim.point)
                    if all(one.point != aim.point for one in agenda.done):
                        missed.add(aim.point)
                await self._trace(self._tracing.untraced())
                if cluster.now() >= end_ns:
                    break

    async def play(self, aim: Aim, times: int, series: Series) -> None:
        """Perform the trial *aim* of a schedule, *times* in a row."""
        async with self._quiet(series):
            await self._trace(
                [one for one in self._tracing.untraced() if one == aim.point.operation]
            )
            self.record.planned += times
            hits = 0
            for number in range(1, times + 1):
                self.progress.phase = f"trial {number} of {times}"
                hits += await self._try(aim)
                if number > 1 and not hits:
                    break
            self._unreached += [aim] * (not hits)

    def gaps(self) -> Iterator[Gap]:
        """Yield what the trials have not reached."""
        if self.symptom:  # The run has kept going, and a later trial may have hidden the damage.
            reason = f"the trials after {self.symptom} were not checked one by one"
            yield Gap(GapCode.PARTLY_CHECKED, EVERY_MESSAGE, reason, "leave out --keep-going")
        for aim in self._unreached[:1]:
            reason = f"the message {aim.point.key} did not come during {aim.point.operation}"
            remedy = f"find the present messages with --faults {EVERY_MESSAGE}"
            yield Gap(GapCode.NOT_REACHED, EVERY_MESSAGE, reason, remedy)
        if self._agenda is not None:
            yield from (*self._tracing.gaps, *self._agenda.gaps(), _UNTRACED)
            senders = {point.key.link.source for point in self._agenda.sightings}
            if CLIENTS not in senders:
                yield _NO_CLIENTS

    def obstacle(self, gaps: Iterable[Gap]) -> Gap | None:
        """Return the one among the run's *gaps* that shows why its messages were out of reach."""
        for gap in gaps:
            is_cause = gap.subject == EVERY_MESSAGE and not self.record.trials
            if is_cause or gap.code is GapCode.BYPASSED:
                return gap
        return None

    @asynccontextmanager
    async def _quiet(self, series: Series) -> AsyncIterator[None]:
        """Hold the clients during the block. If it raises, they stay held until the run's end."""
        self.is_active = True
        try:
            if not hasattr(self, "_bench"):
                workload = self.checkpoints.load.workload
                self._bench = Bench(self.cluster, self.clients, self.activity, workload, series)
                self._tracing = Tracing(self._bench, is_brief=self.plan.replay is not None)
                self.progress.phase = "watching the idle cluster"
                await self._tracing.watch_idle()
            self._bench.series = series
            await self._check(None)
            yield
        except asyncio.CancelledError:
            await self.clients.pause()  # Each request in flight gets its outcome.
            self.clients.resume()
            raise
        finally:
            self._save()
            await self.cluster.proxy.end_trace()
        self.progress.phase, self.is_active = "faults", False
        self.clients.resume()

    def _save(self) -> None:
        if (agenda := self._agenda) is not None:
            left = [aim for aim in agenda.aims() if aim not in agenda.done]
            self.record.missed = [one for one in left if one.point in agenda.missed]
            self.record.untried = [one for one in left if one.point not in agenda.missed]
        write_sweep(self.cluster.run_folder, self.record)

    async def _trace(self, kinds: list[str]) -> None:
        for kind in kinds:
            self.progress.phase = f"tracing {kind}"
            await self._tracing.trace(kind)
            await self._check(None)

    async def _try(self, aim: Aim) -> bool:
        """Perform a trial and check its result. Return whether its message came."""
        cluster, ends = self.cluster, len(self.cluster.unexpected_ends)
        if (trial := await TrialRunner(self._bench, self._tracing, aim).perform()) is None:
            await self._check(None)
            return False
        self.record.trials.append(trial)
        if self._agenda is not None:
            self._agenda.done.add(aim)
        self.clients.resume()
        try:
            await self._bench.series.recovery()
            await self._check(aim)
        except ClusterNotReady as failure:
            is_work = isinstance(failure, WorkUnfinished)
            self._blame(aim, "unfinished work" if is_work else "a failure to recover")
            raise
        if (
            cluster.unexpected_ends[ends:]
            and "crash" not in added(cluster.target).expected_failures
        ):
            self._stop(aim, "a crash")
        return True

    async def _check(self, suspect: Aim | None) -> None:
        await self.clients.rest()
        if not (self.symptom or await self.checkpoints.passes(self.clients.disconnect)):
            self._stop(suspect, "the first violation")

    def _stop(self, suspect: Aim | None, symptom: str) -> None:
        self._blame(suspect, symptom)
        if not self.plan.keep_going:
            # A node that has crashed may deliver the missing writes after its restart.
            is_final = not self.cluster.unexpected_ends
            raise SweepStopped(symptom, self.checkpoints.catch_up if is_final else None)

    def _blame(self, suspect: Aim | None, symptom: str) -> None:
        if not self.symptom:
            self.symptom, self.culprit = symptom, suspect
            self.record.culprit = self.record.trials[-1] if suspect else None
