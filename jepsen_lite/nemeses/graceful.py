"""The fault `graceful-restart`, which does to the nodes what a deployment does."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final, Self

from jepsen_lite.machine.cluster.process_events import SIGKILL, exit_code
from jepsen_lite.machine.proxy.network import BreakableNetwork
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.outcome.gaps import Gap, GapCode

if TYPE_CHECKING:
    from jepsen_lite.nemeses.journal import FaultRecord
    from jepsen_lite.nemeses.series import Series

# ruff: noqa: D102  # `Action` documents the methods and their arguments

GRACE_SECONDS: Final = 10.0
"""How long a node may take to exit in a graceful restart. Docker and supervisord allow as much."""


class Terminate(Kill, frozen=True):
    """Send SIGTERM to *nodes*, and kill those that have not exited after *grace* seconds.

    Halfway, their callers are disconnected. Some servers, such as PostgreSQL, wait for that.
    """

    grace: float = GRACE_SECONDS

    verbs = ("graceful-restart",)
    options = ("grace", "keep")

    async def apply(self, injection: Injection) -> None:
        disconnecting = asyncio.create_task(self._disconnect_callers(injection))
        try:
            injection.gone = await injection.cluster.terminate(self.nodes, self.grace)
        finally:
            disconnecting.cancel()
            await asyncio.gather(disconnecting, return_exceptions=True)

    async def _disconnect_callers(self, injection: Injection) -> None:
        await asyncio.sleep(self.grace / 2)
        network = injection.cluster.proxy
        for node in self.nodes:
            if isinstance(network, BreakableNetwork) and await network.disconnect(node):
                injection.note(description=f"callers were disconnected after {self.grace / 2:g} s")

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(self.nodes) and set(effect.gone or ()) == set(self.nodes)

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.nodes(), line.positive("grace", GRACE_SECONDS))

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"{super().format(names, target)} grace={self.grace:g}"

    def describe_exit(self, status: int) -> str:
        if status == -SIGKILL:
            return f"was killed, because it had not exited after {self.grace:g} s"
        return f"exited with {exit_code(status)}"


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
