"""The target `maelstrom`, and the stages in which its run differs from that of other targets."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from contextlib import AbstractAsyncContextManager, ExitStack, closing
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any, Final

import msgspec

from jepsen_lite.checkers.availability import parse_availability
from jepsen_lite.checkers.registry import load_history
from jepsen_lite.checkers.transactions.levels import forbids_stale_reads
from jepsen_lite.nemeses import NemesisOutcome, kinds_named
from jepsen_lite.nemeses.catalogue import BRIDGE, HALVES, ISOLATE_IN_TURN, bridges
from jepsen_lite.nemeses.kinds import Stage, View
from jepsen_lite.nemeses.tracks import Track, spare
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import InvalidPlan, RunPlan
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.stages import unless_stopped
from jepsen_lite.run.target_run import NO_LEADER, TargetRun
from jepsen_lite.run_checks.record import HISTORY, TargetEnd
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.target import Node, Target
from jepsen_lite.targets.maelstrom.arrivals import RandomArrivals
from jepsen_lite.targets.maelstrom.client import Client
from jepsen_lite.targets.maelstrom.cluster import MaelstromCluster
from jepsen_lite.targets.maelstrom.figures import figures_of
from jepsen_lite.targets.maelstrom.mistakes import find_program
from jepsen_lite.targets.maelstrom.options import Options, Sizes
from jepsen_lite.targets.maelstrom.workloads import WORKLOADS, Broadcast, Echo, GSet, LinKv
from jepsen_lite.workload import RateLimit

_NO_PEER_TRAFFIC: Final = "no node sent a message to another node"
_LEADER_SPARED: Final = Gap(
    GapCode.NOT_SELECTED,
    "isolating the leader",
    "random partitions can miss the leader, and its stale reads then go unnoticed",
    "add isolate to the faults, which cuts off every node in turn",
)


class Maelstrom(Target):
    """Runs the program *bin* as every node. docs/jepsen-lite/maelstrom.md describes the options."""

    nodes = 5
    workload = "lin-kv"
    faults = ("none",)
    rate = 5.0
    rate_max = 10_000.0

    def __init__(
        self,
        bin: Path | None = None,  # noqa: A002  # this is the name of Maelstrom's option
        args: str = "",
        latency: float = 0.0,
        latency_dist: str = "constant",
        topology: str = "grid",
        concurrency: str | None = None,
        timeout: float | None = None,
        fault_seconds: float = 5.0,
        settle_seconds: float = 10.0,
        hang_seconds: float = 15.0,
        log_messages: bool = False,
        availability: str | None = None,
        key_count: int | None = None,
        max_txn_length: int | None = None,
        max_writes_per_key: int | None = None,
    ) -> None:
        if bin is None:
            raise InvalidPlan("the target maelstrom needs the node's program: --bin PATH")
        self._options = Options(
            program=find_program(Path(bin)),
            arguments=shlex.split(args),
            latency=latency,
            latency_dist=latency_dist,
            topology=topology,
            concurrency=None if concurrency is None else str(concurrency),
            timeout=timeout,
            fault_seconds=fault_seconds,
            settle_seconds=settle_seconds,
            hang_seconds=hang_seconds,
            log_messages=log_messages,
            availability=None if availability is None else parse_availability(availability),
            sizes=Sizes(key_count, max_txn_length, max_writes_per_key),
        )

    def extra_workloads(self) -> Mapping[str, type[Any]]:
        """Return Maelstrom's workloads. Its nodes cannot serve any others."""
        return WORKLOADS

    def own_run(self, plan: RunPlan) -> MaelstromRun:
        """Return the run for *plan*, or raise `InvalidPlan`."""
        if plan.workload not in WORKLOADS:
            raise InvalidPlan(
                f"the target maelstrom has no workload {plan.workload!a}; "
                f"choose from {', '.join(WORKLOADS)}"
            )
        if plan.network != self.network:
            raise InvalidPlan("the target maelstrom has its own network; leave out --network")
        return MaelstromRun(self._options, plan)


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
        self.failover = kind is LinKv
        self.start_seconds = self.recovery_seconds = max(30.0, 3 * options.hang_seconds)

    async def client(self, node: Node) -> Client:
        return self.cluster.client(node.name)


class _ClientsOfLeader(_Clients):
    """Defining `ready` lets the nodes other than a leader refuse all requests."""

    def ready(self, node: Node) -> bool:  # noqa: ARG002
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


class MaelstromRun(TargetRun):
    """A run whose nodes are connected by pipes. The first mistake of a node stops it."""

    first_node = 0

    def __init__(self, options: Options, plan: RunPlan) -> None:
        kind = WORKLOADS[plan.workload]
        self._options = options
        self._unused: list[Gap] = []
        self._clients = (_ClientsOfLeader if kind.may_have_leader else _Clients)(options, plan)
        sized = type(kind.__name__, (kind,), {"sizes": options.sizes})
        super().__init__(self._clients, plan, sized)
        if plan.consistency and not forbids_stale_reads(plan.consistency):
            self._clients.settle_seconds = options.settle_seconds  # Reads may lag at such a level.
        if "partition" in plan.faults:
            others = [name for name in plan.faults if name != "partition"]
            kept = kinds_named(others, self._clients)
            self.faults = (PARTITION, *(kind for kind in self.faults if kind in kept))

    async def perform(self, folder: Path, progress: Progress) -> None:
        """Execute the run. Raise `TargetError` as soon as a node makes a mistake."""
        cluster = self._clients.cluster = MaelstromCluster(
            self._options,
            self.plan.nodes,
            self.seed,
            folder,
            with_topology=issubclass(self.kind, Broadcast),
        )
        with closing(cluster):
            await unless_stopped(super().perform(folder, progress), cluster.mistakes.found)
        cluster.mistakes.raise_first(lambda node: cluster.nodes[node].last_lines())

    def start_cluster(self) -> AbstractAsyncContextManager[Any]:
        """Start the nodes, yield the cluster, and stop it on exit."""
        self._clients.cluster.clocks = self.clocks
        return self._clients.cluster.started(self.crash_model)

    def with_plan(self, plan: RunPlan) -> TargetRun:
        """Return a new run of the same program that follows *plan*."""
        return MaelstromRun(self._options, plan)

    def isolate(self, stack: ExitStack) -> None:
        """Do nothing, because the clients must share an event loop with the router."""

    def other_workloads(self) -> tuple[str, ...]:
        """Return none, because a program is written for one workload."""
        return ()

    def may_converge_late(self) -> bool:
        """Return False. As in Maelstrom, the nodes must converge within `settle_seconds`."""
        return False

    def rate_limit(self) -> RateLimit:
        """Return a schedule with random gaps."""
        return RandomArrivals(self.plan.rate, derive_rng(self.seed, "arrivals"))

    async def after_stop(self) -> None:
        """Compute the figures for the report."""
        operations = load_history(self.folder / HISTORY, self.kind.model).operations
        sent = self._clients.cluster.proxy.sent
        self.figures = figures_of(operations, sent, is_set=issubclass(self.kind, GSet))

    def availability(self) -> float | None:
        """Return the share of requests that must succeed. Only a node's fault excuses an echo."""
        is_echo = issubclass(self.kind, Echo)
        if self._options.availability is None and is_echo and self._spares_nodes():
            return 1.0
        return self._options.availability

    def _spares_nodes(self) -> bool:
        """Return whether no fault kills or pauses a node. Every timed series does."""
        return all(kind.track is Track.NETWORK and not kind.series for kind in self.faults)

    def note_outcome(self, outcome: NemesisOutcome) -> None:
        """Adapt the gaps to the workload, and leave those of an unused network to `ending`."""
        super().note_outcome(outcome)
        if not WORKLOADS[self.plan.workload].may_have_leader:
            self.gaps = [gap for gap in self.gaps if gap is not NO_LEADER]
        elif PARTITION in self.faults and ISOLATE_IN_TURN not in self.faults:
            self.gaps.append(_LEADER_SPARED)
        self._unused = [gap for gap in self.gaps if gap.code is GapCode.NO_PEER_TRAFFIC]
        self.gaps = [gap for gap in self.gaps if gap not in self._unused]

    def ending(self) -> TargetEnd:
        """Return the facts about the run. Nodes that never use the network can pass without it."""
        ending = msgspec.structs.replace(super().ending(), availability=self.availability())
        if self._clients.cluster.proxy.has_peer_traffic:
            return msgspec.structs.replace(ending, gaps=(*ending.gaps, *self._unused))
        others = [kind.name for kind in self.faults if kind.track is not Track.NETWORK]
        excused = (
            Gap(GapCode.NOT_APPLICABLE, gap.subject, _NO_PEER_TRAFFIC) for gap in self._unused
        )
        return msgspec.structs.replace(
            ending,
            immune=_NO_PEER_TRAFFIC if self._spares_nodes() else "",
            unbitten=tuple(name for name in ending.unbitten if name in others),
            gaps=(*ending.gaps, *excused),
        )
