"""The actions that change a cluster's membership."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from typing import Final, Protocol, Self

from jepsen_lite.machine.cluster.process_events import SIGKILL
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line, Subject
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.tracks import Track

LEFT: Final = 19
"""The exit code of a node that has learned of its removal from the cluster."""


class Reconfiguration(Protocol):
    """The steps of a change in a cluster that reports its voters. Each notes what it has done."""

    async def remove_dead(self, node: str) -> None:
        """Kill *node* permanently, and remove it, if possible during a partition."""

    async def remove_leader(self, node: str) -> None:
        """Remove the running *node*, and wait for a new leader."""

    async def shrink(self) -> None:
        """Remove the members by which the cluster exceeds its original size."""

    async def add(self, *, only_if_small: bool = False) -> None:
        """Add a voter. With *only_if_small*, do so only below the original size."""


class _Change(Action, frozen=True):
    """A change is never undone. If it is interrupted, the healing completes it, which is safe.

    `apply` uses the hooks of a target. huffleraft's members change step by step, beside other
    faults, so it uses `carry_out` and the stronger evidence of `was_carried_out`.
    """

    track = Track.MEMBERS
    needs_length = False
    lasts = False

    @property
    def leaving(self) -> tuple[str, ...]:
        """The nodes that it removes."""
        return ()

    async def apply(self, injection: Injection) -> None:
        raise self.unsupported()

    async def undo(self, injection: Injection) -> None:
        """Leave the new members in place."""

    def had_effect(self, effect: FaultEffect) -> bool:
        return effect.joined is not None

    @abstractmethod
    async def carry_out(self, steps: Reconfiguration) -> None:
        """Perform the change."""

    @abstractmethod
    def was_carried_out(self, effect: FaultEffect, *, during_cut: bool = True) -> bool:
        """Return whether *effect* proves that. *during_cut* demands a partition for a dead node."""


class Replace(_Change, frozen=True):
    """Kill *node* permanently, remove it during a network partition, and add a replacement."""

    node: str

    verbs = ("replace-member",)

    @property
    def leaving(self) -> tuple[str, ...]:
        return (self.node,)

    @property
    def stopped_nodes(self) -> tuple[str, ...]:
        return (self.node,)

    async def apply(self, injection: Injection) -> None:
        injection.note(gone=await injection.cluster.kill([self.node]))
        if (problem := await injection.cluster.replace(self.node)) is None:
            injection.note(removed=self.node, joined=self.node)
        else:
            injection.note(description=problem)

    async def carry_out(self, steps: Reconfiguration) -> None:
        await steps.remove_dead(self.node)
        await steps.add()

    def was_carried_out(self, effect: FaultEffect, *, during_cut: bool = True) -> bool:
        is_replaced = _has_left(self.node, -SIGKILL, effect) and _has_joined(effect)
        return is_replaced and (bool(effect.meanwhile) or not during_cut)

    def describe_undo(self) -> str:
        return f"remove {self.node}, delete its data, add a new node"

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.node())

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"replace-member {names.of_node(self.node)}"


class Join(_Change, frozen=True):
    """Add a new node, so that the cluster grows by one member."""

    verbs = ("join",)
    subject = Subject.LEADER
    needs_mixed = True

    async def carry_out(self, steps: Reconfiguration) -> None:
        await steps.shrink()
        await steps.add()

    def was_carried_out(self, effect: FaultEffect, *, during_cut: bool = True) -> bool:
        return _has_joined(effect)

    def describe_undo(self) -> str:
        return "wait until the new node is a voter, then remove one member"

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls()

    def format(self, names: Names, target: Sequence[str]) -> str:
        return "join"


class RemoveLeader(_Change, frozen=True):
    """Remove the leader, *node*. Replace it if the cluster falls below its original size."""

    node: str

    verbs = ("remove-leader",)
    subject = Subject.LEADER
    needs_mixed = True

    @property
    def leaving(self) -> tuple[str, ...]:
        return (self.node,)

    async def carry_out(self, steps: Reconfiguration) -> None:
        await steps.remove_leader(self.node)
        await steps.add(only_if_small=True)

    def was_carried_out(self, effect: FaultEffect, *, during_cut: bool = True) -> bool:
        return _has_left(self.node, LEFT, effect) and effect.new_leader is not None

    def describe_undo(self) -> str:
        return f"remove {self.node}, delete its data, add a new node if the cluster is too small"

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.node())

    def format(self, names: Names, target: Sequence[str]) -> str:
        return "remove-leader"


def _has_joined(effect: FaultEffect) -> bool:
    return effect.joined in (effect.voters or ())


def _has_left(node: str, status: int, effect: FaultEffect) -> bool:
    return effect.gone == {node: status} and effect.removed == node not in (effect.voters or ())
