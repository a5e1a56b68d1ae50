"""The components of a run of the workload `mixed`, which `make chaos` uses.

    await perform(Plan(seed=7), folder, Progress())
    results = check_run(folder)

Such a run adapts its timeouts to the host, records the statuses of the nodes, and finishes with the
`double_vote` test.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, TypeAlias

import msgspec

from huffleraft import __version__
from jepsen_lite.history import EventType, HistoryWriter
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.nemesis import MOST, NemesisOutcome
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import RunPlan
from jepsen_lite.run.chaos import WARM_UP_SECONDS, Chaos
from jepsen_lite.run.components import Component, Faults, Live, Load, System
from jepsen_lite.run.features.disks import Disks
from jepsen_lite.run.features.early_stop import EarlyStop
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import stop_of
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.target import Target
from jepsen_lite.targets.huffleraft.clients.catalogue import CatalogueClient
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig
from jepsen_lite.targets.huffleraft.features import DoubleVote
from jepsen_lite.targets.huffleraft.host import start_adapted_cluster
from jepsen_lite.targets.huffleraft.host_speed import Host, explain_adaptation
from jepsen_lite.targets.huffleraft.minimums import demands_of, watch_demands
from jepsen_lite.targets.huffleraft.mixed import Mixed
from jepsen_lite.targets.huffleraft.nemeses.choice import needing_mixed
from jepsen_lite.targets.huffleraft.nemeses.forgetting import FORGET_CONNECTIONS
from jepsen_lite.targets.huffleraft.nemeses.kinds import TIMED_SERIES
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from jepsen_lite.targets.huffleraft.nemeses.playing import RaftReplay, names_of
from jepsen_lite.targets.huffleraft.nemeses.running import RaftNemesis
from jepsen_lite.targets.huffleraft.plan import Plan, from_stored
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from jepsen_lite.targets.huffleraft.run_checks.run_data import SHARED_HISTORY, raft_ending
from jepsen_lite.targets.huffleraft.schedule import RunContext, Schedule
from jepsen_lite.targets.huffleraft.workload.final import final_reads, final_watches
from jepsen_lite.targets.huffleraft.workload.places import place_processes, process_count
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.choice import workloads_for
from jepsen_lite.workload.clients.request import DEADLINE_SECONDS, Outcome, Request
from jepsen_lite.workload.generators import is_once
from jepsen_lite.workload.processes import ClientProcesses, RateLimit
from jepsen_lite.workload.recorder import Recorder

UNRECOVERED_SECONDS: Final = 3.0
"""The limit on each of the last stages if a power loss has left a node unable to start."""

FIRST_WRITE_SECONDS: Final = 10.0
"""How much longer the warm-up may last. A series cannot wait for writes until it has seen one."""

SERIES_FROM_SECONDS: Final = 30.0
"""From this time limit on, a default run continues until it has had each timed series.

A shorter one leaves them out, because they alone would take longer than its limit.
"""

_LONG_KINDS: Final = (*TIMED_SERIES, FORGET_CONNECTIONS)

ALONE_SECONDS: Final = 30.0
"""How much longer the faults may last for each kind that keeps all other faults waiting."""

StartCluster: TypeAlias = Callable[
    [ClusterConfig, Path], AbstractAsyncContextManager[tuple[Cluster, Host | None]]
]
"""A context manager factory that starts a cluster and yields it once it is ready.

It also yields the measurements of the host, or None in a simulation.
"""


async def perform(
    plan: Plan,
    folder: Path,
    progress: Progress,
    schedule: Schedule | None = None,
    begin: StartCluster = start_adapted_cluster,
) -> None:
    """Execute *plan* and record the run in *folder*. A *schedule* replaces clients and faults.

    Raise `NodeNotStarted` or `ClusterNotReady` if the cluster fails to start, and `ProxyFailed` if
    the proxy fails.
    """
    await mixed_run(RaftSystem(from_stored(plan), begin), schedule).perform(folder, progress)


def mixed_run(system: RaftSystem, schedule: Schedule | None = None) -> PlannedRun:
    """Return the run of `mixed` on *system*."""
    plan, load = system.plan, MixedLoad(system, schedule)
    faults = Script(system, schedule) if schedule else RaftFaults(plan, system, load)
    features = Disks(system), EarlyStop(plan, system), DoubleVote(system, lambda: system.cluster)
    return PlannedRun(plan, system, load, faults, features, [*plan.gaps])


class RaftSystem(System):
    """The cluster of *mixed*, which *begin* starts. Its members can change."""

    cluster: Cluster
    members: WantedMembers

    def __init__(self, mixed: Mixed, begin: StartCluster = start_adapted_cluster) -> None:
        self.mixed, self.plan, self._begin = mixed, mixed.plan, begin
        self.config = mixed.config
        """The settings of the nodes. `start` adapts them to `host`."""
        self.host: Host | None = None
        self.is_simulated, self.crash_model = self.plan.simulated, self.config.crash_model
        self._healed_ns: int | None = None
        self._settled_ns: int | None = None
        self._completed = self._unfinished = ""

    @asynccontextmanager
    async def start(self, folder: Path, progress: Progress) -> AsyncIterator[Cluster]:
        """Start the cluster, and yield it once it is ready."""
        async with self._begin(self.config, folder) as (self.cluster, self.host):
            config = self.cluster.config
            if self.host is not None and config != self.config:
                progress.say(explain_adaptation(self.host, config.slowness, config.rate))
            self.config, self.members = config, WantedMembers(self.cluster)
            yield self.cluster

    def names(self) -> Names:
        """Return the names that a schedule has for the initial nodes."""
        return names_of(self.plan.nodes)

    def command(self, plan: RunPlan) -> str:
        """See `Mixed.command`."""
        return replace(self.mixed, plan=plan).command()

    def settings(self) -> dict[str, object]:
        """Return the settings of the nodes, and the measurements of the host."""
        config = self.config
        return {
            "version": __version__,
            "plant": config.plant or "none",
            "tls": config.tls or None,
            "replicated_class": config.replicated_class,
            "heartbeat_ms": config.heartbeat_ms,
            "election_ms": config.election_ms,
            "request_timeout": config.request_timeout,
            "snapshot_entries": config.snapshot_entries,
            "operations_a_second": config.rate,
            "slowness": config.slowness,
            "machine": self.host and msgspec.structs.asdict(self.host),
        }

    @asynccontextmanager
    async def while_up(self, live: Live) -> AsyncIterator[None]:
        """Poll the state hashes after the final reads."""
        yield
        if self._settled_ns is not None:  # wait again only if the cluster recovered
            await self.cluster.settled(within=self.mixed.settle_seconds)
        await self.cluster.final_statuses()

    async def recover(self, live: Live) -> None:
        """Complete the membership changes, and wait until every member has caught up."""
        within = self.limited(self.mixed.finish_seconds)
        self._completed, self._unfinished = await self.members.finish(within)
        self._healed_ns = self.cluster.now()
        self._settled_ns = await self.cluster.settled(
            within=self.limited(self.mixed.settle_seconds)
        )

    def limited(self, within: float) -> float:
        """Return the timeout *within*, or a shorter one if waiting is hopeless."""
        cluster = self.cluster
        is_hopeless = cluster.no_recovery and len(cluster.running()) < len(cluster.nodes)
        return min(within, UNRECOVERED_SECONDS) if is_hopeless else within

    def report(self, ending: RunEnd) -> RunEnd:
        """Add how the cluster has recovered."""
        return raft_ending(ending, self.config).adding(
            healed_ns=self._healed_ns,
            settled_ns=self._settled_ns,
            no_recovery=self.cluster.no_recovery,
            completed=self._completed,
            unfinished=self._unfinished,
        )


class MixedLoad(Load):
    """The clients of `mixed`. A *schedule* brings its own, and needs only the final reads."""

    activity: Activity

    def __init__(self, system: RaftSystem, schedule: Schedule | None) -> None:
        self._system, self._is_scripted = system, schedule is not None
        self._processes = schedule.processes if schedule else process_count(system.plan.nodes + 1)
        self._unread: tuple[str, ...] = ()

    def settings(self) -> dict[str, object]:
        """Return the number of clients."""
        return {"clients": self._processes}

    def new_recorder(self, history: HistoryWriter, files: ExitStack) -> Recorder:
        """Return a recorder that writes the operations on the shared keys to a second file."""
        cluster = self._system.cluster
        shared = files.enter_context(HistoryWriter(cluster.run_folder / SHARED_HISTORY))
        return Recorder(history, cluster.now, self._processes, shared)

    def at_work(self, live: Live) -> AbstractAsyncContextManager[object]:
        """Run the client processes during the block, and follow their writes."""
        if self._is_scripted:
            return nullcontext()
        system, activity = (
            self._system,
            Activity(live.cluster.now, _is_write, "see the nodes' logs"),
        )
        self.activity = live.recorder.activity = activity
        return clients_at_work(system.plan, system.cluster, live.recorder, activity)

    async def before_faults(self, live: Live) -> None:
        """Wait for the first write."""
        await asyncio.sleep(WARM_UP_SECONDS)
        await live.cluster.until(lambda: self.activity.writes > 0, FIRST_WRITE_SECONDS)

    async def read_finally(self, live: Live) -> None:
        """Read every key, and fetch the changes to the shared keys."""
        plan, cluster = self._system.plan, self._system.cluster
        settings: dict[str, Any] = {
            "seed": plan.seed,
            "within": cluster.slowed(self._system.limited(self._system.mixed.final_read_seconds)),
            "deadline": cluster.slowed(DEADLINE_SECONDS),
            "transport": cluster.transport,
        }
        unread = await final_reads(live.recorder, cluster.addresses, **settings)
        self._unread = tuple(key for key in unread if is_once(key))
        if live.recorder.shared_counts:
            await final_watches(live.recorder, cluster.addresses, **settings)

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the write-once keys that could not be read."""
        return ending.adding(unread=self._unread)

    def other_workloads(self) -> tuple[str, ...]:
        """Return the workloads of the catalogue, unless an option needs this one."""
        config, faults = self._system.config, self._system.mixed.faults
        if config.tls or config.trace or config.replicated_class or needing_mixed(faults):
            return ()
        return workloads_for(dir(CatalogueClient), Target())


class RaftFaults(Chaos):
    """The general faults and huffleraft's own, until the run has met its `Demands`."""

    system: RaftSystem
    replay: RaftReplay | None

    def __init__(self, plan: RunPlan, system: RaftSystem, load: MixedLoad) -> None:
        super().__init__(plan, system, RaftReplay(plan.replay, plan.nodes) if plan.replay else None)
        self._load, self._planned = load, demands_of(system.mixed)
        self._chosen: tuple[str, ...] | None = None

    @property
    def demands(self) -> Demands | None:
        """The minimum load and faults, adapted to the settings of the nodes."""
        return self._planned.of_cluster(self.system.config) if self._planned else None

    def settings(self) -> dict[str, object]:
        """Return `demands`."""
        return {"demands": self.demands and msgspec.structs.asdict(self.demands)}

    def watch_load(self, live: Live) -> Callable[[], bool]:
        """Return a predicate that is true once the run has met `demands`."""
        return watch_demands(self.demands, live.recorder, live.journal, live.cluster.now)

    def new_nemesis(self, live: Live, most: float, is_enough: Callable[[], bool]) -> RaftNemesis:
        """Return a nemesis whose faults may overlap."""
        plan, mixed, demands = self.plan, self.system.mixed, self.demands
        kinds, is_chosen = mixed.fault_choice().kinds, mixed.has_chosen_faults
        if self.replay:
            self.replay.members = self.system.members
            kinds, self._chosen = (self.replay.kind,), tuple(sorted(self.replay.verbs))
        elif is_chosen:
            self._chosen = tuple(kind.name for kind in kinds)
        elif plan.time_limit < SERIES_FROM_SECONDS:
            kinds = tuple(kind for kind in kinds if kind not in _LONG_KINDS)
        most = MOST if demands is None and not is_chosen else most
        return RaftNemesis(
            self.system.members,
            live.journal,
            kinds,
            seed=plan.seed,
            time_limit=plan.time_limit,
            most=most + ALONE_SECONDS * sum(kind.alone for kind in kinds) / plan.time_limit,
            owed=kinds if is_chosen or demands is None or demands.every_kind else TIMED_SERIES,
            recovers=is_chosen,
            is_enough=is_enough,
            activity=self._load.activity,
        )

    def note_outcome(self, outcome: NemesisOutcome) -> None:
        """Add a gap for a failure to recover, and for each kind of fault that was left out."""
        if self.stop and self.stop.failure:
            reason = str(self.stop.failure)
            self.gaps.append(Gap(GapCode.NO_RECOVERY, "recovery", reason, "read the nodes' logs"))
        super().note_outcome(outcome)
        if self.replay:
            return
        effective = {fault.kind for fault in outcome.faults if fault.did_bite}
        effective -= set(self.without_effect)
        for gap in self.system.mixed.fault_choice().gaps(effective, explained=tuple(self.gaps)):
            if not (self.stop and gap.code is GapCode.NOT_REACHED):
                self.gaps.append(gap)

    def report(self, ending: RunEnd) -> RunEnd:
        """Add what the run has to reach."""
        return super().report(ending).adding(demands=self.demands, chosen=self._chosen)


class Script(Faults):
    """The clients and the faults of *schedule*. They have no minimum load."""

    def __init__(self, system: RaftSystem, schedule: Schedule) -> None:
        self._system, self._schedule = system, schedule

    def settings(self) -> dict[str, object]:
        """Return the command that repeats the schedule."""
        return {"repeat": self._schedule.repeat}

    async def inject(self, live: Live, components: Sequence[Component]) -> None:
        """Run the schedule."""
        system, self.begin_ns = self._system, live.cluster.now()
        context = RunContext(
            system.mixed, system.cluster, live.recorder, live.journal, system.members
        )
        self.stop = await stop_of(self._schedule.run(context))


def clients_at_work(
    plan: RunPlan, cluster: Cluster, recorder: Recorder, activity: Activity
) -> AbstractAsyncContextManager[object]:
    """Run the clients of the keys, or those of the replicated class, during the block."""
    if cluster.config.replicated_class is not None:
        from jepsen_lite.targets.huffleraft.workload.class_callers import Callers  # noqa: PLC0415  # needs Hypothesis

        return Callers(cluster.config.replicated_class, cluster, plan.seed, activity).at_work()
    placed = place_processes(
        cluster.addresses,
        plan.seed,
        places=plan.nodes + 1,
        deadline=cluster.slowed(DEADLINE_SECONDS),
        transport=cluster.transport,
    )
    return ClientProcesses(recorder, placed, RateLimit(cluster.config.rate)).at_work()


def _is_write(request: Request, outcome: Outcome) -> bool:
    return request.changes and outcome.type is EventType.OK
