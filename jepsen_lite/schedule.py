"""A schedule: what clients ask, and what is broken, between the first `ready` and the heal.

    schedule = random_faults(plan)
    await schedule.run(context)

A run is a schedule with everything around it; see `run`.  A schedule ends its own clients and
undoes its own faults.  One that cannot go on, since the cluster did not come back, raises
ClusterNotReady: that is to be judged, and the run goes on to its end without the rest.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from jepsen_lite.clients.request import DEADLINE_SECONDS
from jepsen_lite.cluster import Cluster
from jepsen_lite.history import EventType
from jepsen_lite.nemeses import ALL_KINDS, Journal, NemesisOutcome, WantedMembers, run_nemesis
from jepsen_lite.nemeses.kinds import BREAK_DISK
from jepsen_lite.nemeses.nemesis import MOST
from jepsen_lite.plan import Plan, command
from jepsen_lite.verdicts import Demands
from jepsen_lite.workload import (
    ClientProcesses,
    RateLimit,
    Recorder,
    place_processes,
    process_count,
)

if TYPE_CHECKING:
    from jepsen_lite.replicated_class.callers import Callers

WARM_UP_SECONDS: Final = 1.0
LONGEST: Final = 5.0
"""So many times the time limit faults are injected at most, where too little was shown by then."""
STOPPED: Final = "the run was stopped"


@dataclass(slots=True)
class Progress:
    """How far a run is, for a live line."""

    phase: str = "starting"
    recorder: Recorder | None = None
    journal: Journal | None = None
    leader: Callable[[], str | None] = field(default=lambda: None)
    say: Callable[[str], None] = field(default=lambda _sentence: None)
    """Told what whoever watches the run should know of it."""
    stop: asyncio.Event = field(default_factory=asyncio.Event)
    """Set, it ends the faults early: they are undone, and what there is can be judged."""

    def line(self) -> str:
        """What is going on, in one line."""
        told = [self.phase]
        if self.recorder is not None:
            ok, info = self.recorder.ended(EventType.OK), self.recorder.ended(EventType.INFO)
            told.append(f"{self.recorder.total} operations, {ok} ok, {info} unknown")
        if self.journal is not None:
            faults = [f"{one.kind} of {', '.join(one.target)}" for one in self.journal.active]
            told.append("; ".join(faults) or "no fault")
        told.append(f"leader {self.leader() or 'none'}")
        return " | ".join(told)


@dataclass(slots=True)
class RunContext:
    """The run that a schedule is a part of, and what the schedule leaves behind."""

    plan: Plan
    cluster: Cluster
    recorder: Recorder
    journal: Journal
    progress: Progress
    members: WantedMembers
    demands: Demands | None
    """What is to be achieved."""
    faults_begin_ns: int
    """When faults may begin; a schedule that asks first for a while says so."""
    without_effect: tuple[str, ...] = ()
    """Kinds of fault that had no effect."""
    cut_short: str = ""
    """Why the schedule ended before its end, if it did."""


@dataclass(frozen=True, slots=True)
class Schedule:
    """*run* needs *processes* numbers, from 0, for its clients, and has to achieve *demands*."""

    processes: int
    run: Callable[[RunContext], Awaitable[None]]
    demands: Demands | None = None
    repeat: str | None = None
    """The command that repeats a simulated run of it, event for event."""


def random_faults(plan: Plan) -> Schedule:
    """All clients at work, and every kind of fault meanwhile."""
    demands = None
    if not plan.trace and plan.replicated_class is None:
        demands = Demands.of(plan.faults_seconds, plan.config.rate)
    repeat = command(plan) if plan.simulated else None
    return Schedule(process_count(plan.nodes + 1), _inject_under_load, demands, repeat)


async def _inject_under_load(context: RunContext) -> None:
    plan, cluster, progress = context.plan, context.cluster, context.progress
    demands = context.demands
    async with _clients(context).at_work():
        progress.phase = "load"
        await asyncio.sleep(WARM_UP_SECONDS)
        context.faults_begin_ns = cluster.now()
        progress.phase = "faults"
        injecting = run_nemesis(
            cluster,
            context.journal,
            seed=plan.seed,
            time_limit=plan.faults_seconds,
            roster=context.members,
            most=MOST if demands is None else LONGEST,
            kinds=(*ALL_KINDS, BREAK_DISK) if cluster.can_break_disks else ALL_KINDS,
            every_kind=demands is None or demands.every_kind,
            is_enough=_is_enough(context),
        )
        outcome = await unless_stopped(injecting, progress.stop)
        if outcome is None:
            context.cut_short = STOPPED
        else:
            context.without_effect = outcome.unbitten


def _clients(context: RunContext) -> ClientProcesses | Callers:
    plan, cluster = context.plan, context.cluster
    if plan.replicated_class is not None:
        from jepsen_lite.replicated_class.callers import Callers  # noqa: PLC0415  # needs Hypothesis

        return Callers(plan.replicated_class, cluster, plan.seed)
    placed = place_processes(
        cluster.addresses,
        plan.seed,
        places=plan.nodes + 1,
        deadline=cluster.slowed(DEADLINE_SECONDS),
        transport=cluster.transport,
    )
    return ClientProcesses(context.recorder, placed, RateLimit(cluster.config.rate))


def _is_enough(context: RunContext) -> Callable[[], bool]:
    """Tells whether clients have been answered as often as is demanded, from now on."""
    recorder, demands = context.recorder, context.demands
    if demands is None:
        return lambda: True
    answered = recorder.ended(EventType.OK) + demands.ok_operations
    changed = recorder.changes + demands.acknowledged_changes
    shared = {"transaction": demands.transactions, "renew": demands.renewals}
    return lambda: (
        recorder.ended(EventType.OK) >= answered
        and recorder.changes >= changed
        and all(recorder.shared_counts[f, EventType.OK] >= least for f, least in shared.items())
    )


async def unless_stopped(
    injecting: Coroutine[None, None, NemesisOutcome], stop: asyncio.Event
) -> NemesisOutcome | None:
    """What was injected; None if *stop* came first.  In any case every fault has been undone."""
    try:
        async with asyncio.TaskGroup() as tasks:
            nemesis, stopped = tasks.create_task(injecting), tasks.create_task(stop.wait())
            await asyncio.wait((nemesis, stopped), return_when=asyncio.FIRST_COMPLETED)
            nemesis.cancel()
            stopped.cancel()
    except ExceptionGroup as failures:
        raise failures.exceptions[0] from None
    return None if nemesis.cancelled() else nemesis.result()
