"""The commands of a replicated class as they appear in the log, and their results."""

from __future__ import annotations

import struct
from typing import Final, NamedTuple, TypeAlias

from msgspec.structs import replace

from huffleraft.machine.commands import Owner, Register, RegisterOwned, SessionStamp
from huffleraft.machine.format import Format, Index, Record, encode
from huffleraft.machine.results import Refused, Registered, SequencePassed, SessionUnknown

TIME: Final = struct.Struct(">d")
"""A time in seconds. In the log, the cluster's time follows each command."""

MESSAGE_LENGTH_MAX: Final = 2_000
"""The characters of an exception's message that reach the caller."""

_TIMESTAMP: Final = b"t"
"""Starts an entry of level 5, whose command follows the leader's Unix time."""


class Call(Record, frozen=True, tag=0):
    """Call *method* with *arguments*, as `methods.Method` packs them."""

    method: str
    arguments: bytes
    session: SessionStamp | None = None
    owner: Owner | None = None


class StrictCall(Call, frozen=True, tag=1):
    """A call from level 5 on, which marks the arguments that other versions may ignore."""

    needed: Index = 0
    """The arguments after this many have their default values."""


class Returned(Record, frozen=True, tag=0):
    """The method returned *value*, packed."""

    value: bytes
    index: int
    """The log index of the command, or of the state that was asked."""
    replayed: bool = False


class Raised(Record, frozen=True, tag=1):
    """The method raised *error*, an exception of this name."""

    error: str
    index: int
    replayed: bool = False


class RaisedWithMessage(Raised, frozen=True, tag=2):
    """The same for the caller, from level 5 on. A session keeps only the `Raised`."""

    message: str = ""


Command: TypeAlias = Call | StrictCall | Register | RegisterOwned
Outcome: TypeAlias = Returned | Raised | RaisedWithMessage
Result: TypeAlias = Outcome | Registered | SessionUnknown | SequencePassed | Refused

COMMANDS: Final[Format[Command]] = Format("command", Command)
_RESULTS: Final[Format[Result]] = Format("result", Result)
_KEPT: Final[Format[Returned | Raised]] = Format("kept answer", Returned | Raised)

_STRICT_CALL: Final = encode(StrictCall("", b""))[:3]  # the version, the array's size and the tag


class Timed(NamedTuple):
    """A command, and when the leader received it."""

    command: Command
    time: float
    timestamp: float
    """The Unix time, or 0 below level 5."""


def is_strict_call(command: bytes) -> bool:
    """Return whether *command* is an encoded `StrictCall`."""
    return command.startswith(_STRICT_CALL)


def encode_entry(command: bytes, time: float, timestamp: float | None = None) -> bytes:
    """Return the payload of the log entry for *command*."""
    prefix = b"" if timestamp is None else _TIMESTAMP + TIME.pack(timestamp)
    return prefix + command + TIME.pack(time)


def decode_entry(payload: bytes) -> Timed:
    """Undo `encode_entry`. Raises FrameInvalid."""
    start = len(_TIMESTAMP) + TIME.size if payload.startswith(_TIMESTAMP) else 0
    command = COMMANDS.decode(payload[start : -TIME.size])
    timestamp = TIME.unpack_from(payload, len(_TIMESTAMP))[0] if start else 0.0
    return Timed(command, TIME.unpack(payload[-TIME.size :])[0], timestamp)


def decode_result(data: bytes) -> Result:
    """The result in *data*; raises FrameInvalid if there is none."""
    return _RESULTS.decode(data)


def with_message(error: Exception, index: int) -> RaisedWithMessage:
    """Return the result of the method that raised *error* at *index*."""
    try:
        message = str(error)[:MESSAGE_LENGTH_MAX].encode(errors="backslashreplace").decode()
    except Exception as failure:  # noqa: BLE001  # a user's __str__ must not stop the node
        message = f"(its __str__ raised {type(failure).__name__})"
    return RaisedWithMessage(type(error).__name__, index, message=message)


def without_message(result: Result) -> Result:
    """Return the part of *result* that is the same on every node."""
    if isinstance(result, RaisedWithMessage):
        return Raised(result.error, result.index)
    return result


def as_replayed(answer: bytes) -> bytes:
    """Mark the *answer* that a session has kept as a repeated one."""
    return encode(replace(_KEPT.decode(answer), replayed=True))
