"""The sequence of every run: start a cluster, inject faults under load, heal, and read.

This module only records; `jepsen_lite.run_checks` does the checking. Once the cluster has become
ready, the run continues even if the cluster misbehaves. A run that is stopped early undoes its
faults and keeps what it has recorded.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AsyncExitStack, ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from jepsen_lite.errors import OutOfResources
from jepsen_lite.history import HistoryWriter
from jepsen_lite.machine.cluster.interface import BaseCluster, describe_exits
from jepsen_lite.machine.disks.client import DisksFailed
from jepsen_lite.nemeses.inject import heal_all
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.table import ALL
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.outcome.wording import gap_rows
from jepsen_lite.plan import REPLAY_ONCE, RunPlan, write_settings
from jepsen_lite.run.components import Component, Faults, Live, Load, Perform, System
from jepsen_lite.run.progress import Progress
from jepsen_lite.run_checks.record import FAULTS, HISTORY, RunEnd, write_ending
from jepsen_lite.support.values import counted
from jepsen_lite.workload.recorder import Recorder


async def perform(run: PlannedRun, folder: Path, progress: Progress) -> None:
    """Take the components of *run* through all stages, on one new cluster."""
    system, load, components = run.system, run.load, run.components
    run.save_settings(folder)
    async with system.start(folder, progress) as cluster, AsyncExitStack() as stack:
        run.warn(await load.set_up(), progress)
        run.save_settings(folder)
        live = stack.enter_context(recording(cluster, load.new_recorder, folder, progress))
        for component in components:
            await stack.enter_async_context(component.while_up(live))
        run.save_ending(live, is_final=False)

        async with load.at_work(live):
            await run.faults.inject(live, components)

        progress.phase = "healing"
        await heal_all(cluster)
        run.save_ending(live, is_final=False)
        for component in components:
            await component.recover(live)

        progress.phase = "final reads"
        for component in components:
            await component.read_finally(live)
    for component in components:
        await component.after_stop(live)
    run.save_ending(live, is_final=True)


@dataclass
class PlannedRun:
    """A plan, and the components that carry it out."""

    plan: RunPlan
    system: System
    load: Load
    faults: Faults
    features: Sequence[Component]
    gaps: list[Gap] = field(default_factory=list)
    """What is known in advance to be left out."""
    warnings: list[str] = field(default_factory=list)
    """Sentences on probable mistakes in the target, which do not stop the run."""
    _saved: tuple[Live, RunEnd] | None = None

    @property
    def components(self) -> tuple[Component, ...]:
        """All components, in the order in which they take part in a stage."""
        return self.system, self.load, self.faults, *self.features

    @property
    def seed(self) -> int:
        """The seed of all random choices."""
        return self.plan.seed

    @property
    def heading(self) -> str:
        """The line that introduces the run to the user."""
        plan = self.plan
        is_once = plan.replay and plan.time_limit <= REPLAY_ONCE
        length = "once" if is_once else f"{plan.time_limit:g} s"
        # A default of `all` can grow: huffleraft adds power loss, and a thorough test adds parts.
        is_default = plan.faults == (ALL,) and "faults" not in plan.given
        faults = "default faults" if is_default else f"faults {','.join(plan.faults)}"
        if plan.has_short_sweep:
            faults = f"a short sweep and then {faults}"
        return (
            f"{plan.target}, workload {plan.workload}, {faults}, "
            f"seed {plan.seed}, {counted(plan.nodes, 'node')}, {length}"
        )

    async def perform(self, folder: Path, progress: Progress) -> None:
        """Execute the run and record it in *folder*.

        Raise `NodeNotStarted` or `ClusterNotReady` if the cluster fails to start, and `TargetError`
        if the target has a mistake.
        """
        announce_gaps(self.gaps, progress)
        proceed: Perform = partial(perform, self, folder, progress)
        for component in reversed(self.components):
            proceed = partial(component.around_run, folder, progress, proceed)
        try:
            await proceed()
        except Exception as error:
            gap = _own_failure(error)
            if gap is None or self._saved is None:
                raise
            self._save_own_failure(*self._saved, gap)
            return
        for component in self.components:
            if self._saved:
                live, ending = self._saved
                await component.follow_up(
                    live, ending, partial(self.save_ending, live, is_final=True)
                )

    def warn(self, warnings: Iterable[str], progress: Progress) -> None:
        """Print and keep those of *warnings* that are new."""
        for warning in warnings:
            if warning not in self.warnings:
                self.warnings.append(warning)
                progress.say(f"warning: {warning}")

    def save_settings(self, folder: Path) -> None:
        """Write `run.toml`."""
        settings = self.plan.settings() | {"repeat": self.system.command(self.plan)}
        for component in self.components:
            settings |= component.settings()
        write_settings(folder, settings)

    def save_ending(self, live: Live, *, is_final: bool) -> RunEnd:
        """Write and return the ending. Until it *is_final*, it says that the harness has died."""
        ending = RunEnd(
            seed=self.seed,
            nodes=tuple(live.cluster.nodes),
            faults_seconds=self.plan.time_limit,
            faults_begin_ns=0,
            wants_faults=self.plan.wants_faults,
            thorough=self.plan.thorough,
            unexpected_ends=describe_exits(live.cluster),
            gaps=tuple(self.gaps),
        )
        for component in self.components:
            ending = component.report(ending)
        write_ending(live.cluster.run_folder, ending if is_final else ending.adding(healed_ns=None))
        self._saved = live, ending
        return ending

    def _save_own_failure(self, live: Live, ending: RunEnd, gap: Gap) -> None:
        """End the run as unknown. The nodes are not to blame for their exits."""
        ending = ending.adding([gap], healed_ns=None, unexpected_ends=(), crash="", cut_short="")
        write_ending(live.cluster.run_folder, ending)
        self._saved = live, ending

    def has_started(self) -> bool:
        """Return whether the cluster became ready."""
        return self._saved is not None

    def was_stopped(self) -> bool:
        """Return whether the user stopped the run."""
        return self._saved is not None and self._saved[0].progress.stop.is_set()

    def kind_names(self) -> frozenset[str]:
        """See `Faults.kind_names`."""
        return self.faults.kind_names()

    def other_workloads(self) -> tuple[str, ...]:
        """See `Load.other_workloads`."""
        return self.load.other_workloads()

    def obstacle(self) -> Gap | None:
        """After the run, return why the system did not allow its faults to be tested, if so."""
        found = (component.obstacle(*self._saved) for component in self.components if self._saved)
        return next(filter(None, found), None)


def _own_failure(error: Exception) -> Gap | None:
    """Return a gap if *error* says that jepsen-lite itself cannot go on."""
    while isinstance(error, ExceptionGroup):
        error = error.exceptions[0]
    if isinstance(error, DisksFailed):
        return Gap(GapCode.DISKS_FAILED, "disks", f"jepsen-lite's own disks failed: {error}")
    if isinstance(error, OutOfResources):
        return Gap(GapCode.OUT_OF_RESOURCES, "clients", str(error))
    return None


def announce_gaps(gaps: Iterable[Gap], progress: Progress) -> None:
    """Print what a run is going to leave out."""
    for row in gap_rows(gap for gap in gaps if gap.code is not GapCode.PLANT_MISSED):
        progress.say(row)


@contextmanager
def recording(
    cluster: BaseCluster,
    new_recorder: Callable[[HistoryWriter, ExitStack], Recorder],
    folder: Path,
    progress: Progress,
) -> Iterator[Live]:
    """Keep the history and the journal open during the block, and show them in *progress*."""
    if cluster.is_traced:
        progress.say("this machine cannot mount a FUSE disk, so the nodes are traced")
    progress.labels = NodeLabels([role.name for role in cluster.roles.values()])
    if cluster.names_leader:
        progress.leader = cluster.leader
    with ExitStack() as files:
        history = files.enter_context(HistoryWriter(folder / HISTORY))
        progress.recorder = new_recorder(history, files)
        progress.journal = files.enter_context(Journal(folder / FAULTS, cluster.targets))
        yield Live(cluster, progress.recorder, progress.journal, progress)
