"""The actions that need a mechanism which only huffleraft's cluster has."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Protocol, Self, runtime_checkable

from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.disks import OnDisk
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line, Subject
from jepsen_lite.nemeses.names import Names

DISK_FAILED: Final = 20
"""The exit code of a node whose disk has failed."""


@runtime_checkable
class _RaftCluster(Protocol):
    def break_disk(self, node: str) -> None: ...
    async def mend_disk(self, node: str) -> dict[str, int]: ...
    async def transfer_leadership(self, node: str, to: str | None) -> str | None: ...


def _cluster(action: Action, injection: Injection) -> _RaftCluster:
    if not isinstance(injection.cluster, _RaftCluster):
        raise action.unsupported()
    return injection.cluster


class BreakDisk(OnDisk, frozen=True):
    """Make the disk of *node* fail. The node must exit, and is restarted when the fault ends."""

    verbs = ("break-disk",)
    needs_mixed = True
    is_observed = False
    uses_disks = False

    async def apply(self, injection: Injection) -> None:
        _cluster(self, injection).break_disk(self.node)

    async def undo(self, injection: Injection) -> None:
        injection.gone |= await _cluster(self, injection).mend_disk(self.node)
        injection.note(gone=injection.gone)

    def had_effect(self, effect: FaultEffect) -> bool:
        return effect.gone == {self.node: DISK_FAILED}

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.node())

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"break-disk {names.of_node(self.node)}"


class Transfer(Action, frozen=True):
    """Ask the leader *node* to hand leadership to *to*. If *to* is None, the leader chooses."""

    node: str
    to: str | None = None

    verbs = ("transfer-leader",)
    subject = Subject.LEADER
    options = ("to",)
    needs_length = False
    lasts = False
    needs_mixed = True
    is_observed = False

    @property
    def named_nodes(self) -> tuple[str, ...]:
        return (self.to,) if self.to else ()

    async def apply(self, injection: Injection) -> None:
        successor = await _cluster(self, injection).transfer_leadership(self.node, self.to)
        injection.note(handed_to=successor)
        injection.has_failed = successor is None
        await injection.cluster.refresh()

    async def undo(self, injection: Injection) -> None:
        """Leave the new leader in place."""

    def describe_undo(self) -> str:
        return "nothing: a leadership transfer is not undone"

    def had_effect(self, effect: FaultEffect) -> bool:
        return effect.handed_to is not None and effect.new_leader is not None

    @classmethod
    def parse(cls, line: Line) -> Self:
        if "to" not in line.options:
            return cls(line.node())
        successor, *others = line.names.nodes(line.options["to"])
        if others or successor == line.node():
            raise ValueError("to must name one node other than the leader")
        return cls(line.node(), successor)

    def format(self, names: Names, target: Sequence[str]) -> str:
        return "transfer-leader" + (f" to={names.of_node(self.to)}" if self.to else "")
