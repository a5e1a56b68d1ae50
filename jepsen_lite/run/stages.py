"""The sequence of every run: start a cluster, inject faults under load, heal, and read.

`Run.perform` goes through the stages, and a subclass fills them in. `chaos_run.ChaosRun` injects
the faults of every workload, and `target_run.TargetRun` adds the nodes and clients of a `Target`.

This module only records; `jepsen_lite.run_checks` does the checking. Once the cluster has become
ready, the run continues even if the cluster misbehaves. For example, if the cluster does not
recover, the run records the problem and the checks report it later. A run that is stopped early
undoes its faults and keeps what it has recorded.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Collection, Coroutine
from contextlib import AbstractAsyncContextManager, ExitStack
from math import inf
from pathlib import Path
from typing import Any, Generic, TypeVar

import msgspec

from jepsen_lite.checkers.invariants import Invariant
from jepsen_lite.history import HistoryWriter
from jepsen_lite.machine.cluster import BaseCluster, ClusterNotReady
from jepsen_lite.nemeses import Journal, heal_all
from jepsen_lite.outcome.gaps import Gap, GapCode, in_order
from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.outcome.wording import gap_rows, untested_sentences
from jepsen_lite.run.progress import Progress
from jepsen_lite.run_checks.record import ENDING, FAULTS, HISTORY, RunEnd
from jepsen_lite.workload import Recorder

ClusterT = TypeVar("ClusterT", bound=BaseCluster)
Result = TypeVar("Result")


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
        for row in gap_rows(gap for gap in self.gaps if gap.code is not GapCode.PLANT_MISSED):
            progress.say(row)
        async with self.start() as self.cluster:
            if self.cluster.is_traced:
                progress.say("this machine cannot mount a FUSE disk, so the nodes are traced")
            progress.labels = NodeLabels([role.name for role in self.cluster.roles.values()])
            if self.cluster.names_leader:
                progress.leader = self.cluster.leader
            with ExitStack() as files:
                history = files.enter_context(HistoryWriter(folder / HISTORY))
                self.recorder = progress.recorder = self.new_recorder(history, files)
                journal = Journal(folder / FAULTS, self.cluster.targets)
                self.journal = progress.journal = files.enter_context(journal)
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
        ending = msgspec.structs.replace(self.ending(), traced=self.cluster.is_traced)
        gaps = in_order((*self.gaps, *ending.gaps))
        untested = untested_sentences(gaps)
        write_ending(self.folder, msgspec.structs.replace(ending, gaps=gaps, untested=untested))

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
        return tuple(f"{end.node} {end.why}" for end in self.cluster.unexpected_ends)


def write_ending(folder: Path, ending: RunEnd) -> None:
    """Save *ending* in the run's *folder*."""
    (folder / ENDING).write_bytes(msgspec.json.encode(ending))


async def unless_stopped(
    injecting: Coroutine[Any, Any, Result], stop: asyncio.Event
) -> Result | None:
    """Await the coroutine *injecting*, which injects the faults, and return its outcome.

    If *stop* is set first, cancel the coroutine and return None. Either way, every fault has been
    undone when this function returns.
    """
    try:
        async with asyncio.TaskGroup() as tasks:
            nemesis, stopped = tasks.create_task(injecting), tasks.create_task(stop.wait())
            await asyncio.wait((nemesis, stopped), return_when=asyncio.FIRST_COMPLETED)
            nemesis.cancel()
            stopped.cancel()
    except ExceptionGroup as failures:
        raise failures.exceptions[0] from None
    return None if nemesis.cancelled() else nemesis.result()
