"""The action that moves wall clocks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, Self

from jepsen_lite.machine.cluster.clock_changes import ClockChange
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line, parse_number
from jepsen_lite.nemeses.names import Names

JUMP_SECONDS_MAX: Final = 10**9


class ClockJump(Action, frozen=True):
    """Move the wall clock of each node in *seconds*, which holds (node, offset) pairs."""

    seconds: tuple[tuple[str, float], ...]

    verbs = ("clock-jump",)
    options = ("by",)
    state = "clock"

    @property
    def clock_offsets(self) -> dict[str, float]:
        return dict(self.seconds)

    @property
    def named_nodes(self) -> tuple[str, ...]:
        return tuple(self.clock_offsets)

    async def apply(self, injection: Injection) -> None:
        injection.clock_change = ClockChange(injection.cluster, self.clock_offsets)

    async def undo(self, injection: Injection) -> None:
        if injection.clock_change is not None:
            injection.note(**await injection.clock_change.undo())

    def describe_undo(self) -> str:
        return f"set the clock right on {', '.join(self.clock_offsets)}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return any((effect.clock_readings or {}).values())

    @classmethod
    def parse(cls, line: Line) -> Self:
        nodes, texts = line.nodes(), line.options.get("by", "-30").split(",")
        if len(texts) not in {1, len(nodes)}:
            raise ValueError(f"by must have one offset, or one for each of {len(nodes)} nodes")
        offsets = [parse_number("by", text, -JUMP_SECONDS_MAX, JUMP_SECONDS_MAX) for text in texts]
        return cls(tuple(zip(nodes, offsets * len(nodes), strict=False)))

    def format(self, names: Names, target: Sequence[str]) -> str:
        nodes = ",".join(map(names.of_node, self.clock_offsets))
        return f"clock-jump {nodes} by={','.join(map(str, self.clock_offsets.values()))}"

    def in_simulation(self) -> Action | None:
        return None

    def describe(self, effect: FaultEffect) -> Iterator[str]:
        for node, offset in self.seconds:
            jump = f"{abs(offset):,.6g} s {'forward' if offset > 0 else 'back'}"
            read = "read" if (effect.clock_readings or {}).get(node) else "was not seen to read"
            yield f"the clock of {node} jumped {jump}, and {node} {read} it"
