"""A traced message, and the key that finds it again when its operation is repeated."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import Enum
from typing import Final

from jepsen_lite.machine.proxy.links import Link

STEPS_MAX: Final = 5
"""The longest chain of keys that `MessageKey.after` may form."""

_STEP: Final = re.compile(
    r"([^\s>,]+)>([^\s>,]+):([\w+/.-]{1,200}):([1-9]\d{0,5})(?::(\d{1,4})-(\d{1,4})?)?", re.ASCII
)


@dataclass(frozen=True, slots=True)
class Message:
    """A message that the proxy saw when its monotonic clock showed *seconds*.

    *size* is a size class. It grows with the number of values in the message, or with the number
    of bytes if the message *is_opaque*. *request* is the *number* of the message that this one
    responds to, if the protocol shows that.
    """

    number: int
    seconds: float
    link: Link
    label: str
    size: int = 0
    is_opaque: bool = False
    request: int | None = None


@dataclass(frozen=True, slots=True)
class MessageKey:
    """The *nth* message on *link* with *label* and a size class from *smallest* to *largest*.

    The sizes exclude heartbeats and polls with the same label. If nothing distinguishes the message
    from those, counting starts *after* the message that caused it.
    """

    link: Link
    label: str
    nth: int = 1
    smallest: int = 0
    largest: int | None = None
    after: MessageKey | None = None

    def __str__(self) -> str:
        """Return the key as one word, such as ``n1>clients:response+to+SET:1``."""
        text = f"{self.link}:{self.label.replace(' ', '+')}:{self.nth}"
        if self.smallest or self.largest is not None:
            text += f":{self.smallest}-{'' if self.largest is None else self.largest}"
        return text if self.after is None else f"{self.after},{text}"

    @classmethod
    def parse(cls, text: str) -> MessageKey:
        """Return the key that `str` wrote as *text*. Raise ValueError if it is invalid."""
        before, comma, last = text.rpartition(",")
        if text.count(",") >= STEPS_MAX or (found := _STEP.fullmatch(last)) is None:
            raise ValueError(
                f"{text!r} is not a message; write SENDER>RECEIVER:LABEL:NUMBER, "
                "such as n1>clients:response+to+SET:1"
            )
        source, target, label, nth, smallest, largest = found.groups()
        return cls(
            Link(source, target),
            label.replace("+", " "),
            int(nth),
            int(smallest or 0),
            None if largest is None else int(largest),
            cls.parse(before) if comma else None,
        )

    @property
    def steps(self) -> tuple[MessageKey, ...]:
        """The keys that must be found one after the other. The last is this key."""
        return (self,) if self.after is None else (*self.after.steps, self)

    def renamed(self, names: Mapping[str, str]) -> MessageKey:
        """Return the key for other nodes, such as a new leader or another worker."""
        source, target = (names.get(end, end) for end in (self.link.source, self.link.target))
        after = None if self.after is None else self.after.renamed(names)
        return replace(self, link=Link(source, target), after=after)

    def fits(self, message: Message) -> bool:
        """Return whether *message* counts towards `nth`."""
        return (
            (message.link, message.label) == (self.link, self.label)
            and self.smallest <= message.size
            and (self.largest is None or message.size <= self.largest)
        )


class Search:
    """Looks for the message with *key* among messages that arrive one by one."""

    def __init__(self, key: MessageKey) -> None:
        self.key = key
        self._steps = list(key.steps)
        self._count = 0
        self._cause: Message | None = None

    def finds(self, message: Message) -> bool:
        """Count *message*, and return whether it is the one."""
        if not self._steps or not self._steps[0].fits(message):
            return False
        if self._cause is not None and message.request not in {None, self._cause.number}:
            return False
        self._count += 1
        if self._count == self._steps[0].nth:
            del self._steps[0]
            self._count, self._cause = 0, message
        return not self._steps


class Party(Enum):
    """One end of a message."""

    SENDER = "sender"
    RECEIVER = "receiver"

    def of(self, link: Link) -> str:
        """Return this end of *link*."""
        return link.source if self is Party.SENDER else link.target


class Release(Enum):
    """What happens to a trapped message, and to the data that waits behind it."""

    DELIVER = "deliver"
    RESET = "reset"
    """It is lost, and its connection is reset."""
    DROP = "drop"
    """It is lost silently. A stream cannot skip bytes, so nothing more arrives in that direction,
    and the next release resets the connection."""
