"""A model of a broker and two workers, which the real nemesis and gate run against."""

import asyncio
from collections import Counter, deque
from dataclasses import dataclass
from itertools import count
from math import inf
from types import SimpleNamespace

from jepsen_lite import Role, Target
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.faults import links_between
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.nemeses.schedules.playing import Replay, ReplayPolicy
from jepsen_lite.nemeses.schedules.reading import read_schedule
from jepsen_lite.run.recovery.ending import with_recovery
from jepsen_lite.run.recovery.observations import Observations, UnderLoad, Unready
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.run.recovery.waits.reliability import Reliability
from jepsen_lite.run.recovery.waits.under_load import TargetHealth
from jepsen_lite.run.recovery.workers.background import Background
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.catalogue.base import ok
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.clients.target_client import Extension
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.support.virtual_time import InstantLoop

TICK = 0.1
BROKER, WORKERS = "n1", ("n2", "n3")


@dataclass
class Behavior:
    start: float = 0.0
    """How long a worker takes to connect."""
    warm_up: float = 0.0
    """When the last worker takes its first job, although it has connected before."""
    yields_at: float = inf
    """When the first worker becomes the standby of the last one."""
    hang: tuple[str, ...] = ()
    """The workers that only send heartbeats after a restart of the broker, until their own."""
    strands: bool = False
    """Whether a restart of the broker hides a job until a worker restarts."""
    standby: bool = False
    """Whether one worker takes all jobs for as long as it runs."""
    own_roles: bool = False
    """Whether each worker has a separate role."""
    overlap: float = 0.0
    """For how long a restarted worker takes jobs, before it notices that it is the standby."""
    jobs_per_tick: int = 1
    """Each worker finishes one job per tick."""
    names_workers: bool = True
    has_jobs: bool = True
    has_ready: bool = False
    admits_hang: bool = True
    start_seconds: float = 9
    is_called: bool = False
    """Whether the broker dials the workers, which then send nothing but responses."""
    essential: bool = False
    relayed: float | None = None
    """If set, the last worker finishes no jobs, and this share of them passes through it."""


class ModelQueue(FakeCluster):
    """Also plays the parts of the workload, its client and the run's `Readiness`."""

    extension = Extension()

    def __init__(self, folder, behavior):
        names = (BROKER, *WORKERS)
        super().__init__(names, folder, FakeNetwork(), names_leader=False)
        links = (*links_between(names), Link(BROKER, CLIENTS))
        self.proxy.counts = {link: Counter() for link in links}
        worker = Role("worker", 2, clients=False, failover=not behavior.essential)
        self.roles = {BROKER: Role("broker", failover=False), **dict.fromkeys(WORKERS, worker)}
        if behavior.own_roles:
            self.roles |= {node: Role(f"role{node}", clients=False) for node in WORKERS}
        self.behavior, self.workload = behavior, self
        self.activity = Activity(self.now, lambda *_: True)
        self.queue, self.stranded, self.finished = deque(), [], Counter()
        self.connected, self.hung, self.latest = [], set(), dict.fromkeys(WORKERS, 0)

    async def _start_node(self, node):
        self.traffic_at_start[node] = await self.proxy.report()
        self.incarnations[node] += 1
        if node == BROKER and self.now():
            self.hung.update(self.behavior.hang)
            self.stranded += [-1] * self.behavior.strands
        elif node in WORKERS:
            self.hung.discard(node)
            self.stranded.clear()
            self.connected = [one for one in self.connected if one != node]
        await super()._start_node(node)

    async def serve(self):
        jobs = count()
        while True:
            self.activity.sent(0)
            await asyncio.sleep(TICK)
            if BROKER in self.running():
                self._connect()
                self._work()
                self.queue.extend(next(jobs) for _ in range(self.behavior.jobs_per_tick))
                self.proxy.counts[Link(BROKER, CLIENTS)]["bytes_passed"] += 1
                self.activity.received(0, BROKER, Request("submit", None), ok())

    def _connect(self):
        for node in WORKERS:
            started = max(time for time, one in self.starts if one == node)
            if node not in self.connected and self.now() >= started + self.behavior.start * 1e9:
                self.connected.append(node)
                link = Link(BROKER, node) if self.behavior.is_called else Link(node, BROKER)
                self.proxy.counts[link]["dials"] += 1

    def _work(self):
        if not self.behavior.standby:
            self.connected.reverse()
        up = [node for node in self.connected if node in self.running()]
        able = [node for node in up if node not in self.hung]
        if self.now() < self.behavior.warm_up * 1e9:
            able = [node for node in able if node != WORKERS[-1]]
        if self.now() >= self.behavior.yields_at * 1e9:
            able = sorted(able)[-1:]
        restarted, _ = self.starts[-1]
        if restarted and self.now() < restarted + self.behavior.overlap * 1e9:
            able.sort(key=self.latest.get)
        for node in able if self.behavior.is_called else up:
            self.proxy.counts[Link(node, BROKER)]["bytes_passed"] += 1
        if self.behavior.relayed is not None:
            is_blocked = WORKERS[-1] not in able and self.now() / 5e8 % 1 < self.behavior.relayed
            able = [node for node in able if node != WORKERS[-1] and not is_blocked] * 2
        for node in able[:1] * 2 if self.behavior.standby else able:
            if self.queue:
                self.queue.popleft()
                self.finished[node] += 1
                self.latest[node] = self.now()

    async def backlog(self, call):
        by_node = dict(self.finished) if self.behavior.names_workers else {}
        backlog = Backlog(frozenset((*self.queue, *self.stranded)), self.finished.total(), by_node)
        return backlog if self.behavior.has_jobs else None

    def patient_client(self, _node, perform):
        return SimpleNamespace(
            perform=lambda one: perform(None, one), close=lambda: asyncio.sleep(0)
        )

    async def await_recovery(self, _within, _clock):
        is_unready = self.behavior.has_ready and self.behavior.admits_hang and self.hung
        return Unready("a worker is not ready") if is_unready else None


def run_queue(folder, behavior, *, faults=(), schedule="", gated=True):
    """Inject one round of *faults*, or else *schedule*, in virtual time."""

    async def main():
        system, target = ModelQueue(folder, behavior), Target()
        target.recovery_seconds, target.start_seconds = 9, behavior.start_seconds
        vars(target).update({"ready": None} if behavior.has_ready else {})
        kinds = kinds_named(faults, target)
        if schedule:
            names = Names(
                {node: role.name for node, role in system.roles.items()}, has_leader=False
            )
            (path := folder / "schedule.txt").write_text(schedule.replace("; ", "\n"))
            kinds = [Replay(read_schedule(str(path), names, target), names, target).kind]
        await system.restart(system.nodes)
        serving = asyncio.create_task(system.serve())
        await asyncio.sleep(1)
        background = Background(system, target, system)
        (folder / "faults.jsonl").unlink(missing_ok=True)
        with Journal(folder / "faults.jsonl") as journal:
            reliability = Reliability(system, target, journal)
            monitors = Monitors(system, system, system.activity, reliability, system, background)
            settings = Settings(target.recovery_seconds)
            health = TargetHealth(monitors, settings, lambda _: None, may_pause=True)
            nemesis = Nemesis(
                system,
                journal,
                kinds,
                policy=ReplayPolicy(system) if schedule else None,
                seed=1,
                time_limit=0.01,
                pace=Pace.lasting(3),
                activity=system.activity,
                expected=Expectations(health=health, workers=background) if gated else None,
            )
            try:
                await nemesis.run()
                problem = await nemesis.gate.at_end()
            except ClusterNotReady as error:
                problem = str(error)
        serving.cancel()
        seen = Observations(under_load=UnderLoad(hidden_work=background.record.hidden_work()))
        ending = RunEnd(seed=1, nodes=system.nodes, faults_seconds=0, faults_begin_ns=0)
        ending = with_recovery(ending, seen, settings)
        return SimpleNamespace(
            faults=journal.closed,
            problem=problem,
            stuck=await background.stuck_workers(()),
            gaps={(gap.code, gap.subject) for gap in ending.gaps},
            roles=system.roles,
            seconds=system.now() / 1e9,
        )

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(main())
