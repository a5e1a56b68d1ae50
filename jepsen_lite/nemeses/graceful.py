"""The fault `graceful-restart`, which does to the nodes what a deployment does."""

from __future__ import annotations

from typing import Final

from jepsen_lite.nemeses.faults import Terminate
from jepsen_lite.nemeses.kinds import Kind, at_one
from jepsen_lite.nemeses.series import Series
from jepsen_lite.nemeses.tracks import Track


async def rolling_restart(series: Series) -> None:
    """Stop and start each node in turn. This finds shutdown code that drops work in progress."""
    for node in series.rng.sample(series.nodes, len(series.nodes)):
        await series.hold(1 / 6)
        await series.acknowledgement()
        async with series.fault(series.kind, Terminate((node,))):
            pass
        await series.recovery()


GRACEFUL_RESTART: Final = Kind(
    "graceful-restart",
    Track.PROCESSES,
    at_one(lambda node, _view: Terminate((node,))),
    takes=lambda size: size,
    series=rolling_restart,
    alone=True,
)
