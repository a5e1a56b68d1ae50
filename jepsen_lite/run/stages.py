"""`Run`, the base class for a user's target whose `own_run` performs every stage by itself.

No shipped target uses it. Their runs consist of components; see `planned`.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection
from contextlib import AbstractAsyncContextManager, ExitStack
from math import inf
from pathlib import Path
from typing import Any, Generic, TypeAlias, TypeVar

from jepsen_lite.checkers.invariants import Invariant
from jepsen_lite.history import HistoryWriter
from jepsen_lite.machine.cluster import BaseCluster, ClusterNotReady
from jepsen_lite.machine.cluster.interface import describe_exits
from jepsen_lite.nemeses import Journal, heal_all
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.plan import InvalidPlan, RunPlan
from jepsen_lite.run.planned import PlannedRun, announce_gaps, recording
from jepsen_lite.run.progress import Progress
from jepsen_lite.run_checks.record import RunEnd, write_ending
from jepsen_lite.workload import Recorder

ClusterT = TypeVar("ClusterT", bound=BaseCluster)


class Run(ABC, Generic[ClusterT]):
    """One run. `perform` sets the attributes as it reaches the stages that need them."""

    folder: Path
    progress: Progress
    cluster: ClusterT
    recorder: Recorder
    journal: Journal
    invariants: tuple[Invariant, ...] = ()
    faults_seconds_max = inf
    """The faults are cut off after this time, which voids the run."""
    is_optional = False
    """Whether the user did not ask for these faults, so that they may be left out."""
    is_simulated = False
    """Whether the run is meant for a simulation instead of real processes."""
    fail_on_gaps = False

    def __init__(self, seed: int, heading: str) -> None:
        self.seed = seed
        self.heading = heading
        """The line that introduces the run to the user."""
        self.warnings: list[str] = []
        """Sentences on probable mistakes in the target, which do not stop the run."""
        self.gaps: list[Gap] = []
        """What the run has not reached or could not see, as far as the run itself knows."""
        self.cut_short = ""
        """Why the faults stopped early, or an empty string if they did not."""
        self.healed_ns: int | None = None

    async def perform(self, folder: Path, progress: Progress) -> None:
        """Execute the run and record it in *folder*.

        Raise `NodeNotStarted` or `ClusterNotReady` if the cluster fails to start, and `TargetError`
        if the target has a mistake.
        """
        self.folder, self.progress = folder, progress
        announce_gaps(self.gaps, progress)
        async with self.start() as self.cluster:
            with recording(self.cluster, self.new_recorder, folder, progress) as live:
                self.recorder, self.journal = live.recorder, live.journal
                self.save_ending()  # provisional, in case the harness dies
                try:
                    await self.inject_under_load()
                except ClusterNotReady as failure:
                    self.cut_short = str(failure)
                progress.phase = "healing"
                await heal_all(self.cluster)
                await self.await_recovery()
                progress.phase = "final reads"
                await self.read_finally()
        await self.after_stop()
        self.save_ending()

    @abstractmethod
    def start(self) -> AbstractAsyncContextManager[ClusterT]:
        """Write `run.toml`, start the cluster, yield it once it is ready, and stop it on exit."""

    @abstractmethod
    def new_recorder(self, history: HistoryWriter, files: ExitStack) -> Recorder:
        """Return the recorder that writes to *history*. Register any other file with *files*."""

    @abstractmethod
    async def inject_under_load(self) -> None:
        """Run the clients while injecting faults. Then stop the clients and undo the faults."""

    @abstractmethod
    async def await_recovery(self) -> None:
        """Set `healed_ns`, and wait for the healed cluster to recover."""

    @abstractmethod
    async def read_finally(self) -> None:
        """Send and record the requests that show the final state of the nodes."""

    async def after_stop(self) -> None:  # optional
        """Do any work that needs the nodes to be stopped."""

    @abstractmethod
    def ending(self) -> RunEnd:
        """Return the facts about the run so far that only the harness knows."""

    def save_ending(self) -> None:
        """Write `ending` to the run's folder, together with `gaps`."""
        write_ending(self.folder, self.ending().adding(self.gaps, traced=self.cluster.is_traced))

    def has_started(self) -> bool:
        """Return whether the cluster became ready."""
        return hasattr(self, "recorder")

    def was_stopped(self) -> bool:
        """Return whether the user stopped the run."""
        return self.has_started() and self.progress.stop.is_set()

    def kind_names(self) -> frozenset[str]:
        """Return the names of the kinds of fault, if `reduce_faults` can choose among them."""
        return frozenset()

    def reduce_faults(self, names: Collection[str]) -> None:  # optional
        """Before the run, reduce each group of faults that has some of *names* to those."""

    def other_workloads(self) -> tuple[str, ...]:
        """After the run, return the names of the other workloads that its client supports."""
        return ()

    def obstacle(self) -> Gap | None:
        """After the run, return why the system did not allow its faults to be tested, if so."""
        return None

    def exits(self) -> tuple[str, ...]:
        """Describe each node that exited unexpectedly."""
        return describe_exits(self.cluster)


AnyRun: TypeAlias = PlannedRun | Run[Any]


def apply_plan(plan: RunPlan, run: Run[Any]) -> None:
    """Give *run* the parts of *plan* that its constructor may not know about."""
    if plan.replay is not None:
        raise InvalidPlan("this target has its own kind of run, which cannot use --replay")
    run.gaps += plan.gaps
    run.fail_on_gaps, run.invariants = plan.fail_on_gaps, plan.invariants
    run.is_optional, run.faults_seconds_max = plan.is_optional, plan.faults_seconds_max
    if plan.only_kinds:
        run.reduce_faults(plan.only_kinds)
