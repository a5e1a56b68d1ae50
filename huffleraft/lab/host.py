"""A host that only records what a server asks of it."""

from __future__ import annotations

import math
import sys
from collections.abc import Iterable
from random import Random
from typing import Any, Final, Literal, NamedTuple, TypeAlias

from huffleraft.lab.interface import Entry, Saved, Snapshot
from huffleraft.lab.voters import Configuration
from huffleraft.lab.watchdog import Endless, Place, running_places

EFFECTS_MAX: Final = 10_000
"""A step that asks its host for more than this is taken to be endless."""

Method: TypeAlias = Literal[
    "send",
    "set_timer",
    "cancel_timer",
    "save",
    "apply",
    "restore",
    "reply",
    "serve_read",
    "use_voters",
]


class Effect(NamedTuple):
    """A call of the host's *method*. *places* are known only in a detailed world."""

    method: Method
    arguments: tuple[Any, ...]
    places: tuple[Place, ...]


class RecordingHost:
    """A `Host` that checks the arguments of each call, and adds the call to `effects`."""

    def __init__(self, node: int, size: int, random: Random, *, detailed: bool = False) -> None:
        self.id = node
        self.peers = tuple(one for one in range(1, size + 1) if one != node)
        self.initial_voters = tuple(range(1, size + 1))
        self.random = random
        self.effects: list[Effect] = []
        self.is_detailed = detailed
        self.is_calm = False
        """Whether the faults have ended, for a server under test that adds faults of its own."""
        self.places: tuple[Place, ...] | None = None
        """The lines that make the next call, if they are not on Python's stack."""

    def send(self, to: int, message: object) -> None:
        """See `Host.send`."""
        if to not in self.peers:
            raise ValueError(f"server {self.id} can send to {self.peers}, but not to {to!r}")
        self._record("send", to, message)

    def set_timer(self, name: str, milliseconds: float) -> None:
        """See `Host.set_timer`."""
        if not 1 <= milliseconds < math.inf:
            raise ValueError(f"a timer needs at least 1 millisecond, not {milliseconds!r}")
        self._record("set_timer", _checked(name, str), milliseconds)

    def cancel_timer(self, name: str) -> None:
        """See `Host.cancel_timer`."""
        self._record("cancel_timer", _checked(name, str))

    def save(self, saved: Saved) -> None:
        """See `Host.save`."""
        self._record("save", _checked(saved, Saved))

    def apply(self, entry: Entry) -> None:
        """See `Host.apply`."""
        self._record("apply", _checked(entry, Entry))

    def restore(self, snapshot: Snapshot) -> None:
        """See `Host.restore`."""
        self._record("restore", _checked(snapshot, Snapshot))

    def reply(self, command: str) -> None:
        """See `Host.reply`."""
        self._record("reply", _checked(command, str))

    def serve_read(self, read: int) -> None:
        """See `Host.serve_read`."""
        self._record("serve_read", _checked(read, int))

    def use_voters(self, voters: Iterable[int], old_voters: Iterable[int] = ()) -> None:
        """See `Host.use_voters`."""
        new, old = set(voters), set(old_voters)
        if unknown := (new | old) - {self.id, *self.peers}:
            raise ValueError(f"a voter must be a server's number, not {min(map(repr, unknown))}")
        self._record("use_voters", Configuration(tuple(sorted(new)), tuple(sorted(old))))

    def _record(self, method: Method, *arguments: object) -> None:
        if len(self.effects) >= EFFECTS_MAX:
            raise Endless
        places = self.places
        if places is None and self.is_detailed:
            places = running_places(sys._getframe())  # noqa: SLF001  # it is documented
        self.effects.append(Effect(method, arguments, places or ()))


def _checked(value: object, kind: type) -> object:
    if not isinstance(value, kind):
        raise TypeError(f"the host needs a value of the type {kind.__name__}, not {value!r}")
    return value
