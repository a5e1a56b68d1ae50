"""The actions of the fault `outage`, which take a dependency away from its callers.

Until the system has recovered, a node that depends on it is restarted whenever it exits.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import ClassVar

from jepsen_lite.machine.proxy.network import BreakableNetwork
from jepsen_lite.nemeses.calls import Calls
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.links import Cut
from jepsen_lite.nemeses.faults.processes import Kill
from jepsen_lite.support.values import counted


class Restart(Kill, frozen=True):
    """Kill *nodes* while their workers are idle. Their connections are closed as usual."""

    verbs = ("outage-restart",)
    similar_kinds: ClassVar[Mapping[str, str]] = {"outage-restart": "outage"}
    excuses_failures = True

    async def needs_lull(self, injection: Injection) -> bool:
        """A busy worker would send data, and get a reset. An idle one waits in its long poll."""
        cluster = injection.cluster
        roles, callers = cluster.roles, (await Calls.of(cluster)).callers(self.nodes)
        return any(node in roles and not roles[node].clients for node in callers)

    async def apply(self, injection: Injection) -> None:
        cluster = injection.cluster
        cluster.supervisor.excuse((await Calls.of(cluster)).dependents(self.nodes))
        await self._before_kill(injection)
        await super().apply(injection)

    async def undo(self, injection: Injection) -> None:
        _note_exits(injection)
        await super().undo(injection)

    def describe(self, effect: FaultEffect) -> Iterable[str]:
        return _describe(effect)

    async def _before_kill(self, injection: Injection) -> None:
        """Prepare the network."""


class Outage(Restart, frozen=True):
    """Kill *nodes*, and leave the connections that other nodes have opened to them half open."""

    verbs = ("outage",)
    needs_length = True

    async def _before_kill(self, injection: Injection) -> None:
        if not isinstance(network := injection.cluster.proxy, BreakableNetwork):
            raise self.unsupported()
        injection.note(half_open=await network.vanish(self.nodes))


class Hang(Cut, frozen=True):
    """Hold the traffic on *links*, while requests queue up in the nodes that depend on them."""

    verbs = ("outage-hang",)
    similar_kinds: ClassVar[Mapping[str, str]] = {"outage-hang": "outage"}
    excuses_failures = True

    async def waiting_nodes(self, injection: Injection) -> set[str]:
        return (await Calls.of(injection.cluster)).users_of(self.links)

    async def apply(self, injection: Injection) -> None:
        injection.cluster.supervisor.excuse(await self.waiting_nodes(injection))
        await super().apply(injection)

    async def undo(self, injection: Injection) -> None:
        _note_exits(injection)
        await super().undo(injection)

    def in_simulation(self) -> Action | None:
        return Cut(self.links, self.resets)

    def describe(self, effect: FaultEffect) -> Iterable[str]:
        return _describe(effect)


def _note_exits(injection: Injection) -> None:
    exits = injection.cluster.supervisor.excused
    injection.note(exited=tuple(sorted(filter(exits.get, exits))) or None)


def _describe(effect: FaultEffect) -> Iterable[str]:
    if (count := effect.half_open) is not None:
        yield f"{counted(count, 'connection')} stayed half open"
    for node in effect.exited or ():
        yield f"{node} exited meanwhile, and was restarted"
