"""One line of a schedule, and the fault that it stands for. A mistake raises `ValueError`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from random import Random
from typing import Final, Self

from jepsen_lite.machine.disks.values import Trouble
from jepsen_lite.machine.proxy.links import STALL_SECONDS_MAX, Disturbance, Link
from jepsen_lite.nemeses import faults
from jepsen_lite.nemeses.kinds import AimedFault
from jepsen_lite.nemeses.messages.record import Aim
from jepsen_lite.nemeses.requests import LATE_EVERY, LOST
from jepsen_lite.nemeses.schedules.names import Names, unknown
from jepsen_lite.nemeses.schedules.trials import MESSAGE, MESSAGE_OPTIONS, parse_aim

SECONDS_MAX: Final = 3600
JUMP_SECONDS_MAX: Final = 10**9

WAITS: Final = ("wait", "recover")
ON_LINKS: Final = {
    "cut": ("reset",),
    "slow": ("by",),
    "loss": ("share",),
    "lost-response": ("every", "by"),
    "late-request": ("every", "by"),
}
ON_DISKS: Final[Mapping[str, tuple[str, ...]]] = {
    "power-loss": ("keep", "seed", "syncs"),
    "bit-flip": ("seed",),
    **{trouble.value: () for trouble in Trouble},
}
ONLY_MIXED: Final[Mapping[str, tuple[str, ...]]] = {
    "transfer-leader": ("to",),
    "join": (),
    "remove-leader": (),
    "break-disk": (),
}
"""The faults that only huffleraft's workload `mixed` can inject."""
MEMBER_CHANGES: Final = ("replace-member", "join", "remove-leader")
_SENT_TO_LEADER: Final = ("transfer-leader", "join", "remove-leader")
"""The faults whose lines name no target."""
OPTIONS: Final[Mapping[str, tuple[str, ...]]] = {
    "kill": ("keep",),
    "graceful-restart": ("grace", "keep"),
    "pause": (),
    **ON_LINKS,
    **ON_DISKS,
    "clock-jump": ("by",),
    "replace-member": (),
    "custom": ("name",),
    MESSAGE: MESSAGE_OPTIONS,
    **ONLY_MIXED,
}
"""The options of each fault, besides `for` and `COMMON`."""
COMMON: Final[Mapping[str, tuple[str, ...]]] = {
    "until": ("failover", "writes"),
    "after": ("election",),
    "requests": ("reads",),
}
"""The options that any fault but a `message` can have, with their values."""


@dataclass(frozen=True, slots=True)
class Step:
    """The line `[at AT] VERB SUBJECT [NAME=VALUE ...]`, which lasts for *seconds*."""

    verb: str
    subject: str
    options: Mapping[str, str]
    seconds: float
    at: float | None = None

    @classmethod
    def parse(cls, words: Sequence[str]) -> Self:
        """Return the step that *words* describe. Only `aim` checks its names and most values."""
        at = None
        if words[0] == "at":
            if len(words) < 3 or words[2] in WAITS:
                raise ValueError("at needs a time and a fault, as in: at 0.5 kill n1")
            at, words = _number("at", words[1], 0, SECONDS_MAX), words[2:]
        verb, *rest = words
        if verb in WAITS:
            return cls(verb, "", {}, _number(verb, " ".join(rest) or "0", 0, SECONDS_MAX))
        if verb not in OPTIONS:
            raise unknown("fault", verb, (*OPTIONS, *WAITS))
        if verb in _SENT_TO_LEADER:
            rest.insert(0, "leader")
        if not rest or "=" in rest[0]:
            example = "n1<>all" if verb in ON_LINKS else "n1"
            example = "clients>entry:SET:1" if verb == MESSAGE else example
            raise ValueError(f"{verb} needs a target, as in: {verb} {example}")
        options = _options(verb, rest[1:])
        return cls(
            verb, rest[0], options, _number("for", options.get("for", "0"), 0, SECONDS_MAX), at
        )

    def aim(self, names: Names, rng: Random) -> AimedFault:
        """Return the fault, for the nodes that have the step's *names* now."""
        if self.verb in _SENT_TO_LEADER:
            [leader] = names.nodes(self.subject)
            return AimedFault(self._at_leader(leader, names), (leader,))
        if self.verb not in ON_LINKS:
            nodes = names.nodes(self.subject)
            return AimedFault(self._on_nodes(nodes, rng), nodes)
        links = names.links(self.subject)
        ends = [(link.source, link.target) for link in links]
        nodes = tuple(dict.fromkeys(end for pair in ends for end in pair if end in names.roles))
        common = tuple(node for node in nodes if all(node in pair for pair in ends))
        return AimedFault(self._on_links(links, names), common[:1] or nodes)

    def trial(self) -> tuple[Aim, int]:
        """Return the trial of a `message` step, and how often it is performed."""
        aim = parse_aim(self.subject, self.options, self.seconds)
        return aim, self._integer("times", 1, least=1)

    def kept_down(self, names: Names) -> tuple[str, ...]:
        """Return the nodes that are not restarted when the fault ends."""
        return names.nodes(self.options["keep"]) if "keep" in self.options else ()

    def _at_leader(self, leader: str, names: Names) -> faults.Transfer | faults.MemberChange:
        match self.verb:
            case "join":
                return faults.Join()
            case "remove-leader":
                return faults.RemoveLeader(leader)
            case _ if "to" not in self.options:
                return faults.Transfer(leader, None)
            case _:
                successor, *others = names.nodes(self.options["to"])
                if others or successor == leader:
                    raise ValueError("to must name one node other than the leader")
                return faults.Transfer(leader, successor)

    def _on_links(self, links: tuple[Link, ...], names: Names) -> faults.LinkFault:
        match self.verb:
            case "cut":
                resets = names.links(self.options["reset"]) if "reset" in self.options else ()
                return faults.Cut(links, resets)
            case "slow":
                delay = self._positive("by", faults.DELAY_SECONDS[1], STALL_SECONDS_MAX)
                return faults.Delay(tuple((link, delay) for link in links))
            case "loss":
                return faults.Loss(links, self._positive("share", 0.2, 1))
            case _:
                usual = LOST if self.verb == "lost-response" else Disturbance(LATE_EVERY, 2, False)
                every = self._integer("every", usual.every, least=1)
                seconds = self._positive("by", usual.seconds, STALL_SECONDS_MAX)
                return faults.Disturb(links, Disturbance(every, seconds, usual.resets))

    def _on_nodes(self, nodes: tuple[str, ...], rng: Random) -> faults.Fault | faults.Replace:
        seed = self._integer("seed", rng.getrandbits(32))
        match self.verb:
            case "kill":
                return faults.Kill(nodes)
            case "graceful-restart":
                return faults.Terminate(
                    nodes, self._positive("grace", faults.GRACE_SECONDS, SECONDS_MAX)
                )
            case "pause":
                return faults.Pause(nodes)
            case "power-loss":
                syncs = self._integer("syncs", 0) if "syncs" in self.options else None
                return faults.PowerLoss(nodes, seed, syncs)
            case "clock-jump":
                texts = self.options.get("by", "-30").split(",")
                if len(texts) not in {1, len(nodes)}:
                    raise ValueError(
                        f"by must have one offset, or one for each of {len(nodes)} nodes"
                    )
                offsets = [_number("by", one, -JUMP_SECONDS_MAX, JUMP_SECONDS_MAX) for one in texts]
                return faults.ClockJump(tuple(zip(nodes, offsets * len(nodes), strict=False)))
            case _ if len(nodes) > 1:
                raise ValueError(f"{self.verb} takes one node, but {self.subject} has {len(nodes)}")
            case _:
                return self._on_node(nodes[0], seed)

    def _on_node(self, node: str, seed: int) -> faults.Fault | faults.Replace:
        match self.verb:
            case "bit-flip":
                return faults.BitFlip(node, seed)
            case "replace-member":
                return faults.Replace(node)
            case "break-disk":
                return faults.BreakDisk(node)
            case "custom":
                return faults.Custom(self.options.get("name", ""), node)
            case _:
                return faults.DiskTrouble(node, Trouble(self.verb))

    def _positive(self, name: str, default: float, most: float) -> float:
        return _number(name, self.options.get(name, str(default)), 0.001, most)

    def _integer(self, name: str, default: int, least: int = 0) -> int:
        number = _number(name, self.options.get(name, str(default)), least, 2**32)
        if not number.is_integer():
            raise ValueError(f"{name} must be a whole number, not {number:g}")
        return int(number)


def _options(verb: str, words: Sequence[str]) -> dict[str, str]:
    options: dict[str, str] = {}
    for word in words:
        name, _, value = word.partition("=")
        if verb in MEMBER_CHANGES:
            raise ValueError(f"{verb} has no options")
        if not value:
            raise ValueError(
                f"expected an option such as for=2, not {word[:40]!a}; "
                "options and lists contain no spaces"
            )
        if name not in (known := ("for", *COMMON, *OPTIONS[verb])):
            raise unknown("option", name, known)
        if name in options:
            raise ValueError(f"the option {name} is given twice")
        if name in COMMON and verb == MESSAGE:
            raise ValueError(f"{MESSAGE} has no option {name}")
        if name in COMMON and value not in COMMON[name]:
            raise unknown(f"value of {name}", value, COMMON[name])
        options[name] = value
    return options


def _number(name: str, text: str, least: float, most: float) -> float:
    with suppress(ValueError):
        if least <= float(text) <= most:
            return float(text)
    raise ValueError(f"{name} needs a number from {least:,} to {most:,}, not {text[:40]!a}")
