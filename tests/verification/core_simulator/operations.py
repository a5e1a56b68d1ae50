"""The clients' operations, as they appear in a history and as key-value commands."""

from __future__ import annotations

from dataclasses import dataclass, field
from random import Random
from typing import cast

from huffleraft.node.kv.commands import Cas, Delete, KeyCommand, Set, encode_command
from huffleraft.node.kv.results import CasMismatch, Changed, Removed, decode_result
from huffleraft.node.machine.commands import SessionStamp
from jepsen_lite.history import MISMATCH, EventType
from jepsen_lite.support.values import Key, Observed, Value
from tests.verification.core_simulator.judging import ONCE_PREFIX

HOT_KEYS = ("a", "b", "c")
"""So few keys that clients always contend for them."""
_KINDS = ["read"] * 8 + ["write"] * 6 + ["cas"] * 4 + ["delete"] + ["once"] * 2


@dataclass(frozen=True, slots=True)
class Operation:
    """One client operation: its type *f*, its *key*, and the value that the history records."""

    f: str
    key: str
    value: object = None

    def command(self, stamp: SessionStamp | None) -> bytes:
        """Return the encoded command for this operation."""
        return encode_command(self._command(stamp))

    def _command(self, stamp: SessionStamp | None) -> KeyCommand:
        match self.f:
            case "write":
                return Set(self.key, _written(self.value), stamp)
            case "cas":
                old, new = cast("tuple[Value, str]", self.value)
                return Cas(self.key, None if old is None else _written(old), _written(new), stamp)
            case _:
                return Delete(self.key, stamp)


@dataclass(frozen=True, slots=True)
class Heard:
    """The outcome of one attempt.

    `FAIL` means that it had no effect, and *leader* may then name the leader. `INFO` means that the
    outcome is unknown.
    """

    type: EventType
    value: Value = None
    error: str | None = None
    observed: Observed | None = None
    leader: str | None = None
    version: int | None = None


DOUBT = Heard(EventType.INFO)


def heard(result: bytes) -> Heard:
    """Translate a command's *result* into an outcome.

    If the session has expired or moved on, the outcome is unknown: an earlier attempt may have
    succeeded.
    """
    match decode_result(result):
        case Changed(version=version):
            return Heard(EventType.OK, version=version)
        case Removed():
            return Heard(EventType.OK)
        case CasMismatch(current=current):
            seen = Observed(None if current is None else current.decode())
            return Heard(EventType.FAIL, error=MISMATCH, observed=seen)
        case _:
            return DOUBT


def _written(value: object) -> bytes:
    return str(value).encode()


@dataclass(slots=True)
class Mixer:
    """Generates the operations of one client.

    Values are unique, so a read identifies the write that it saw. A compare-and-set expects the
    value that its client saw last, so it succeeds often enough.
    """

    dice: Random
    seen: dict[Key, Value] = field(default_factory=dict)

    def next(self, process: int, number: int) -> Operation:
        """Return a random operation. *process* and *number* make its value unique."""
        kind, key = self.dice.choice(_KINDS), self.dice.choice(HOT_KEYS)
        value = f"{process}.{number}"
        match kind:
            case "once":
                return Operation("write", f"{ONCE_PREFIX}{value}", value)
            case "write":
                return Operation("write", key, value)
            case "cas":
                return Operation("cas", key, (self.seen.get(key), value))
            case _:
                return Operation(kind, key)

    def saw(self, operation: Operation, end: Heard) -> None:
        """Remember the key's current value, if the outcome *end* of *operation* reveals it."""
        if end.observed is not None:
            self.seen[operation.key] = end.observed.value
        elif end.type is EventType.OK:
            value = operation.value
            match operation.f:
                case "read":
                    self.seen[operation.key] = end.value
                case "cas":
                    self.seen[operation.key] = cast("tuple[Value, str]", value)[1]
                case _:
                    self.seen[operation.key] = cast("Value", value)
