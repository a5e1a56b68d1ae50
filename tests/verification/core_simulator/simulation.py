"""One simulation, from its seed to its verdict."""

from __future__ import annotations

from random import Random

from huffleraft.core import NodeId
from tests.verification.core_simulator.clients import Client, Clients
from tests.verification.core_simulator.cluster import SimulatedCluster, Told
from tests.verification.core_simulator.conditions import ELECTION_MAX, Conditions, draw
from tests.verification.core_simulator.faults import Administrator, DiskFaults, Faults
from tests.verification.core_simulator.healing import Healing
from tests.verification.core_simulator.judging import Judgement, judge
from tests.verification.core_simulator.operations import Operation
from tests.verification.core_simulator.requests import PendingRequests
from tests.verification.monitor.monitor import Monitor
from tests.verification.timeline import Timeline


class Simulation:
    """One simulation. The same *seed* always gives the same steps.

    With *check*, the invariants of every step are checked, and those of the whole cluster at
    intervals. With *monitor*, the run must also be a run of the proved protocol. The history is
    always recorded.
    """

    def __init__(
        self,
        seed: int,
        *,
        check: bool,
        monitor: bool = False,
        told: Told | None = None,
        conditions: Conditions | None = None,
    ) -> None:
        dice = Random(f"simulation {seed}")
        self.seed, self.check, self.monitor = seed, check, monitor
        self.timeline = Timeline()
        conditions = conditions or draw(dice)
        requests = PendingRequests(self.timeline, dice)
        self.cluster = SimulatedCluster(
            conditions, self.timeline, dice, check=check, answered=requests.answered, told=told
        )
        requests.cluster = self.cluster
        self.clients = Clients(conditions, self.timeline, dice, requests)
        self.clients.come(sorted(self.cluster.nodes))
        self.faults = Faults(self.cluster, self.timeline, dice)
        self.disk_faults = DiskFaults(self.cluster, self.timeline, Random(f"disks {seed}"))

    def run(self) -> None:
        """Inject faults for a while, heal in two stages, and read every key once more.

        Raises `InvariantViolation` if checks are on and a property is violated.
        """
        if self.check:
            self.cluster.attach_observer(monitor=self.monitor)
        elif self.monitor:
            self.cluster.observe(Monitor())
        administrator = Administrator(self.cluster, self.timeline, Random(f"requests {self.seed}"))
        self.timeline.run(self.cluster.conditions.lasts)
        administrator.at_work = False
        self.faults.at_work = self.disk_faults.at_work = self.clients.at_work = False
        healing = Healing(self.cluster, self.timeline, self.faults.dice)
        self._require_well(healing, healing.heal_a_quorum())
        leader = healing.heal_all()
        self._require_well(healing, leader)
        if leader is not None:
            self._read_all(leader)

    def _require_well(self, healing: Healing, leader: NodeId | None) -> None:
        if self.check:
            self.cluster.look()
            healing.require_progress(leader)

    def judge(self) -> Judgement:
        """Check the history of this simulation."""
        return judge(self.clients.events)

    def _read_all(self, leader: NodeId) -> None:
        for key in list(self.clients.keys):
            Client(self.clients, pinned=leader).want(Operation("read", key))
        self.timeline.run(ELECTION_MAX)
