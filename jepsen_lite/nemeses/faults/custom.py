"""The action that calls one of a target's `extra_faults`."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import Self

from jepsen_lite.nemeses.custom import CustomFault
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line
from jepsen_lite.nemeses.names import Names, unknown
from jepsen_lite.target import Target


class Custom(Action, frozen=True):
    """Apply the fault *name*, which the target defines, to *node*."""

    name: str
    node: str

    verbs = ("custom",)
    options = ("name",)
    needs_length = False
    has_known_reach = False

    async def apply(self, injection: Injection) -> None:
        if injection.custom is None:
            raise self.unsupported()
        members = injection.cluster.members
        injection.saved = CustomFault(injection.custom, members[self.node], tuple(members.values()))
        await injection.saved.inject()

    async def undo(self, injection: Injection) -> None:
        call: CustomFault | None = injection.saved
        injection.has_failed = call is None or not call.had_effect
        if call is not None:
            await call.undo()
            injection.note(description=call.description)

    def describe_undo(self) -> str:
        return f"let the target undo {self.name} of {self.node}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return True  # Only the target's function knows, and `undo` has passed on its result.

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.options.get("name", ""), line.node())

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"custom {names.of_node(self.node)} name={shlex.quote(self.name)}"

    def check(self, target: Target) -> None:
        if not (own := target.extra_faults()):
            raise ValueError("the target has no extra_faults()")
        if self.name not in own:
            raise unknown("name", self.name, own)

    def in_simulation(self) -> Action | None:
        return None
