"""Leave out the faults that force elections, if a target with roles holds none."""

from __future__ import annotations

from jepsen_lite.nemeses.elections import election_gaps, may_elect
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.table import ALL
from jepsen_lite.run.components import Component, Inject, Live
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem


class Elections(Component):
    """Decides by the traffic of *system* under *load*."""

    def __init__(self, system: TargetSystem, load: TargetLoad) -> None:
        self._system, self._load = system, load

    async def around_faults(self, live: Live, nemesis: Nemesis, proceed: Inject) -> NemesisOutcome:
        """Decide before the first fault."""
        names = self._system.plan.faults
        if live.cluster.roles and ALL in names:
            await nemesis.gate.before_fault()  # The traffic of slow starters counts too.
            if not await may_elect(live.cluster, len(self._load.activity.writers_since(0))):
                nemesis.skip_elections(election_gaps(names, self._system.target))
        return await proceed()
