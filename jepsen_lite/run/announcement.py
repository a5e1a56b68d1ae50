"""The lines that tell the user how long a run will take."""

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
        return _rounded(seconds(cluster.now()) + with_ending(faults))

    least, most = map(whole, nemesis.expected_seconds(replay.seconds if replay else None))
    text = "this run should take " + (
        f"about {most} s" if least == most else f"{least} to {most} s"
    )
    if not replay and least > 1.2 * whole(nemesis.time_limit):
        text += ", because its faults do not all fit into the time limit"
    return text


def revision(left: float) -> str:
    """Return the line that corrects the announcement, given the seconds that are *left*."""
    return f"new estimate: about {_rounded(left)} s more"


def with_ending(faults: float) -> float:
    """Return how long faults of that duration take, with the rest of the run after them."""
    return faults * (1 + ENDING_SHARE) + ENDING_SECONDS


def _rounded(duration: float) -> int:
    return 5 * ceil(duration / 5)
