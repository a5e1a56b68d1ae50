"""One line of a schedule, and the fault that it stands for. A mistake raises `ValueError`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import Final, Self

from jepsen_lite.nemeses.faults import BY_VERB, AnyAction, AtMessage
from jepsen_lite.nemeses.faults.line import Line, Subject, parse_number
from jepsen_lite.nemeses.kinds import AimedFault
from jepsen_lite.nemeses.messages.lines import MESSAGE
from jepsen_lite.nemeses.messages.record import Aim
from jepsen_lite.nemeses.names import Names, unknown
from jepsen_lite.nemeses.tracks import Track

WAITS: Final = ("wait", "recover")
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
            at, words = parse_number("at", words[1]), words[2:]
        verb, *rest = words
        if verb in WAITS:
            return cls(verb, "", {}, parse_number(verb, " ".join(rest) or "0"))
        if verb not in BY_VERB:
            raise unknown("fault", verb, (*BY_VERB, *WAITS))
        if (subject := BY_VERB[verb].subject) is Subject.LEADER:
            rest.insert(0, "leader")
        if not rest or "=" in rest[0]:
            raise ValueError(f"{verb} needs a target, as in: {verb} {subject.value}")
        options = _options(verb, rest[1:])
        return cls(verb, rest[0], options, parse_number("for", options.get("for", "0")), at)

    @property
    def action(self) -> type[AnyAction]:
        """The class of the step's fault. A wait has none."""
        return BY_VERB[self.verb]

    @property
    def similar_kind(self) -> str:
        """The name of the kind whose row says what a run needs to inject the fault."""
        return self.action.similar_kinds.get(self.verb, self.verb)

    def aim(self, names: Names, rng: Random) -> AimedFault:
        """Return the fault, for the nodes that have the step's *names* now."""
        seed = rng.getrandbits(32) if self.action.subject is Subject.NODES else 0
        line = Line(self.verb, self.subject, self.options, self.seconds, names, seed)
        fault = self.action.parse(line)
        if fault.subject is not Subject.LINKS:
            return AimedFault(fault, line.nodes())
        ends = [(link.source, link.target) for link in line.links()]
        nodes = tuple(dict.fromkeys(end for pair in ends for end in pair if end in names.roles))
        common = tuple(node for node in nodes if all(node in pair for pair in ends))
        return AimedFault(fault, common[:1] or nodes)

    def trial(self, names: Names) -> tuple[Aim, int]:
        """Return the trial of a `message` step, and how often it is performed."""
        line = Line(self.verb, self.subject, self.options, self.seconds, names)
        return AtMessage.parse(line).aim, line.integer("times", 1, least=1)

    def kept_down(self, names: Names) -> tuple[str, ...]:
        """Return the nodes that are not restarted when the fault ends."""
        return names.nodes(self.options["keep"]) if "keep" in self.options else ()


def _options(verb: str, words: Sequence[str]) -> dict[str, str]:
    options: dict[str, str] = {}
    for word in words:
        name, _, value = word.partition("=")
        if BY_VERB[verb].track is Track.MEMBERS:
            raise ValueError(f"{verb} has no options")
        if not value:
            raise ValueError(
                f"expected an option such as for=2, not {word[:40]!a}; "
                "options and lists contain no spaces"
            )
        if name not in (known := ("for", *COMMON, *BY_VERB[verb].options)):
            raise unknown("option", name, known)
        if name in options:
            raise ValueError(f"the option {name} is given twice")
        if name in COMMON and verb == MESSAGE:
            raise ValueError(f"{MESSAGE} has no option {name}")
        if name in COMMON and value not in COMMON[name]:
            raise unknown(f"value of {name}", value, COMMON[name])
        options[name] = value
    return options
