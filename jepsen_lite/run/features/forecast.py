"""Revise the announced duration of a run whose system takes longer than was assumed."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import fmean
from typing import Final

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.outage import OUTAGE
from jepsen_lite.nemeses.schedules.playing import Replay
from jepsen_lite.run.announcement import with_ending
from jepsen_lite.run.components import Component, Inject, Live
from jepsen_lite.support.clock import seconds

POLL_SECONDS: Final = 5.0

USUAL_CYCLE: Final = 2
"""The estimate assumes that a fault and its gap take at most this many times `fault_seconds`."""

ERROR_SHARE: Final = 1 / 3
ERROR_SECONDS: Final = 20.0
"""An estimate is revised once it is wrong by both of these."""

OVERDUE_FACTOR: Final = 1.5
"""Faults that have outlasted their estimate are expected to last this many times as long."""


@dataclass(frozen=True)
class Forecast(Component):
    """Follows faults of about *fault_seconds*, or those of *replay*."""

    fault_seconds: float
    replay: Replay | None

    async def around_faults(self, live: Live, nemesis: Nemesis, proceed: Inject) -> NemesisOutcome:
        """Revise the estimate while the faults last."""
        revising = asyncio.create_task(self._revise(live, nemesis))
        try:
            return await proceed()
        finally:
            revising.cancel()

    async def _revise(self, live: Live, nemesis: Nemesis) -> None:
        begin_ns, schedule = live.cluster.now(), self.replay.seconds if self.replay else None
        announced = nemesis.expected_seconds(schedule)[1]
        while True:
            await asyncio.sleep(POLL_SECONDS)
            spent = seconds(live.cluster.now() - begin_ns)
            expected = nemesis.expected_seconds(schedule, self._delay(live.journal.closed))[1]
            if expected < spent:
                is_wrong = spent > announced + ERROR_SECONDS
                expected = OVERDUE_FACTOR * spent
            else:
                is_wrong = abs(expected - announced) > max(ERROR_SECONDS, ERROR_SHARE * announced)
            if is_wrong:
                announced = expected
                live.progress.revise(with_ending(expected) - spent)

    def _delay(self, faults: Sequence[FaultRecord]) -> float:
        """Return how much longer than usual it takes from one of *faults* to the next.

        The longest delay is left out, because one slow recovery says little about the others.
        """
        in_order = sorted(faults, key=lambda fault: fault.begin_ns)
        cycles = [
            seconds(later.begin_ns - one.begin_ns)
            for one, later in pairwise(in_order)
            if one.name != OUTAGE.name  # It is long by design.
        ]
        delays = [max(0, cycle - USUAL_CYCLE * self.fault_seconds) for cycle in sorted(cycles)[:-1]]
        return fmean(delays or [0])
