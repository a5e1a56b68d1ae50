"""Checksums for stored data.

SQLite detects torn writes and TCP detects damaged packets, but neither detects a bit that flips on
disk. Each stored record therefore has a 16-byte BLAKE2b checksum of its values. The checksum also
depends on the kind of record, so a row that is copied to another table fails the check. A log
entry that is moved to another index also fails it. Checksums detect accidental damage, not forgery.

The checksums of the Raft log form a hash chain, in which each checksum covers the previous one. The
chain breaks if a batch of entries is replaced by an older version or is lost from the middle of the
log.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from hashlib import blake2b

import msgspec

CHECKSUM_BYTES = 16

_encode = msgspec.msgpack.Encoder().encode


def checksum(kind: str, *values: int | str | bytes | bool | None) -> bytes:
    """Return the checksum of a record's *values*.

    *kind* names the type of record, and must be at most 16 bytes long.
    """
    return checksum_for(kind)(values)


@cache
def checksum_for(kind: str) -> Callable[[tuple[object, ...]], bytes]:
    """Return `checksum` for one *kind*, as a function of a tuple. It is faster in a loop."""
    new_hasher = blake2b(digest_size=CHECKSUM_BYTES, person=kind.encode()).copy

    def of(values: tuple[object, ...]) -> bytes:
        hasher = new_hasher()
        hasher.update(_encode(values))
        return hasher.digest()

    return of


def chain(previous: bytes, first_index: int, last_index: int, blob: bytes) -> bytes:
    """Return the checksum of *blob*, an encoded batch of log entries.

    The result also covers *previous*, the checksum of the preceding batch.
    """
    hasher = blake2b(previous, digest_size=CHECKSUM_BYTES, person=b"entries")
    hasher.update(first_index.to_bytes(8, "big") + last_index.to_bytes(8, "big"))
    hasher.update(blob)
    return hasher.digest()


def genesis(cluster_id: str, node_id: str) -> bytes:
    """Return the initial value of a log's checksum chain.

    The value is different for every node, so a log that was copied from another node fails its
    checksums.
    """
    return checksum("genesis", cluster_id, node_id)
