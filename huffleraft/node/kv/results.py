"""The results of commands, and their encoding. Every node computes exactly the same bytes.

A session stores the result of its last command, and a retry of that command gets the stored result,
marked as replayed. Encoded results are therefore stored in rows and included in the state hash.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, TypeAlias

from msgspec.structs import replace

from huffleraft.node.kv.limits import Value
from huffleraft.node.kv.refusals import Subject, explain
from huffleraft.node.kv.transactions import Done, Fault
from huffleraft.node.machine.format import Format, Positive, Record, encode
from huffleraft.node.machine.results import Refused, Registered, SequencePassed, SessionUnknown


class Changed(Record, frozen=True, tag=0):
    """The result of a set, or of a compare-and-set that matched. The key has its new value."""

    index: Positive
    """The log index of this change."""
    version: Positive
    """The key's new version: the number of writes to it, including this one."""
    replayed: bool = False


class Removed(Record, frozen=True, tag=1):
    """The result of a delete. The key does not exist now."""

    index: Positive
    """The log index of the delete."""
    existed: bool
    """Whether the key existed before the delete."""
    replayed: bool = False


class CasMismatch(Record, frozen=True, tag=2):
    """The result of a compare-and-set that did not find the expected value.

    Nothing was changed. This result is falsy.
    """

    current: Value | None
    """The key's actual value, or None if the key did not exist."""
    version: Positive | None
    """The key's version, or None if the key did not exist."""
    index: Positive
    """The log index at which the values were compared."""
    changed_index: Positive | None
    """The log index of the key's last change, or None if the key did not exist."""
    replayed: bool = False

    def __bool__(self) -> Literal[False]:
        return False


class ConditionFailed(Record, frozen=True, tag=7):
    """The result of a `Conditional` command whose precondition failed. Nothing was changed."""

    version: Positive | None
    """The key's version, or None if the key did not exist."""
    index: Positive
    """The log index at which the precondition was checked."""
    changed_index: Positive | None
    """The log index of the key's last change, or None if the key did not exist."""
    replayed: bool = False

    def __bool__(self) -> Literal[False]:
        return False


class Transacted(Record, frozen=True, tag=8):
    """The result of a transaction that ran. It is truthy if the conditions held."""

    succeeded: bool
    """True if the conditions held and `then` ran, and False if `otherwise` ran."""
    steps: tuple[Done, ...]
    """The result of each step in the branch that ran."""
    index: Positive
    replayed: bool = False

    def __bool__(self) -> bool:
        return self.succeeded


class TransactionRefused(Record, frozen=True, tag=9):
    """The result of a transaction in which a step could not run. Nothing was changed."""

    fault: Fault
    detail: Subject | str
    """The key or lease that caused the refusal.

    At cluster version 4, this field holds the full error message instead.
    """
    index: Positive
    replayed: bool = False

    @property
    def why(self) -> str:
        """The human-readable reason why the transaction was refused."""
        return self.detail if isinstance(self.detail, str) else explain(self.fault, self.detail)


KeyResult: TypeAlias = (
    Changed | Removed | CasMismatch | ConditionFailed | Transacted | TransactionRefused
)
"""The results of commands that operate on keys. These are the results that a session stores."""

Result: TypeAlias = KeyResult | Registered | SessionUnknown | SequencePassed | Refused

_FORMAT: Format[Result] = Format("result", Result)
_ANSWER: Format[KeyResult] = Format("kept answer", KeyResult)


encode_result: Callable[[Result], bytes] = encode


decode_result = _FORMAT.decode
"""Decode a command's result. Raise FrameInvalid if the bytes are not a valid result."""


def as_replayed(answer: bytes) -> bytes:
    """Return a copy of the encoded result that a session stored, with `replayed` set to true.

    Raise FrameInvalid if *answer* cannot be decoded, which means that the session's row is damaged.
    """
    return encode(replace(_ANSWER.decode(answer), replayed=True))
