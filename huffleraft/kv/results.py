"""What became of a command, as the bytes that every node computes alike.

Under a session the last result is kept and given again to a repeat, marked as replayed, so
these bytes also lie in the rows and count in the state hash.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, TypeAlias

from msgspec.structs import replace

from huffleraft.kv.limits import Value
from huffleraft.kv.refusals import Subject, explain
from huffleraft.kv.transactions import Done, Fault
from huffleraft.machine.format import Format, Positive, Record, encode
from huffleraft.machine.results import Refused, Registered, SequencePassed, SessionUnknown


class Changed(Record, frozen=True, tag=0):
    """The key has its new value: a set, or a cas that matched."""

    index: Positive
    """The log index of this change."""
    version: Positive
    """Changes since the key was made, this one included."""
    replayed: bool = False


class Removed(Record, frozen=True, tag=1):
    """The key is not there now."""

    index: Positive
    """The log index at which it was not there."""
    existed: bool
    """Whether it was there before."""
    replayed: bool = False


class CasMismatch(Record, frozen=True, tag=2):
    """The key had another value than the one expected; nothing was changed, so this is false."""

    current: Value | None
    """The value it had; None where it was missing."""
    version: Positive | None
    """Its version; None where it was missing."""
    index: Positive
    """The log index at which they were compared."""
    changed_index: Positive | None
    """The log index of that value's own change; None where it was missing."""
    replayed: bool = False

    def __bool__(self) -> Literal[False]:
        return False


class ConditionFailed(Record, frozen=True, tag=7):
    """The key's last change was another than the command named; nothing was changed."""

    version: Positive | None
    """Its version; None where the key is missing."""
    index: Positive
    """The log index at which it was looked at."""
    changed_index: Positive | None
    """The log index of its last change; None where it is missing."""
    replayed: bool = False

    def __bool__(self) -> Literal[False]:
        return False


class Transacted(Record, frozen=True, tag=8):
    """A transaction has run."""

    succeeded: bool
    """Whether its conditions held, and so which branch was done."""
    steps: tuple[Done, ...]
    """What each step of that branch came to."""
    index: Positive
    replayed: bool = False

    def __bool__(self) -> bool:
        return self.succeeded


class TransactionRefused(Record, frozen=True, tag=9):
    """A step of it could not be done, so nothing was."""

    fault: Fault
    detail: Subject | str
    """A sentence at level 4."""
    index: Positive
    replayed: bool = False

    @property
    def why(self) -> str:
        """The message for the caller."""
        return self.detail if isinstance(self.detail, str) else explain(self.fault, self.detail)


KeyResult: TypeAlias = (
    Changed | Removed | CasMismatch | ConditionFailed | Transacted | TransactionRefused
)
"""What a command about keys comes to: the answers that a session keeps."""

Result: TypeAlias = KeyResult | Registered | SessionUnknown | SequencePassed | Refused

_FORMAT: Format[Result] = Format("result", Result)
_ANSWER: Format[KeyResult] = Format("kept answer", KeyResult)


encode_result: Callable[[Result], bytes] = encode


decode_result = _FORMAT.decode
"""Raises FrameInvalid with one sentence where the bytes are no result."""


def as_replayed(answer: bytes) -> bytes:
    """The kept *answer* of a session's last command, marked as given again.

    Raises FrameInvalid if it is no such answer: the session's row is damaged.
    """
    return encode(replace(_ANSWER.decode(answer), replayed=True))
