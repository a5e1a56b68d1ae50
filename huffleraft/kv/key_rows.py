"""What a key's row says, and the rows that the store keeps for itself.

A row has a value, how often it was changed, and where last.  From level 4 on a key also has the
index at which it was made, and perhaps a lease.  A row says that only where it does not go without
saying: then its version has the bit `_MORE`, and both stand behind its value.

| Key | Its value |
|--|--|
| `OWN` `l`, a lease | its TTL in seconds, 0 while it ends |
| `OWN` `q`, a lease | the key of the lock that it waits for or holds: `huffleraft.kv.leases` |
| `OWN` `k`, a lease, a key | nothing: the key has this lease |
| `OWN` `h`, an index | a part of the history, from that index on: `huffleraft.kv.history` |
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple

from huffleraft.codec.keys import OWN
from huffleraft.core.types import LogIndex
from huffleraft.ports import Row

_MORE: Final = 1 << 62
_TRAILER: Final = Struct(">Qq")
_LEASE_BYTES: Final = 8
_NO_LEASE: Final = bytes(_LEASE_BYTES)

UNKNOWN_INDEX: Final = 1
"""Where a key was made that was changed before the cluster came to level 4, by what is told."""


class KeyState(NamedTuple):
    """All that is known of a key that is there."""

    value: bytes
    version: int
    """Changes since it was made, itself included."""
    changed: LogIndex
    """The log index of its last change."""
    created: LogIndex
    """That of the change which made it."""
    lease: int = 0
    """The lease that it ends with; 0 is none."""


def state_of(row: Row) -> KeyState:
    """What *row* says."""
    value, version, index = row
    if version < _MORE:
        return KeyState(value, version, index, _usually_created(version, index))
    created, lease = _TRAILER.unpack_from(value, len(value) - _TRAILER.size)
    return KeyState(value[: -_TRAILER.size], version - _MORE, index, created, lease)


def with_value(current: Row | None, value: bytes, index: LogIndex) -> Row:
    """The row of a key that had *current* and is given *value*, and no lease, at *index*.

    It says what `row_of` would, and is the way of nearly every write.
    """
    if current is None:
        return Row(value, 1, index)
    before, version, changed = current
    if version == 1:
        return Row(value + _TRAILER.pack(changed, 0), 2 | _MORE, index)
    if version < _MORE:
        return Row(value, version + 1, index)
    return Row(value + before[-_TRAILER.size : -_LEASE_BYTES] + _NO_LEASE, version + 1, index)


def row_of(state: KeyState) -> Row:
    """The row that says so."""
    value, version, index, created, lease = state
    if not lease and created == _usually_created(version, index):
        return Row(value, version, index)
    return Row(value + _TRAILER.pack(created, lease), version | _MORE, index)


def version_of(row: Row) -> int:
    """How often its key was changed."""
    return row.version & ~_MORE


def lease_of(row: Row) -> int:
    """The lease that its key has; 0 is none."""
    if row.version < _MORE or row.value.endswith(_NO_LEASE):
        return 0
    return state_of(row).lease


def _usually_created(version: int, index: LogIndex) -> LogIndex:
    return index if version == 1 else UNKNOWN_INDEX


def plain(row: Row) -> tuple[bytes, int, LogIndex]:
    """The value, the version and the index of *row*, as they are told."""
    value, version, index = row
    return row if version < _MORE else (value[: -_TRAILER.size], version - _MORE, index)


def without_value(row: Row) -> Row:
    """*row* with an empty value."""
    return row_of(state_of(row)._replace(value=b""))


def moved(row: Row, entries: int) -> Row:
    """*row* as if the log had had *entries* more before it was made."""
    if row.version < _MORE:
        return row._replace(changed_index=row.changed_index + entries)
    state = state_of(row)
    created = state.created + entries
    return row_of(state._replace(changed=state.changed + entries, created=created))


# The store's own rows.

HISTORY: Final = OWN + "h"
LEASES: Final = OWN + "l"
TICKETS: Final = OWN + "q"


def lease_row(lease: int) -> str:
    """The key of the row of *lease*."""
    return f"{LEASES}{_hex(lease)}"


def ticket_row(lease: int) -> str:
    """The key of the row that says which lock *lease* waits for or holds."""
    return f"{TICKETS}{_hex(lease)}"


def keys_of_lease(lease: int) -> str:
    """How the rows begin that name the keys of *lease*."""
    return f"{OWN}k{_hex(lease)}"


def lease_in(key: str) -> int:
    """Return the lease id in the key of a lease row or a ticket row."""
    return int.from_bytes(bytes.fromhex(key[len(LEASES) :]), signed=True)


def _hex(lease: int) -> str:
    return lease.to_bytes(_LEASE_BYTES, signed=True).hex()
