"""Limits on keys, values and transactions, and the checks made before a command is proposed.

Like those in `machine.limits`, these limits are part of the command format. They cannot change
without a new version of that format.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from huffleraft.errors import BadRequest, InvalidKey, ValueTooLarge

KEY_BYTES_MAX: Final = 4096
"""The maximum length of a key in bytes of UTF-8. A key cannot be empty."""

BOUND_BYTES_MAX: Final = KEY_BYTES_MAX + 1
"""The maximum length of a range bound in bytes.

This is one byte more than the longest key, because the exclusive end of a single-key range is the
key followed by a NUL byte.
"""

VALUE_BYTES_MAX: Final = 1 << 20
"""The maximum length of a value in bytes. A value may be empty."""

SMALL_BYTES: Final = 64 << 10
"""Work on at most this many bytes does not queue behind larger work. This affects no result."""

CONDITIONS_MAX: Final = 64
"""The maximum number of log indexes in the precondition of a `Conditional` command."""

Key: TypeAlias = Annotated[str, msgspec.Meta(min_length=1)]
"""A key. Its size limit in bytes is checked separately, because msgspec counts characters."""

Value: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=VALUE_BYTES_MAX)]


def check_key(key: str) -> None:
    """Raise InvalidKey unless *key* is a string of 1 to 4,096 bytes of UTF-8.

    A key with a lone surrogate is invalid: a Python string can contain one, but UTF-8 cannot.
    """
    why = key_fault(key)
    if why is not None:
        raise InvalidKey(why)


def check_watched(key: str | None, prefix: str) -> None:
    """Raise BadRequest if a watch names both a *key* and a *prefix*."""
    if key is not None and prefix:
        raise BadRequest("a watch takes either a key or a prefix, not both")


def key_fault(key: object) -> str | None:
    """Return why *key* is invalid, as a clause for an error message, or None if it is valid."""
    if not isinstance(key, str):
        return f"it is a {type(key).__name__}; expected a string"
    if not key:
        return f"it is empty; expected 1 to {KEY_BYTES_MAX} bytes of UTF-8"
    if len(key) > KEY_BYTES_MAX:  # Too long in any case, so skip the cost of encoding it.
        size = f"at least {len(key)}"
    elif key.isascii():
        return None
    else:
        try:
            encoded = len(key.encode())
        except UnicodeEncodeError:
            return "it contains a lone surrogate, which cannot be encoded as UTF-8"
        if encoded <= KEY_BYTES_MAX:
            return None
        size = str(encoded)
    return f"it has {size} bytes and {KEY_BYTES_MAX} are allowed; use a shorter one"


def check_value(value: bytes) -> None:
    """Raise TypeError if *value* is not bytes, and ValueTooLarge if it is longer than 1 MiB.

    Without the type check, a string would be encoded as a MessagePack string, and the nodes would
    refuse the command only after it was committed.
    """
    if not isinstance(value, bytes):
        raise TypeError(f"a value is bytes, not {type(value).__name__}; encode it first")
    if len(value) > VALUE_BYTES_MAX:
        raise ValueTooLarge(len(value), VALUE_BYTES_MAX)


STEPS_MAX: Final = 128
"""The maximum number of conditions and steps in a transaction.

The total includes both branches and all nested transactions.
"""

NESTED_MAX: Final = 3
"""The maximum depth to which transactions may be nested."""

RANGE_KEYS_MAX: Final = 10_000
"""The maximum number of keys that one step of a transaction may read, compare or delete.

A node applies a transaction all at once, so a larger step could delay its heartbeats.
"""

RANGE_KEY_BYTES_MAX: Final = 4 << 20
"""The maximum total size in bytes of the keys, without values, in one step of a transaction.

The limit exists because the history of changes stores every changed key.
"""

TRANSACTION_KEYS_MAX: Final = 20_000
"""The maximum number of keys in all ranges of a transaction, and in the leases that it ends.

A key counts each time that it is covered. There is room to compare a full range and to delete it,
and for the leases that a leader ends in one entry.
"""

TRANSACTION_VALUE_BYTES_MAX: Final = 64 << 20
"""The maximum total size of the values in those ranges. Each is read, even if not returned."""

TRANSACTION_KEPT_BYTES_MAX: Final = 8 << 20
"""The maximum total size of the key names in those ranges, and of the values that puts keep.

The history of changes may have to store all of these, although the command does not contain them.
"""

READ_BYTES_MAX: Final = 1 << 20
"""The maximum total size of the keys and values that a transaction returns.

The limit exists because the client's session stores the result.
"""

LEASE_SECONDS_MAX: Final = 10 * 365 * 24 * 3600
"""The maximum TTL of a lease."""

LEASE_IDS: Final = 1 << 53
"""Generated lease ids stay below this bound, so that JavaScript can represent them exactly."""

LEASE_KEYS_AT_ONCE: Final = 1_000
"""The maximum number of keys that one log entry deletes when a lease is revoked.

If the lease has more keys, later log entries delete the rest.
"""
