"""Record what this machine hides of a target's nodes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import msgspec

from jepsen_lite.machine.networks import NodeNetwork
from jepsen_lite.machine.probe import blame_machine, blind_spots
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.run.components import Component, Live
from jepsen_lite.run.target_faults import TargetFaults
from jepsen_lite.run_checks.record import RunEnd


class BlindSpots(Component):
    """Looks at the running nodes before and after *faults*."""

    def __init__(self, faults: TargetFaults) -> None:
        self._faults = faults
        self._gaps: list[Gap] = []

    async def before_faults(self, live: Live) -> None:
        """Look for the first time."""
        self._look(live)

    @asynccontextmanager
    async def while_up(self, live: Live) -> AsyncIterator[None]:
        """Look again before the nodes stop."""
        yield
        self._look(live)

    def report(self, ending: RunEnd) -> RunEnd:
        """Add the gaps, and withdraw those that rely on having seen no traffic."""
        gaps = blame_machine([*ending.gaps, *self._gaps])
        return msgspec.structs.replace(ending, gaps=tuple(gaps))

    def _look(self, live: Live) -> None:
        cluster = live.cluster
        uses_links = (
            self._faults.sweeps
            or any(kind.track is Track.NETWORK for kind in self._faults.kinds)
            or any(fault.links for fault in live.journal.closed)
        )
        has_proxied_peers = type(cluster.proxy) is NodeNetwork and len(cluster.nodes) > 1
        self._gaps += blind_spots(cluster, identifies_callers=has_proxied_peers and uses_links)
