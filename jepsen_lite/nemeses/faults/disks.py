"""The actions in which one node's disk misbehaves."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, Self

from jepsen_lite.machine.disks.values import Trouble
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line
from jepsen_lite.nemeses.faults.processes import Kill
from jepsen_lite.nemeses.names import Names
from jepsen_lite.support.values import counted

_CALLS: Final = {
    Trouble.FULL: ("refused", "write"),
    Trouble.FAILING_SYNC: ("failed", "sync"),
    Trouble.SLOW: ("delayed", "sync"),
}


class OnDisk(Action, frozen=True):
    """An action on the disk of *node*, which is restarted at the end if it has exited."""

    node: str

    uses_disks = True

    @property
    def stopped_nodes(self) -> tuple[str, ...]:
        return (self.node,)

    async def undo(self, injection: Injection) -> None:
        injection.note(gone=injection.cluster.exit_codes([self.node]) or None)
        await injection.restart([self.node])

    def describe_undo(self) -> str:
        return f"repair the disk of {self.node} and restart the node"


class DiskTrouble(OnDisk, frozen=True):
    """Make the disk of *node* misbehave. The node may exit, unless the disk is only slow."""

    trouble: Trouble

    verbs = tuple(trouble.value for trouble in Trouble)
    state = "disk"

    @property
    def damages_data(self) -> bool:
        return self.trouble is Trouble.FAILING_SYNC

    async def apply(self, injection: Injection) -> None:
        if self.trouble is not Trouble.SLOW:
            injection.cluster.damaged.add(self.node)
        injection.saved = await self._troubled_calls(injection)
        await injection.disks.set_trouble(self.node, self.trouble)

    async def undo(self, injection: Injection) -> None:
        await injection.disks.set_trouble(self.node, None)
        if injection.saved is not None:
            injection.note(disk_calls=await self._troubled_calls(injection) - injection.saved)
        await super().undo(injection)

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(effect.disk_calls)

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.node(), Trouble(line.verb))

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"{self.trouble.value} {names.of_node(self.node)}"

    def in_simulation(self) -> Action | None:
        return None

    def describe(self, effect: FaultEffect) -> Iterator[str]:
        if (calls := effect.disk_calls) is not None:
            verb, noun = _CALLS[self.trouble]
            yield f"the disk {verb} {counted(calls, noun)}"

    async def _troubled_calls(self, injection: Injection) -> int:
        counts = (await injection.disks.counts())[self.node]
        return counts.refused_writes + counts.failed_syncs + counts.slow_syncs


class BitFlip(OnDisk, frozen=True):
    """Kill *node*, flip a bit of its data, and restart it. *seed* chooses the bit."""

    seed: int = 0

    verbs = ("bit-flip",)
    options = ("seed",)
    needs_length = False
    state = "damaged"

    @property
    def damages_data(self) -> bool:
        return True

    async def apply(self, injection: Injection) -> None:
        cluster, disks = injection.cluster, injection.disks
        await cluster.kill([self.node])
        cluster.damaged.add(self.node)
        injection.note(flipped=await disks.flip_bit(self.node, self.seed))
        await cluster.restart([self.node])

    def had_effect(self, effect: FaultEffect) -> bool:
        return effect.flipped is not None

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.node(), line.integer("seed", line.seed))

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"bit-flip {names.of_node(self.node)} seed={self.seed}"

    def in_simulation(self) -> Action | None:
        return Kill((self.node,))
