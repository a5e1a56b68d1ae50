"""What the workload `mixed`, which `make chaos` uses, adds to the general run.

    await perform(Plan(seed=7), folder, Progress())
    results = check_run(folder)

Such a run adapts its timeouts to the host, records the statuses of the nodes, and finishes with the
`double_vote` test.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeAlias

from jepsen_lite.history import EventType, HistoryWriter
from jepsen_lite.machine.cluster.leftovers import HARNESS, recorded
from jepsen_lite.nemeses import NemesisOutcome
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.nemesis import MOST
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import REPLAY, REPLAY_ONCE
from jepsen_lite.run.chaos_run import WARM_UP_SECONDS, ChaosRun, Clients
from jepsen_lite.run.disk_use import age_disks, gaps_of_tracing, unmodelled
from jepsen_lite.run.progress import Progress
from jepsen_lite.target import Target
from jepsen_lite.targets.huffleraft.clients.catalogue import CatalogueClient
from jepsen_lite.targets.huffleraft.cluster import Cluster, ClusterConfig
from jepsen_lite.targets.huffleraft.double_vote import try_double_vote
from jepsen_lite.targets.huffleraft.host import start_adapted_cluster
from jepsen_lite.targets.huffleraft.host_speed import Host, explain_adaptation
from jepsen_lite.targets.huffleraft.minimums import demands_of, watch_demands
from jepsen_lite.targets.huffleraft.nemeses import WantedMembers
from jepsen_lite.targets.huffleraft.nemeses.choice import needing_mixed
from jepsen_lite.targets.huffleraft.nemeses.kinds import TIMED_SERIES
from jepsen_lite.targets.huffleraft.nemeses.playing import RaftReplay, names_of
from jepsen_lite.targets.huffleraft.nemeses.running import RaftNemesis
from jepsen_lite.targets.huffleraft.plan import WORKLOAD, Plan, command, write_plan
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import NONE
from jepsen_lite.targets.huffleraft.run_checks.run_data import SHARED_HISTORY, Ending
from jepsen_lite.targets.huffleraft.schedule import RunContext, Schedule
from jepsen_lite.targets.huffleraft.workload.final import final_reads, final_watches
from jepsen_lite.targets.huffleraft.workload.places import place_processes, process_count
from jepsen_lite.workload import ClientProcesses, RateLimit, Recorder, is_once
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.choice import workloads_for
from jepsen_lite.workload.clients.request import DEADLINE_SECONDS, Outcome, Request

UNRECOVERED_SECONDS: Final = 3.0
"""The limit on each of the last stages if a power loss has left a node unable to start."""

FIRST_WRITE_SECONDS: Final = 10.0
"""How much longer the warm-up may last. A series cannot wait for writes until it has seen one."""

SERIES_FROM_SECONDS: Final = 30.0
"""From this time limit on, a default run continues until it has had each timed series.

A shorter one leaves them out, because they alone would take longer than its limit.
"""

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
    run = MixedRun(plan, begin) if schedule is None else _ScriptedRun(plan, begin, schedule)
    await run.perform(folder, progress)


def gaps_of_plant(plant: str | None) -> tuple[Gap, ...]:
    """Return the gap that a run with the bug *plant* has, unless it finds a violation."""
    return () if plant is None or plant == NONE.name else (Gap(GapCode.PLANT_MISSED, plant),)


class MixedRun(ChaosRun[Cluster]):
    """A run that follows *plan*, on the cluster that *begin* starts."""

    replay: RaftReplay | None

    def __init__(self, plan: Plan, begin: StartCluster = start_adapted_cluster) -> None:
        super().__init__(
            target="huffleraft",
            workload=WORKLOAD,
            faults=(REPLAY,) if plan.replay else plan.faults,
            seed=plan.seed,
            nodes=plan.nodes,
            time_limit=plan.faults_seconds,
            replay=RaftReplay(plan.replay, plan.nodes) if plan.replay else None,
            keep_going=plan.keep_going,
            fail_on_gaps=plan.fail_on_gaps,
        )
        self.plan = plan
        self.is_simulated = plan.simulated
        self.gaps += gaps_of_plant(plan.plant)
        self._begin = begin
        self._processes = process_count(plan.nodes + 1)
        self._repeat: str | None = command(plan)
        self._demands = demands_of(plan)
        self._host: Host | None = None
        self._known: dict[str, Any] = {}
        """The fields of `Ending` that the later stages fill in."""

    @asynccontextmanager
    async def start(self) -> AsyncIterator[Cluster]:
        """Start the cluster, and adapt the minimum load to its settings."""
        plan = self.plan
        write = partial(write_plan, plan, self.folder, clients=self._processes, repeat=self._repeat)
        write(plan.config, demands=self._demands)
        async with self._begin(plan.config, self.folder) as (cluster, self._host):
            config = cluster.config
            if self._demands is not None:
                self._demands = self._demands.of_cluster(config)
            write(config, self._host, demands=self._demands)
            if self._host is not None and config != plan.config:
                self.progress.say(explain_adaptation(self._host, config.slowness, config.rate))
            await age_disks(cluster, config.crash_model)
            self._members, self.faults_begin_ns = WantedMembers(cluster), cluster.now()
            yield cluster
            self._known["unmodelled"] = await unmodelled(cluster)
            self.gaps += await gaps_of_tracing(cluster)

    def other_workloads(self) -> tuple[str, ...]:
        """Return the workloads of the catalogue, unless an option needs this run's own."""
        if self.plan.tls or self.plan.trace or self.plan.replicated_class:
            return ()
        return (
            () if needing_mixed(self.plan.faults) else workloads_for(dir(CatalogueClient), Target())
        )

    def new_recorder(self, history: HistoryWriter, files: ExitStack) -> Recorder:
        """Return a recorder that writes the operations on the shared keys to a second file."""
        shared = files.enter_context(HistoryWriter(self.folder / SHARED_HISTORY))
        return Recorder(history, self.cluster.now, self._processes, shared)

    def names(self) -> Names:
        """Return the names that a schedule has for the initial nodes."""
        return names_of(self.plan.nodes)

    def replay_command(self, file: str) -> str:
        """Return the command line that plays the schedule in *file* once."""
        return command(replace(self.plan, replay=file, faults_seconds=REPLAY_ONCE))

    async def new_clients(self) -> Clients:
        """Return the client processes, and start to follow their writes."""
        activity = Activity(self.cluster.now, _is_write, "see the nodes' logs")
        self._activity = self.recorder.activity = activity
        return clients_of(self.plan, self.cluster, self.recorder, activity)

    async def warm_up(self) -> None:
        """Wait for the first write."""
        await asyncio.sleep(WARM_UP_SECONDS)
        await self.cluster.until(lambda: self._activity.writes > 0, FIRST_WRITE_SECONDS)

    def new_nemesis(self) -> RaftNemesis:
        """Return a nemesis that continues until the run has met its `Demands`."""
        plan, demands, is_chosen = self.plan, self._demands, self.plan.has_chosen_faults
        kinds = plan.fault_choice().kinds
        if self.replay:
            self.replay.members = self._members
            kinds, self._known["chosen"] = (self.replay.kind,), tuple(sorted(self.replay.verbs))
        elif is_chosen:
            self._known["chosen"] = tuple(kind.name for kind in kinds)
        elif plan.faults_seconds < SERIES_FROM_SECONDS:
            kinds = tuple(kind for kind in kinds if kind not in TIMED_SERIES)
        most = MOST if demands is None and not is_chosen else self.overtime_factor
        return RaftNemesis(
            self._members,
            self.journal,
            kinds,
            seed=plan.seed,
            time_limit=plan.faults_seconds,
            most=most + ALONE_SECONDS * sum(kind.alone for kind in kinds) / plan.faults_seconds,
            owed=kinds if is_chosen or demands is None or demands.every_kind else TIMED_SERIES,
            recovers=is_chosen,
            is_enough=watch_demands(demands, self.recorder, self.journal, self.cluster.now),
            activity=self._activity,
        )

    def note_outcome(self, outcome: NemesisOutcome) -> None:
        """Add a gap for each kind of fault that the run has left out."""
        super().note_outcome(outcome)
        if self.replay:
            return
        effective = {fault.kind for fault in outcome.faults if fault.did_bite}
        effective -= set(self.without_effect)
        for gap in self.plan.fault_choice().gaps(effective, explained=tuple(self.gaps)):
            if not (self.cut_short and gap.code is GapCode.NOT_REACHED):
                self.gaps.append(gap)

    async def await_recovery(self) -> None:
        """Complete the membership changes, and wait until every member has caught up."""
        self.save_ending()  # An aborted run keeps the exits seen so far.
        within = self._limited(self.plan.finish_seconds)
        completed, unfinished = await self._members.finish(within)
        self.healed_ns = self.cluster.now()
        settled = await self.cluster.settled(within=self._limited(self.plan.settle_seconds))
        self._known |= {"completed": completed, "unfinished": unfinished, "settled_ns": settled}

    def _limited(self, within: float) -> float:
        """Return the timeout *within*, or a shorter one if waiting is hopeless."""
        cluster = self.cluster
        is_hopeless = cluster.no_recovery and len(cluster.running()) < len(cluster.nodes)
        return min(within, UNRECOVERED_SECONDS) if is_hopeless else within

    async def read_finally(self) -> None:
        """Read every key, fetch the changes to the shared keys, and poll the state hashes."""
        plan, cluster = self.plan, self.cluster
        settings: dict[str, Any] = {
            "seed": plan.seed,
            "within": cluster.slowed(self._limited(plan.final_read_seconds)),
            "deadline": cluster.slowed(DEADLINE_SECONDS),
            "transport": cluster.transport,
        }
        unread = await final_reads(self.recorder, cluster.addresses, **settings)
        self._known["unread"] = tuple(key for key in unread if is_once(key))
        if self.recorder.shared_counts:
            await final_watches(self.recorder, cluster.addresses, **settings)
        if self._known["settled_ns"] is not None:  # wait again only if the cluster recovered
            await cluster.settled(within=plan.settle_seconds)
        await cluster.final_statuses()

    async def after_stop(self) -> None:
        """Test whether a restarted node votes twice in one term."""
        self.progress.phase = "double vote"
        lost = {end.node for end in self.cluster.unexpected_ends} | self.cluster.damaged
        # In a real run, the test starts a node process. Record that this harness is still alive.
        # Otherwise, another run's cleanup could mistake that node for an orphan and kill it.
        is_real = self._host is not None
        with recorded(self.folder, HARNESS, os.getpid()) if is_real else nullcontext():
            second_vote, explanation = await try_double_vote(self.cluster, self.folder, avoid=lost)
        self._known |= {"second_vote": second_vote, "last_act": explanation}

    def ending(self) -> Ending:
        """Return what the checks need to know about the run so far."""
        plan = self.plan
        return Ending(
            seed=plan.seed,
            nodes=tuple(self.cluster.nodes),
            founders=plan.config.nodes,
            election_timeout=self.cluster.config.election_timeout,
            faults_seconds=plan.faults_seconds,
            faults_begin_ns=self.faults_begin_ns,
            healed_ns=self.healed_ns,
            unbitten=self.without_effect,
            cut_short=self.cut_short,
            unexpected_ends=self.exits(),
            no_recovery=self.cluster.no_recovery,
            demands=self._demands,
            **self._known,
        )


class _ScriptedRun(MixedRun):
    """A run whose clients and faults are those of *schedule*. It has no minimum load."""

    def __init__(self, plan: Plan, begin: StartCluster, schedule: Schedule) -> None:
        super().__init__(plan, begin)
        self._schedule, self._processes = schedule, schedule.processes
        self._demands, self._repeat = None, schedule.repeat

    async def inject_under_load(self) -> None:
        await self._schedule.run(
            RunContext(self.plan, self.cluster, self.recorder, self.journal, self._members)
        )


def clients_of(plan: Plan, cluster: Cluster, recorder: Recorder, activity: Activity) -> Clients:
    """Return the clients of the keys, or those of the replicated class."""
    if plan.replicated_class is not None:
        from jepsen_lite.targets.huffleraft.workload.class_callers import Callers  # noqa: PLC0415  # needs Hypothesis

        return Callers(plan.replicated_class, cluster, plan.seed, activity)
    placed = place_processes(
        cluster.addresses,
        plan.seed,
        places=plan.nodes + 1,
        deadline=cluster.slowed(DEADLINE_SECONDS),
        transport=cluster.transport,
    )
    return ClientProcesses(recorder, placed, RateLimit(cluster.config.rate))


def _is_write(request: Request, outcome: Outcome) -> bool:
    return request.changes and outcome.type is EventType.OK
