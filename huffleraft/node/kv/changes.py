"""The data types that transactions return and watches report: keys and their changes."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from huffleraft.node.kv.key_rows import KeyState


class KeyValue(msgspec.Struct, frozen=True, omit_defaults=True):
    """A key with its value and metadata at one point in time."""

    key: str
    value: bytes | None
    """The value, or None if values were not requested or the key was deleted."""
    version: int = 0
    """The number of writes to the key, including the one that created it. 0 for a deleted key."""
    index: int = 0
    """The log index of the key's last change."""
    created: int = 0
    """The log index at which the key was created."""
    lease: int = 0

    @classmethod
    def of(cls, key: str, state: KeyState, *, value: bool = True) -> KeyValue:
        """Build a `KeyValue` from a key's stored *state*. Omit the value if *value* is false."""
        return cls(key, state.value if value else None, *state[1:])


class Change(msgspec.Struct, frozen=True):
    """The changes that one log entry made to the watched keys."""

    index: int
    keys: tuple[KeyValue, ...]
    """The new state of each changed key. A deleted key has the value None."""


class Replaced(Change, frozen=True):
    """A `Change` that also includes the previous state of the changed keys."""

    previous: tuple[KeyValue, ...]
    """The state of each changed key before the change. Newly created keys are left out."""


def get_previous(change: Change) -> tuple[KeyValue, ...]:
    """Return the previous state of the changed keys, or () if *change* does not include it."""
    return change.previous if isinstance(change, Replaced) else ()
