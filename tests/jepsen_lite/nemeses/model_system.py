"""A model of a replicated system and its clients, which the real nemesis runs against."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from random import Random
from types import SimpleNamespace

from jepsen_lite.history import EventType
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.faults import links_between
from jepsen_lite.nemeses.journal import Journal, read_faults
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.nemeses.schedules.playing import ReplayPolicy
from jepsen_lite.target import Target
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.clients.request import Outcome, Request
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.support.virtual_time import InstantLoop

TICK = 0.1
WRITE = Request("write", "key", "value")


@dataclass
class Behavior:
    failover: float = 1.0
    """How long an election takes."""
    first: str = "n1"
    """The first leader."""
    notices_isolation: bool = True
    isolated_leader_writes: bool = False
    redirects: bool = False
    """Whether a client is redirected to the leader, even if its own node is down or cut off."""
    names_leader: bool = True
    stale_leader_hook: bool = False
    """Whether `leader()` keeps naming an isolated leader that has been replaced."""
    invents_leader: bool = False
    """Whether `leader()` names the first node that runs, whether or not it leads."""
    out_of_reach: str | None = None
    """A node whose server gets no signals."""
    start: float = 0.0
    """How long a node takes to start."""
    catch_up: float = 0.0
    """After any restart, a leader that fails within this time is not replaced."""
    read_only_after: int = 10**9
    """The number of starts after which the system refuses all writes."""
    elections: int = 10**9
    """How often the leader can be replaced."""
    shards: bool = False
    """Whether each node has a share of the keys, which no other node takes over."""
    leaderless: bool = False
    """Whether each node accepts writes by itself."""
    followers_refuse: bool = False
    patient_clients: bool = False
    """Whether a write waits until it succeeds, instead of timing out."""
    errors: float = 0.0
    """The share of the writes that fail for no reason."""


class ModelSystem(FakeCluster):
    def __init__(self, names, folder, behavior):
        network = FakeNetwork(links=links_between((*names, CLIENTS)))
        super().__init__(names, folder, network, names_leader=behavior.names_leader)
        self.behavior, self.actual, self.named = behavior, behavior.first, behavior.first
        self.activity = Activity(self.now, lambda _, outcome: outcome.type is EventType.OK)
        self.elections, self._dice = 0, Random(0)
        self.acknowledged, self.only_reads = [], []
        self._leaderless, self.restart_seconds = 0.0, behavior.start

    def leader(self):
        if self.behavior.invents_leader:
            return next(iter(self.running()), None)
        return self.named if self.names_leader and self.named in self.running() else None

    def _is_up(self, node):
        started = max(time for time, one in self.starts if one == node)
        is_up = node in self.running() and (
            not started or self.now() >= started + self.behavior.start * 1e9
        )
        return is_up or node == self.behavior.out_of_reach

    def _reaches(self, one, other):
        links = (Link(one, other), Link(other, one))
        return (
            self._is_up(one)
            and self._is_up(other)
            and not any((link, "bytes_held") in self.proxy.faulty for link in links)
        )

    def _has_quorum(self, node):
        return 2 * sum(self._reaches(node, other) for other in self.nodes) > len(self.nodes)

    def _elect(self):
        unnoticed = self._is_up(self.actual) and not self.behavior.notices_isolation
        self._leaderless = (
            0 if self._has_quorum(self.actual) or unnoticed else self._leaderless + TICK
        )
        restarted = max(time for time, _ in self.starts) / 1e9
        since = self.now() / 1e9 - self._leaderless - restarted
        is_behind = restarted and 0 <= since < self.behavior.catch_up
        may_elect = not is_behind and self.elections < self.behavior.elections
        if self._leaderless >= self.behavior.failover and may_elect:
            old, self.actual = self.actual, next(filter(self._has_quorum, self.nodes), self.actual)
            self.elections += old != self.actual
        is_stale = self.behavior.stale_leader_hook and not self._has_quorum(self.named)
        if not (is_stale and self._is_up(self.named)):
            self.named = self.actual

    def _accepts(self, node):
        behavior, leader = self.behavior, self.actual
        commits = self._has_quorum(leader) or (
            behavior.isolated_leader_writes and self._is_up(leader)
        )
        is_writable = len(self.starts) - len(self.nodes) < behavior.read_only_after
        return is_writable and commits and (behavior.redirects or self._reaches(node, leader))

    def _server(self, node):
        """Return the node that acknowledges the next write of a client of *node*, or None."""
        behavior = self.behavior
        if behavior.shards:
            owner = self._dice.choice(list(self.nodes))
            is_found = behavior.redirects or owner == node
            works = self._has_quorum(owner) or behavior.isolated_leader_writes
            return owner if is_found and works and self._is_up(owner) else None
        if behavior.leaderless:
            return node if self._is_up(node) else None
        if not self._accepts(node) or (behavior.followers_refuse and node != self.actual):
            return None
        return self.actual if behavior.redirects else node

    async def serve(self):
        waiting = set()
        for _ in count():
            for process, node in enumerate(self.nodes):
                if node not in waiting:
                    self.activity.sent(process, node)
            await asyncio.sleep(TICK)
            self._elect()
            self.only_reads += [self.now()] * (not self.activity.wants_writes)
            for process, node in enumerate(self.nodes):
                server = self._server(node)
                is_held = (Link(server, CLIENTS), "bytes_held") in self.proxy.faulty
                is_lost = is_held or self._dice.random() < self.behavior.errors
                kind = EventType.OK if server and not is_lost else EventType.INFO
                waiting.discard(node)
                if kind is EventType.INFO and self.behavior.patient_clients:
                    waiting.add(node)
                    continue
                if kind is EventType.OK:
                    self.acknowledged.append(self.now())
                    self.proxy.counts[Link(server, CLIENTS)]["bytes_passed"] += 1
                self.activity.received(process, node, WRITE, Outcome(type=kind, error="timeout"))


def run_model(
    folder,
    faults,
    behavior,
    *,
    size=3,
    seed=1,
    expected=None,
    roles=(),
    replay=None,
    time_limit=0.01,
    warm_up=1,
    **options,
):
    """Run at least one round of *faults* in virtual time, and return what happened."""

    async def main():
        names = tuple(f"n{number + 1}" for number in range(size))
        system = ModelSystem(names, folder, behavior)
        system.roles = dict(zip(names, roles, strict=False))
        await system.restart(names)
        target = Target()
        vars(target).update({"leader": None} if behavior.names_leader else {})
        serving = asyncio.create_task(system.serve())
        await asyncio.sleep(warm_up)
        path, stuck = folder / "faults.jsonl", ""
        path.unlink(missing_ok=True)
        with Journal(path) as journal:
            nemesis = Nemesis(
                system,
                journal,
                [replay.kind] if replay else kinds_named(faults, target),
                policy=replay and ReplayPolicy(system),
                seed=seed,
                time_limit=time_limit,
                pace=Pace.lasting(3),
                activity=system.activity,
                expected=expected or Expectations(),
                **options,
            )
            estimate, _ = nemesis.expected_seconds(replay and replay.seconds)
            try:
                await asyncio.wait_for(nemesis.run(), 3600)
            except ClusterNotReady as error:
                stuck = str(error)
        serving.cancel()
        with suppress(asyncio.CancelledError):
            await serving
        assert (system.running(), system.proxy.faulty) == (names, set())
        return SimpleNamespace(
            faults=read_faults(path),
            unbitten=nemesis.outcome().unbitten,
            steps=nemesis.outcome().steps,
            stuck=stuck,
            expected_seconds=warm_up + estimate,
            seconds=system.now() / 1e9,
            acknowledged=system.acknowledged,
            only_reads=system.only_reads,
            leader=system.actual,
            elections=system.elections,
            gaps={gap.subject: gap.code for gap in nemesis.outcome().gaps},
        )

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(main())
