"""The objects that watch a cluster from the start of its load to its final reads."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Protocol, Self

from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.cluster.open_ports import open_ports
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.run.components import Live
from jepsen_lite.run.recovery.waits.readiness import Readiness
from jepsen_lite.run.recovery.waits.ready_wait import ReadyWait
from jepsen_lite.run.recovery.waits.reliability import Reliability
from jepsen_lite.run.recovery.workers.background import Background
from jepsen_lite.target import Target
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.catalogue import Workload
from jepsen_lite.workload.on_target import TargetWorkload
from jepsen_lite.workload.stepping import Stepper


@dataclass(frozen=True, slots=True)
class Monitors:
    """Each monitor remembers how the system has worked so far, and changes only its own state."""

    cluster: CommandCluster
    workload: TargetWorkload
    activity: Activity
    reliability: Reliability
    readiness: Readiness
    background: Background
    writers: int = 0
    """How many nodes accepted writes before the faults."""

    @classmethod
    def start(
        cls,
        target: Target,
        cluster: CommandCluster,
        workload: TargetWorkload,
        activity: Activity,
        journal: Journal,
    ) -> Self:
        """Begin to watch the *activity* of the clients."""
        reliability = Reliability(cluster, target, journal)
        activity.subscribe(reliability.note)
        readiness = Readiness(cluster, workload, ReadyWait(cluster, target.recovery_seconds))
        background = Background(cluster, target, workload)
        return cls(cluster, workload, activity, reliability, readiness, background)

    def after_warm_up(
        self, live: Live, writers: int, seconds: float, clients: Callable[[], Stepper | None]
    ) -> Self:
        """Return monitors that expect *writers* nodes to write, and the open ports to reopen.

        *seconds* is `recovery_seconds`. *clients* returns the clients, if they may be paused.
        """

        def writers_since_fault() -> set[str]:
            healed_ns = max((fault.end_ns or 0 for fault in live.journal.closed), default=0)
            return self.activity.writers_since(healed_ns)

        ready = ReadyWait(self.cluster, seconds, clients, live.progress.tell)
        ports = open_ports(self.cluster.members.values())
        readiness = Readiness(self.cluster, self.workload, ready, writers_since_fault, ports)
        return replace(self, readiness=readiness, writers=writers)


class MonitoredLoad(Protocol):
    """The load of a target. It has `monitors` from the moment when its cluster is up."""

    monitors: Monitors
    kind: type[Workload]
    model_options: dict[str, object]

    def may_converge_late(self) -> bool:
        """Return whether the workload's model allows the replicas to differ for a while."""
