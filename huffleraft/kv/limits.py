"""What keys and values may be, and the checks made before anything is proposed.

Like those of `machine.limits`, these numbers are constants of the command format's version.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from huffleraft.errors import BadRequest, InvalidKey, ValueTooLarge

KEY_BYTES_MAX: Final = 4096
"""Bytes of a key's UTF-8.  A key has at least one."""

BOUND_BYTES_MAX: Final = KEY_BYTES_MAX + 1
"""Bytes of the end of a range: next to a key comes itself with a NUL."""

VALUE_BYTES_MAX: Final = 1 << 20
"""Bytes of a value.  It may be empty."""

CONDITIONS_MAX: Final = 64
"""Indexes that one condition may name."""

Key: TypeAlias = Annotated[str, msgspec.Meta(min_length=1)]
"""Checked in bytes by its owner: MessagePack counts characters here."""

Value: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=VALUE_BYTES_MAX)]


def check_key(key: str) -> None:
    """Accept a key of 1 to 4,096 bytes of UTF-8; raises InvalidKey for any other.

    A lone surrogate, which Python's text may hold and UTF-8 may not, makes a key invalid.
    """
    why = key_fault(key)
    if why is not None:
        raise InvalidKey(why)


def check_watched(key: str | None, prefix: str) -> None:
    """Raise BadRequest if a watch names both a *key* and a *prefix*."""
    if key is not None and prefix:
        raise BadRequest("watch a key or a prefix, and not both")


def key_fault(key: object) -> str | None:
    """What is wrong with *key*, as the end of a sentence; None if nothing is."""
    if not isinstance(key, str):
        return f"it is a {type(key).__name__}; give it as text"
    if not key:
        return f"it is empty; 1 to {KEY_BYTES_MAX} bytes of UTF-8 are expected"
    if len(key) > KEY_BYTES_MAX:  # at least as many bytes; looked at before encoding them
        size = f"at least {len(key)}"
    elif key.isascii():
        return None
    else:
        try:
            encoded = len(key.encode())
        except UnicodeEncodeError:
            return "it holds a lone surrogate, which UTF-8 cannot; use text that can be encoded"
        if encoded <= KEY_BYTES_MAX:
            return None
        size = str(encoded)
    return f"it has {size} bytes and {KEY_BYTES_MAX} are allowed; use a shorter one"


def check_value(value: bytes) -> None:
    """Accept bytes up to 1 MiB; raises ValueTooLarge for more, TypeError for anything else.

    The type is looked at because text would be encoded as text, and then refused by every node
    only after it was committed.
    """
    if not isinstance(value, bytes):
        raise TypeError(f"a value is bytes, not {type(value).__name__}; encode it first")
    if len(value) > VALUE_BYTES_MAX:
        raise ValueTooLarge(len(value), VALUE_BYTES_MAX)


STEPS_MAX: Final = 128
"""Conditions and steps of a transaction, of both branches and of those inside it."""

NESTED_MAX: Final = 3
"""How deep transactions may stand inside each other."""

RANGE_KEYS_MAX: Final = 10_000
"""Keys that one step of a transaction may read, compare or delete.  Every node applies it in one
go, and a heartbeat must not wait for it."""

RANGE_KEY_BYTES_MAX: Final = 4 << 20
"""Bytes of those keys' names, which the history of changes holds."""

READ_BYTES_MAX: Final = 1 << 20
"""Bytes of keys and values that a transaction may answer: its session keeps them."""

LEASE_SECONDS_MAX: Final = 10 * 365 * 24 * 3600
"""The longest term of a lease."""

LEASE_IDS: Final = 1 << 53
"""Generated lease ids are below this, so that JavaScript reads them exactly."""

LEASE_KEYS_AT_ONCE: Final = 1_000
"""Keys that end with their lease in one entry of the log; the next entry ends more."""
