"""`Policy`: how hard the nemesis presses a system, and what it knows about that system."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses.inject import Witness
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.kinds import Kind, View
from jepsen_lite.nemeses.rounds import PlannedFault
from jepsen_lite.nemeses.tracks import spare

ATTEMPTS: Final = 3
"""How often a kind of fault is tried, even after the time limit, until it has had an effect."""

# ruff: noqa: ARG002  # a subclass uses the arguments


class Policy:
    """The cautious policy, which suits any *cluster*.

    An unfamiliar system may need a long time to recover, and a run is useless if the system serves
    no requests. Faults therefore overlap only if they leave a majority of the nodes connected, and
    the system must accept writes again before the next one starts.
    """

    rests_for_load = True
    """Whether a run that lacks load goes on without further faults."""

    def __init__(self, cluster: BaseCluster) -> None:
        self.cluster = cluster
        self.size = len(cluster.nodes)
        self.may_elect = self.size > 1
        """Whether the system may replace a leader that has failed."""

    def view(self) -> View:
        """Return the state of the cluster, from which a fault's targets are chosen."""
        cluster = self.cluster
        return View(nodes=cluster.targets(), running=cluster.running(), leader=cluster.leader())

    def opening(self, kinds: Sequence[Kind]) -> list[Kind]:
        """Return the turns that come before the first round of *kinds*, one after the other.

        One that is itself among *kinds* counts as the first turn of that kind.
        """
        return []

    def rank(self, kind: Kind) -> int | None:
        """Return the place of *kind* in the first round, or None if the tracks are independent."""
        return None

    def adapted(self, planned: PlannedFault, *, is_first: bool) -> PlannedFault:
        """Return what to inject for *planned*. *is_first* means that its kind has had no turn."""
        return planned

    def witness(self, kind: Kind) -> Witness | None:
        """Return the system's own evidence about the faults of *kind*, if it has any."""
        return None

    def may_begin(self, kind: Kind, active: Collection[Kind]) -> bool:
        """Return whether *kind* may take its turn while the other tracks have *active* kinds."""
        taken = sum(one.takes(self.size) for one in (kind, *active))
        return not active or taken <= min(spare(self.size), 1 if self.cluster.roles else self.size)

    def expects_health(self, kind: Kind) -> bool:
        """Return whether the system must serve requests before and after a fault of *kind*."""
        return True

    async def prepare(self, kind: Kind) -> bool:
        """Get the cluster ready for a turn of *kind*. Return False to postpone the turn."""
        return True

    def is_satisfied(self, kind: Kind, records: Sequence[FaultRecord]) -> bool:
        """Return whether a turn of *kind* that had an effect has also done all that it should."""
        return True

    async def rest(self, planned: PlannedFault) -> None:
        """Wait after a turn. Meanwhile, the other tracks may start any fault."""
        await asyncio.sleep(
            0
        )  # The gap was part of the turn, so only let a waiting track go first.

    def is_spent(self, kind: Kind) -> bool:
        """Return whether *kind*, which has had its effect, must get no further turn."""
        return False

    def is_owed(self, kind: Kind, *, had_effect: bool, attempts: int, is_overdue: bool) -> bool:
        """Return whether *kind* must be injected although the time limit has passed.

        *is_overdue* means that the run has even reached its longest regular duration.
        """
        return not had_effect and attempts < ATTEMPTS
