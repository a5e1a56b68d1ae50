"""The components in which a Maelstrom run differs from that of other targets."""

from __future__ import annotations

from contextlib import AbstractAsyncContextManager, closing, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from random import Random
from typing import Any, Final

import msgspec

from jepsen_lite.checkers.registry import load_history
from jepsen_lite.checkers.transactions.levels import forbids_stale_reads
from jepsen_lite.nemeses.catalogue import BRIDGE, HALVES, ISOLATE_IN_TURN, bridges, kinds_named
from jepsen_lite.nemeses.kinds import Kind, Stage, View
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.tracks import Track, spare
from jepsen_lite.outcome.gaps import LONG_CUTS, Gap, GapCode
from jepsen_lite.plan import RunPlan
from jepsen_lite.run.components import Live, Perform
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stop import Stop, unless_stopped
from jepsen_lite.run.target_faults import NO_LEADER, TargetFaults
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_run import with_features
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.run_checks.record import HISTORY, RunEnd
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.target import Node, Target
from jepsen_lite.targets.maelstrom.arrivals import RandomArrivals
from jepsen_lite.targets.maelstrom.client import Client
from jepsen_lite.targets.maelstrom.cluster import MaelstromCluster
from jepsen_lite.targets.maelstrom.figures import figures_of
from jepsen_lite.targets.maelstrom.options import Options
from jepsen_lite.targets.maelstrom.workloads import WORKLOADS, Broadcast, Echo, GSet, LinKv
from jepsen_lite.workload.processes import RateLimit

_NO_PEER_TRAFFIC: Final = "no node sent a message to another node"
_LEADER_SPARED: Final = Gap(
    GapCode.NOT_SELECTED,
    "isolating the leader",
    "random partitions can miss the leader, and its stale reads then go unnoticed",
    "add isolate to the faults, which cuts off every node in turn",
)


def maelstrom_run(options: Options, plan: RunPlan) -> PlannedRun:
    """Return the run of a program with *options*, or raise `InvalidPlan`."""
    system = MaelstromSystem(options, plan)
    load = MaelstromLoad(system)
    faults = MaelstromFaults(system, load)
    if plan.consistency and not forbids_stale_reads(plan.consistency):
        system.target.settle_seconds = options.settle_seconds  # Reads may lag at such a level.
    return with_features(system, load, faults, partial(maelstrom_run, options))


class _Clients(Target):
    """The clients and the timeouts of one run."""

    cluster: MaelstromCluster

    def __init__(self, options: Options, plan: RunPlan) -> None:
        kind = WORKLOADS[plan.workload]
        usual_timeout = max(1.0, 10 * options.latency / 1000) if kind is LinKv else 5.0
        self.operation_seconds = options.timeout or usual_timeout
        self.clients_per_node = options.clients_per_node(plan.nodes) or (2 if kind is LinKv else 1)
        self.settle_seconds = options.settle_seconds if kind.converges else 0.0
        self.fault_seconds = options.fault_seconds
        self.failover = kind is LinKv and plan.nodes > 2  # It needs a majority.
        self.start_seconds = self.recovery_seconds = max(30.0, 3 * options.hang_seconds)

    async def client(self, node: Node) -> Client:
        return self.cluster.client(node.name)


class _ClientsOfLeader(_Clients):
    """Defining `ready` lets the nodes other than a leader refuse all requests."""

    def ready(self, node: Node) -> bool:
        return True


def _any_partition(view: View, rng: Random) -> list[Stage]:
    assert ISOLATE_IN_TURN.stages is not None, "it has a stage for each node"
    kinds = (HALVES, BRIDGE) if spare(len(view.nodes)) else (HALVES,)
    isolations = ISOLATE_IN_TURN.stages(view, rng)
    stages = [Stage(kind.name, kind.aim) for kind in kinds]
    chosen = rng.choice(stages + rng.sample(isolations, min(1, len(isolations))))
    return bridges(view, rng) if chosen.name == BRIDGE.name else [chosen]


PARTITION: Final = replace(HALVES, name="partition", stages=_any_partition)
"""One random symmetric partition, as in Maelstrom. A round of every kind would take minutes."""


class MaelstromSystem(TargetSystem):
    """Nodes that are connected by pipes."""

    first_node = 0
    target: _Clients

    def __init__(self, options: Options, plan: RunPlan) -> None:
        clients = _ClientsOfLeader if WORKLOADS[plan.workload].may_have_leader else _Clients
        super().__init__(clients(options, plan), plan)
        self.options = options

    async def around_run(self, folder: Path, progress: Progress, proceed: Perform) -> None:
        """Raise `TargetError` as soon as a node makes a mistake."""
        plan, is_broadcast = self.plan, issubclass(WORKLOADS[self.plan.workload], Broadcast)
        cluster = self.target.cluster = MaelstromCluster(
            self.options, plan.nodes, plan.seed, folder, with_topology=is_broadcast
        )
        with closing(cluster):
            await unless_stopped(proceed(), cluster.mistakes.found)
        cluster.mistakes.raise_first(lambda node: cluster.nodes[node].last_lines())

    def loop_for_hooks(self) -> nullcontext[None]:
        """Keep the event loop, which the clients must share with the router."""
        return nullcontext()

    def start_cluster(self, folder: Path) -> AbstractAsyncContextManager[Any]:
        """Start the nodes, yield the cluster, and stop it on exit."""
        self.target.cluster.clocks = self.clocks
        return self.target.cluster.started(self.crash_model)


class MaelstromLoad(TargetLoad):
    """One of Maelstrom's workloads, with its figures."""

    _system: MaelstromSystem

    def __init__(self, system: MaelstromSystem) -> None:
        kind = WORKLOADS[system.plan.workload]
        super().__init__(system, type(kind.__name__, (kind,), {"sizes": system.options.sizes}))
        self._figures: dict[str, float] = {}

    def other_workloads(self) -> tuple[str, ...]:
        """Return none, because a program is written for one workload."""
        return ()

    def may_converge_late(self) -> bool:
        """Return False. As in Maelstrom, the nodes must converge within `settle_seconds`."""
        return False

    def rate_limit(self) -> RateLimit:
        """Return a schedule with random gaps."""
        plan = self._system.plan
        return RandomArrivals(plan.rate, derive_rng(plan.seed, "arrivals"))

    async def after_stop(self, live: Live) -> None:
        """Compute the figures for the report."""
        operations = load_history(live.cluster.run_folder / HISTORY, self.kind.model).operations
        sent = self._system.target.cluster.proxy.sent
        self._figures = figures_of(operations, sent, is_set=issubclass(self.kind, GSet))

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the figures."""
        return super().report(ending).adding(figures=self._figures)


class MaelstromFaults(TargetFaults):
    """The faults of any target, with Maelstrom's `partition`."""

    system: MaelstromSystem

    def choose(self) -> tuple[tuple[Kind, ...], tuple[Gap, ...]]:
        """Replace the group `partition` by `PARTITION`."""
        kinds, gaps = super().choose()
        if "partition" in self.plan.faults:
            others = [name for name in self.plan.faults if name != "partition"]
            kept = kinds_named(others, self._target)
            kinds = (PARTITION, *(kind for kind in kinds if kind in kept))
        return kinds, gaps

    def why_no_long_cuts(self) -> Gap | None:
        """Leave them out if the nodes get only a fixed time to catch up."""
        reason = "the nodes get only settle-seconds to catch up"
        gap = Gap(GapCode.METHOD_LIMIT, LONG_CUTS, reason, "raise fault-seconds and settle-seconds")
        return gap if self._target.settle_seconds else None

    async def after_faults(self, live: Live, nemesis: Nemesis, stop: Stop | None) -> None:
        """Mention the leader only if the workload may have one."""
        await super().after_faults(live, nemesis, stop)
        if not WORKLOADS[self.plan.workload].may_have_leader:
            self.gaps = [gap for gap in self.gaps if gap is not NO_LEADER]
        elif PARTITION in self.kinds and ISOLATE_IN_TURN not in self.kinds:
            self.gaps.append(_LEADER_SPARED)

    def report(self, ending: RunEnd) -> RunEnd:
        """Let nodes that never use the network pass without its faults."""
        ending = super().report(ending).adding(availability=self.availability())
        if self.system.target.cluster.proxy.has_peer_traffic:
            return ending
        others = [kind.name for kind in self.kinds if kind.track is not Track.NETWORK]
        return msgspec.structs.replace(
            ending,
            immune=_NO_PEER_TRAFFIC if self._spares_nodes() else "",
            unbitten=tuple(name for name in ending.unbitten if name in others),
            gaps=tuple(
                Gap(GapCode.NOT_APPLICABLE, gap.subject, _NO_PEER_TRAFFIC)
                if gap.code is GapCode.NO_PEER_TRAFFIC
                else gap
                for gap in ending.gaps
            ),
        )

    def availability(self) -> float | None:
        """Return the share of requests that must succeed. Only a node's fault excuses an echo."""
        share, is_echo = self.system.options.availability, issubclass(self._load.kind, Echo)
        return 1.0 if share is None and is_echo and self._spares_nodes() else share

    def _spares_nodes(self) -> bool:
        """Return whether no fault kills or pauses a node. Every timed series does."""
        return all(kind.track is Track.NETWORK and not kind.series for kind in self.kinds)
