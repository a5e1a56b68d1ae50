"""How a key is stored in a row, and the internal rows that the store uses for itself.

A row has a value, a version (the number of writes) and the log index of its last change. From
cluster version 4 on, a key also has a creation index and may have a lease. These two fields are
stored only if they cannot be inferred from the rest of the row. In that case they are appended to
the value as a trailer, and a flag bit is set in the version.

The keys of internal rows start with `OWN`, followed by a letter:

| Rest of the key | Value |
|--|--|
| `l`, lease id | the lease's TTL in seconds, or 0 while its keys are being deleted |
| `q`, lease id | the key of the lock that the lease waits for or holds (see `leases`) |
| `k`, lease id, key | empty; the row records that the key is attached to the lease |
| `o` | the offset of generated lease ids, which depends on the cluster's identity |
| `h`, log index | the part of the history that starts at that index (see `history`) |
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple

from huffleraft.core.types import LogIndex
from huffleraft.node.codec.keys import OWN
from huffleraft.node.ports import Row

_HAS_TRAILER: Final = 1 << 62
_TRAILER: Final = Struct(">Qq")
_LEASE_BYTES: Final = 8
_NO_LEASE: Final = bytes(_LEASE_BYTES)

UNKNOWN_INDEX: Final = 1
"""The creation index reported for a key whose real creation index is unknown.

Before cluster version 4, the store did not record when a key was created. The creation index is
therefore unknown for any key that was overwritten before the upgrade to version 4.
"""


class KeyState(NamedTuple):
    """The value and metadata of an existing key, decoded from its row."""

    value: bytes
    version: int
    """The number of writes to the key, including the one that created it."""
    changed: LogIndex
    """The log index of the key's last change."""
    created: LogIndex
    """The log index at which the key was created."""
    lease: int = 0
    """The id of the lease that the key is attached to, or 0 if it has none."""


def decode_row(row: Row) -> KeyState:
    """Decode a key's row."""
    value, version, index = row
    if version < _HAS_TRAILER:
        return KeyState(value, version, index, _infer_created(version, index))
    created, lease = _TRAILER.unpack_from(value, len(value) - _TRAILER.size)
    return KeyState(value[: -_TRAILER.size], version - _HAS_TRAILER, index, created, lease)


def with_value(current: Row | None, value: bytes, index: LogIndex) -> Row:
    """Return the new row of a key that is set to *value* at log index *index*.

    *current* is the key's row before the write. The new row has no lease. This function is a fast
    path that nearly every write takes, and it returns the same row as `encode_row` would.
    """
    if current is None:
        return Row(value, 1, index)
    before, version, changed = current
    if version == 1:
        return Row(value + _TRAILER.pack(changed, 0), 2 | _HAS_TRAILER, index)
    if version < _HAS_TRAILER:
        return Row(value, version + 1, index)
    return Row(value + before[-_TRAILER.size : -_LEASE_BYTES] + _NO_LEASE, version + 1, index)


def encode_row(state: KeyState) -> Row:
    """Encode a key's state as a row."""
    value, version, index, created, lease = state
    if not lease and created == _infer_created(version, index):
        return Row(value, version, index)
    return Row(value + _TRAILER.pack(created, lease), version | _HAS_TRAILER, index)


def get_version(row: Row) -> int:
    """Return the version of the key in *row*.

    The stored version has a flag bit set if metadata is appended to the value. This function clears
    that bit in the version that it returns.
    """
    return row.version & ~_HAS_TRAILER


def get_lease(row: Row) -> int:
    """Return the id of the lease that the key in *row* is attached to, or 0 if it has none."""
    if row.version < _HAS_TRAILER or row.value.endswith(_NO_LEASE):
        return 0
    return decode_row(row).lease


def _infer_created(version: int, index: LogIndex) -> LogIndex:
    return index if version == 1 else UNKNOWN_INDEX


def plain(row: Row) -> tuple[bytes, int, LogIndex]:
    """Return the value, version and index of *row* as clients see them, without other metadata."""
    value, version, index = row
    return (
        row if version < _HAS_TRAILER else (value[: -_TRAILER.size], version - _HAS_TRAILER, index)
    )


def without_value(row: Row) -> Row:
    """Return a copy of *row* with an empty value and the same metadata."""
    return encode_row(decode_row(row)._replace(value=b""))


def shift_indexes(row: Row, entries: int) -> Row:
    """Return a copy of *row* with its log indexes increased by *entries*."""
    if row.version < _HAS_TRAILER:
        return row._replace(changed_index=row.changed_index + entries)
    state = decode_row(row)
    created = state.created + entries
    return encode_row(state._replace(changed=state.changed + entries, created=created))


# The keys of the store's internal rows.

HISTORY: Final = OWN + "h"
LEASES: Final = OWN + "l"
LEASE_OFFSET: Final = OWN + "o"
TICKETS: Final = OWN + "q"


def lease_row(lease: int) -> str:
    """Return the key of the row that stores *lease*."""
    return f"{LEASES}{_hex(lease)}"


def ticket_row(lease: int) -> str:
    """Return the key of *lease*'s ticket row, which names the lock that it holds or waits for."""
    return f"{TICKETS}{_hex(lease)}"


def lease_keys_prefix(lease: int) -> str:
    """Return the key prefix of the rows that list the keys attached to *lease*."""
    return f"{OWN}k{_hex(lease)}"


def parse_lease_id(key: str) -> int:
    """Return the lease id in *key*, which must have been built by `lease_row` or `ticket_row`."""
    return int.from_bytes(bytes.fromhex(key[len(LEASES) :]), signed=True)


def _hex(lease: int) -> str:
    return lease.to_bytes(_LEASE_BYTES, signed=True).hex()
