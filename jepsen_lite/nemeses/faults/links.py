"""The actions that cut, delay or disturb links."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from random import Random
from statistics import fmean
from typing import ClassVar, Final, Self

from msgspec.structs import replace

from jepsen_lite.machine.proxy.links import (
    CLIENTS,
    STALL_SECONDS_MAX,
    Disturbance,
    Fate,
    Link,
    ProxyReport,
)
from jepsen_lite.machine.proxy.network import DisturbableNetwork, LossyNetwork
from jepsen_lite.nemeses.effects import (
    FaultEffect,
    bytes_delayed,
    bytes_held,
    messages_hit,
    packets_dropped,
)
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line, Subject
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.target import Target

DELAY_SECONDS: Final = (0.01, 0.05)
"""The minimum and maximum delay of a slow link. Both are well below any election timeout."""

LOST: Final = Disturbance(every=5, seconds=0.1, resets=True)
"""The reset comes a little late, so that other requests get between a request and its retry."""

LATE_EVERY: Final = 12
"""Most messages must pass, because a late one does harm only if newer ones overtake it."""


class _OnLinks(Action, frozen=True):
    track = Track.NETWORK
    subject = Subject.LINKS

    def _list_links(self) -> str:
        return ", ".join(map(str, self.affected_links))


class Cut(_OnLinks, frozen=True):
    """Cut *links*: the proxy holds back all data that is sent over them.

    When the fault ends, each link in *resets* drops its held data and resets its connections. The
    other links deliver their held data. If *resets* is None, the links to reset are chosen at
    random.
    """

    links: tuple[Link, ...]
    resets: tuple[Link, ...] | None = None

    verbs = ("cut",)
    similar_kinds: ClassVar[Mapping[str, str]] = {"cut": "isolate-one"}
    options = ("reset",)

    @property
    def affected_links(self) -> tuple[Link, ...]:
        return self.links

    @property
    def cut_links(self) -> tuple[Link, ...]:
        return self.links

    def decided(self, rng: Random) -> Self:
        fates = self._fates()
        if self.resets is None:
            fates = {link: rng.choice(tuple(Fate)) for link in self.links}
        return replace(self, resets=tuple(link for link in fates if fates[link] is Fate.RESET))

    async def apply(self, injection: Injection) -> None:
        injection.before = await injection.cluster.proxy.cut(self.links)

    async def undo(self, injection: Injection) -> None:
        after = await injection.cluster.proxy.heal(self._fates())
        if before := injection.before:
            held = bytes_held(self.links, before, after)
            if dropped := packets_dropped(self.links, before, after):
                injection.note(packets_dropped=dropped, bytes_held=held or None)
            else:
                injection.note(bytes_held=held)

    def describe_undo(self) -> str:
        return "heal " + ", ".join(f"{link} {fate.value}" for link, fate in self._fates().items())

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(effect.bytes_held or effect.packets_dropped)

    @classmethod
    def parse(cls, line: Line) -> Self:
        reset = line.options.get("reset")
        return cls(line.links(), line.names.links(reset) if reset else ())

    def format(self, names: Names, target: Sequence[str]) -> str:
        reset = f" reset={names.of_links(self.resets, target)}" if self.resets else ""
        return f"{self.verbs[0]} {names.of_links(self.links, target)}{reset}"

    def check(self, target: Target) -> None:
        if self.resets and set(self.resets).isdisjoint(self.links):
            raise ValueError("reset names none of the links that this line cuts")

    def simplified(self, nodes: Collection[str]) -> Self:
        """Leave out the links of nodes that joined during the run, and reset no connection."""
        links = tuple(one for one in self.links if {one.source, one.target} <= {CLIENTS, *nodes})
        return replace(self, links=links, resets=())

    def _fates(self) -> dict[Link, Fate]:
        resets = self.resets or ()
        return {link: Fate.RESET if link in resets else Fate.DELIVER for link in self.links}


class Delay(_OnLinks, frozen=True):
    """Delay all traffic on the links in *seconds*, which holds (link, delay) pairs."""

    seconds: tuple[tuple[Link, float], ...]

    verbs = ("slow",)
    options = ("by",)

    @property
    def affected_links(self) -> tuple[Link, ...]:
        return tuple(link for link, _ in self.seconds)

    async def apply(self, injection: Injection) -> None:
        injection.before = await injection.cluster.proxy.delay(dict(self.seconds))

    async def undo(self, injection: Injection) -> None:
        after = await injection.cluster.proxy.delay(dict.fromkeys(self.affected_links, 0.0))
        if before := injection.before:
            injection.note(bytes_delayed=bytes_delayed(self.affected_links, before, after))

    def describe_undo(self) -> str:
        return f"remove the delay on {self._list_links()}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(effect.bytes_delayed)

    @classmethod
    def parse(cls, line: Line) -> Self:
        delay = line.positive("by", DELAY_SECONDS[1], STALL_SECONDS_MAX)
        return cls(tuple((link, delay) for link in line.links()))

    def format(self, names: Names, target: Sequence[str]) -> str:
        delays = dict(self.seconds)
        return f"slow {names.of_links(delays)} by={fmean(delays.values()):.3g}"


class Loss(_OnLinks, frozen=True):
    """Drop each message on *links* with the given *probability*."""

    links: tuple[Link, ...]
    probability: float

    verbs = ("loss",)
    options = ("share",)

    @property
    def affected_links(self) -> tuple[Link, ...]:
        return self.links

    async def apply(self, injection: Injection) -> None:
        injection.before = await self._lose(injection, self.probability)

    async def undo(self, injection: Injection) -> None:
        after = await self._lose(injection, 0.0)
        if before := injection.before:
            injection.note(packets_dropped=packets_dropped(self.links, before, after))
            injection.note(bytes_held=bytes_held(self.links, before, after) or None)

    def describe_undo(self) -> str:
        return f"stop dropping messages on {self._list_links()}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(effect.bytes_held or effect.packets_dropped)

    @classmethod
    def parse(cls, line: Line) -> Self:
        return cls(line.links(), line.positive("share", 0.2, 1))

    def format(self, names: Names, target: Sequence[str]) -> str:
        return f"loss {names.of_links(self.links)} share={self.probability:g}"

    def in_simulation(self) -> Action | None:
        return None

    async def _lose(self, injection: Injection, probability: float) -> ProxyReport:
        if not isinstance(network := injection.cluster.proxy, LossyNetwork):
            raise self.unsupported()
        return await network.lose(dict.fromkeys(self.links, probability))


class Disturb(_OnLinks, frozen=True):
    """Stall or reset single connections on *links*, while the others work."""

    links: tuple[Link, ...]
    how: Disturbance

    verbs = ("lost-response", "late-request")
    options = ("every", "by")

    @property
    def affected_links(self) -> tuple[Link, ...]:
        return self.links

    async def apply(self, injection: Injection) -> None:
        injection.before = await self._disturb(injection, self.how)

    async def undo(self, injection: Injection) -> None:
        after = await self._disturb(injection, None)
        hits = {link: messages_hit([link], injection.before or after, after) for link in self.links}
        counter = "messages_lost" if self.how.resets else "messages_late"
        injection.measured[counter] = sum(hits.values())
        injection.note(links_hit=tuple(link for link, count in hits.items() if count))

    def describe_undo(self) -> str:
        return f"stop disturbing messages on {self._list_links()}"

    def had_effect(self, effect: FaultEffect) -> bool:
        return bool(effect.messages_lost or effect.messages_late)

    @classmethod
    def parse(cls, line: Line) -> Self:
        usual = LOST if line.verb == "lost-response" else Disturbance(LATE_EVERY, 2, resets=False)
        every = line.integer("every", usual.every, least=1)
        seconds = line.positive("by", usual.seconds, STALL_SECONDS_MAX)
        return cls(line.links(), Disturbance(every, seconds, usual.resets))

    def format(self, names: Names, target: Sequence[str]) -> str:
        verb = "lost-response" if self.how.resets else "late-request"
        return f"{verb} {names.of_links(self.links)} every={self.how.every} by={self.how.seconds:g}"

    def in_simulation(self) -> Action | None:
        return None

    async def _disturb(self, injection: Injection, how: Disturbance | None) -> ProxyReport:
        if not isinstance(network := injection.cluster.proxy, DisturbableNetwork):
            raise self.unsupported()
        return await network.disturb(self.links, how)
