"""The action of the fault `every-message`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import ClassVar, Self

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.machine.proxy.messages.keys import Release
from jepsen_lite.machine.proxy.network import TraceableNetwork
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line, Subject
from jepsen_lite.nemeses.faults.processes import Kill
from jepsen_lite.nemeses.messages.lines import (
    MESSAGE,
    MESSAGE_OPTIONS,
    check_names,
    line_of,
    parse_aim,
)
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE, Action, Aim
from jepsen_lite.nemeses.names import Names


class AtMessage(Kill, frozen=True):
    """Do what *aim* says to the message that is trapped on *link*. *nodes* may be empty."""

    aim: Aim
    link: Link

    verbs = (MESSAGE,)
    similar_kinds: ClassVar[Mapping[str, str]] = {MESSAGE: EVERY_MESSAGE}
    subject = Subject.MESSAGE
    options = MESSAGE_OPTIONS
    lasts = False

    async def apply(self, injection: Injection) -> None:
        if self.nodes:
            await super().apply(injection)
            await self._release(injection, Release.RESET)

    async def undo(self, injection: Injection) -> None:
        if self.nodes:
            await super().undo(injection)
        elif self.aim.action is Action.RESET:
            injection.note(messages_lost=await self._release(injection, Release.RESET))
        else:
            injection.note(messages_late=await self._release(injection, Release.DELIVER))

    def describe_undo(self) -> str:
        return super().describe_undo() if self.nodes else f"release the message on {self.link}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(effect.messages_lost or effect.messages_late) or super().had_effect(effect)

    @classmethod
    def parse(cls, line: Line) -> Self:
        """Return the plan of a trial. Its nodes are known only once the message is trapped."""
        aim = parse_aim(line.subject, line.options, line.seconds)
        check_names(aim.point, line.names)
        return cls((), aim, aim.point.key.link)

    def format(self, names: Names, target: Sequence[str]) -> str:
        return line_of(self.aim)

    async def _release(self, injection: Injection, how: Release) -> int:
        """Remove the trap, and return how many messages it had caught."""
        if not isinstance(network := injection.cluster.proxy, TraceableNetwork):
            raise self.unsupported()
        return int(await network.release(how) is not None)
