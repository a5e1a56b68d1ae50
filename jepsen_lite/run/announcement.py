"""The line that tells the user how long a run will take."""

from __future__ import annotations

from math import ceil
from typing import Final

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.schedules.playing import Replay
from jepsen_lite.support.clock import seconds

ENDING_SECONDS: Final = 5.0
ENDING_SHARE: Final = 0.1
"""Loading, final reads and checks take `ENDING_SECONDS`, and this share of the time under load."""


def announcement(nemesis: Nemesis, cluster: BaseCluster, replay: Replay | None) -> str:
    """Return the expected duration of the whole run, whose *nemesis* is about to start."""

    def whole(faults: float) -> int:
        total = seconds(cluster.now()) + faults * (1 + ENDING_SHARE) + ENDING_SECONDS
        return 5 * ceil(total / 5)

    least, most = map(whole, nemesis.expected_seconds(replay.seconds if replay else None))
    text = "this run should take " + (
        f"about {most} s" if least == most else f"{least} to {most} s"
    )
    if not replay and least > 1.2 * whole(nemesis.time_limit):
        text += ", because its faults do not all fit into the time limit"
    return text
