"""The actions that kill, terminate or pause processes."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import ClassVar, Final, Self

from jepsen_lite.machine.cluster.process_events import SIGKILL, exit_code
from jepsen_lite.machine.proxy.network import BreakableNetwork
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line
from jepsen_lite.nemeses.names import Names

GRACE_SECONDS: Final = 10.0
"""How long a node may take to exit in a graceful restart. Docker and supervisord allow as much."""


class Kill(Action, frozen=True):
    """Send SIGKILL to all *nodes* at once. They are restarted when the fault ends."""

    nodes: tuple[str, ...]

    verbs = ("kill",)
    similar_kinds: ClassVar[Mapping[str, str]] = {"kill": "kill-one"}
    options: ClassVar[tuple[str, ...]] = ("keep",)
    needs_length = False

    @property
    def stopped_nodes(self) -> tuple[str, ...]:
        return self.nodes

    async def apply(self, injection: Injection) -> None:
        cluster, earlier = injection.cluster, injection.still_down
        injection.gone = await cluster.kill(self.nodes)
        injection.gone |= cluster.exit_codes(node for node in self.nodes if node in earlier)

    async def undo(self, injection: Injection) -> None:
        await injection.restart(self.nodes)
        injection.note(gone=injection.gone)

    def describe_undo(self) -> str:
        return f"restart {', '.join(self.nodes)}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(self.nodes) and effect.gone == dict.fromkeys(self.nodes, -SIGKILL)

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.nodes())

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"{self.verbs[0]} {names.of_nodes(self.nodes)}"

    def in_simulation(self) -> Action | None:
        return Kill(self.nodes)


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


class Pause(Action, frozen=True):
    """Freeze *nodes* with SIGSTOP. They are resumed when the fault ends."""

    nodes: tuple[str, ...]

    verbs = ("pause",)
    similar_kinds: ClassVar[Mapping[str, str]] = {"pause": "pause-one"}

    @property
    def stopped_nodes(self) -> tuple[str, ...]:
        return self.nodes

    async def apply(self, injection: Injection) -> None:
        injection.stood_still = await injection.cluster.pause(self.nodes)

    async def undo(self, injection: Injection) -> None:
        injection.cluster.resume(self.nodes)
        injection.note(stood_still=tuple(one for one, did in injection.stood_still.items() if did))

    def describe_undo(self) -> str:
        return f"resume {', '.join(self.nodes)}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(self.nodes) and set(effect.stood_still or ()) == set(self.nodes)

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.nodes())

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"pause {names.of_nodes(self.nodes)}"
