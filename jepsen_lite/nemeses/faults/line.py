"""The parts of a schedule's line, as an action reads them. A mistake raises `ValueError`."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from typing import Final

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.names import Names

SECONDS_MAX: Final = 3600


class Subject(Enum):
    """What follows the verb of a line. The value is an example."""

    NODES = "n1"
    LINKS = "n1<>all"
    MESSAGE = "clients>entry:SET:1"
    LEADER = ""


@dataclass(frozen=True, slots=True)
class Line:
    """`VERB SUBJECT [NAME=VALUE ...]`, at a time when the nodes have these *names*.

    *seconds* is the fault's length, and *seed* is a random number for a line that has no seed.
    """

    verb: str
    subject: str
    options: Mapping[str, str]
    seconds: float
    names: Names
    seed: int = 0

    def nodes(self) -> tuple[str, ...]:
        """Return the nodes that the subject names."""
        return self.names.nodes(self.subject)

    def node(self) -> str:
        """Return the only node that the subject names."""
        if len(nodes := self.nodes()) > 1:
            raise ValueError(f"{self.verb} takes one node, but {self.subject} has {len(nodes)}")
        return nodes[0]

    def links(self) -> tuple[Link, ...]:
        """Return the links that the subject names."""
        return self.names.links(self.subject)

    def positive(self, name: str, default: float, most: float = SECONDS_MAX) -> float:
        """Return the option *name*, which must be a positive number."""
        return parse_number(name, self.options.get(name, str(default)), 0.001, most)

    def integer(self, name: str, default: int, least: int = 0) -> int:
        """Return the option *name*, which must be a whole number."""
        number = parse_number(name, self.options.get(name, str(default)), least, 2**32)
        if not number.is_integer():
            raise ValueError(f"{name} must be a whole number, not {number:g}")
        return int(number)


def parse_number(name: str, text: str, least: float = 0, most: float = SECONDS_MAX) -> float:
    """Return the number in *text*. The error message calls it *name*."""
    with suppress(ValueError):
        if least <= float(text) <= most:
            return float(text)
    raise ValueError(f"{name} needs a number from {least:,} to {most:,}, not {text[:40]!a}")
