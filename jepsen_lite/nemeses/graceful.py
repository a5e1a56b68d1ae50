"""The fault `graceful-restart`, which does to the nodes what a deployment does."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from jepsen_lite.machine.cluster.process_events import SIGKILL
from jepsen_lite.nemeses.faults import Terminate
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.outcome.gaps import Gap, GapCode

if TYPE_CHECKING:
    from jepsen_lite.nemeses.journal import FaultRecord
    from jepsen_lite.nemeses.series import Series


async def rolling_restart(series: Series) -> None:
    """Stop and start each node in turn. This finds shutdown code that drops work in progress."""
    for node in series.rng.sample(series.nodes, len(series.nodes)):
        await series.hold(1 / 6)
        await series.acknowledgement()
        async with series.fault(series.kind, Terminate((node,))):
            pass
        await series.recovery()


def forced_exits(faults: Iterable[FaultRecord]) -> Iterator[Gap]:
    """Yield a gap for each node that had to be killed, and so may hang when it shuts down."""
    graces = {
        node: one.fault.grace
        for one in faults
        if isinstance(one.fault, Terminate) and one.did_bite
        for node, code in (one.bit.gone or {}).items()
        if code == -SIGKILL
    }
    for node, grace in graces.items():
        reason = f"it was killed, because it had not exited {grace:g} s after SIGTERM"
        remedy = "read its log, because it may hang, or set a longer grace in a schedule"
        yield Gap(GapCode.OUT_OF_REACH, f"the shutdown of {node}", reason, remedy)


GRACEFUL_RESTART: Final = series_kind("graceful-restart", rolling_restart)
