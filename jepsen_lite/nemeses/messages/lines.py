"""Convert between a trial and its line in a schedule. A mistake raises `ValueError`."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.messages.keys import MessageKey
from jepsen_lite.nemeses.messages.parts import ENTRY, Cast, ends_of, parts_of
from jepsen_lite.nemeses.messages.record import VICTIMS, Action, Aim, Point
from jepsen_lite.nemeses.names import Names, unknown

MESSAGE: Final = "message"
MESSAGE_OPTIONS: Final = ("during", "entry", "do", "which", "others", "times")


def line_of(aim: Aim) -> str:
    """Return the line that repeats *aim*."""
    point = aim.point
    words = [
        f"{MESSAGE} {point.key} during={shlex.quote(point.operation)} entry={point.entry}",
        *["which=later"] * point.is_later,
        f"do={aim.action} for={aim.seconds:g}",
        *["others=idle"] * aim.is_alone,
    ]
    return " ".join(words)


def parse_aim(subject: str, options: Mapping[str, str], seconds: float) -> Aim:
    """Return the trial at the message *subject*."""
    if missing := [name for name in ("during", "entry", "do") if name not in options]:
        raise ValueError(
            f"{MESSAGE} needs the option {missing[0]}, as in: during=write entry=n1 do=reset"
        )

    def choice(name: str, values: Sequence[str]) -> str:
        if (value := options.get(name, values[0])) not in values:
            raise unknown(f"value of {name}", value, values)
        return value

    key, action = MessageKey.parse(subject), Action(choice("do", tuple(Action)))
    if action in VICTIMS and VICTIMS[action].of(key.link) == CLIENTS:
        raise ValueError(f"do={action} needs a node at that end of the message")
    if action in {Action.DELAY, Action.HOLD} and not seconds:
        raise ValueError(f"do={action} needs a length, such as for=2")
    is_later = choice("which", ("first", "later")) == "later"
    point = Point(options["during"], options["entry"], key, is_later)
    return Aim(point, action, seconds, choice("others", ("busy", "idle")) == "idle")


def check_names(point: Point, names: Names) -> None:
    """Raise unless the nodes with these *names* can have the parts that *point* needs."""
    leaders = (None, *names.roles) if names.has_leader else (None,)
    casts = [Cast(parts_of(names.roles, one), node) for one in leaders for node in names.roles]
    parts = dict.fromkeys(part for cast in casts for part in cast.parts.values())
    if point.entry not in (entries := (*parts, *names.roles)):
        raise unknown("entry", point.entry, entries)
    for name in ends_of(point.key):
        if {name, name.rpartition(".")[0]}.isdisjoint((ENTRY, *parts)):
            raise unknown("part", name, (ENTRY, *parts, CLIENTS))
