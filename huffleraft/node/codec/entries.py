"""Encode a batch of log entries as an array of [term, payload] pairs.

Indexes are not encoded. They are consecutive, and the first index comes from the database row or
from the message's `prev_log_id`. A batch with a gap therefore cannot be represented.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated

import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex, Term
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.fields import NUMBER_MAX, UNREADABLE, Number
from huffleraft.node.codec.snapshots import (
    AnyConfigurationFields,
    ConfigurationFields,
    build_configuration,
    configuration_fields,
)

ENTRIES_MAX = 1 << 16
"""The maximum number of entries in a batch.

This limits memory use, because an entry that is encoded in a few bytes takes about 100 bytes once
it is decoded.
"""

PayloadFields = bytes | AnyConfigurationFields | None
"""An entry's payload: bytes for a command, an array for a configuration, or nil for a no-op."""

BatchFields = Annotated[list[tuple[Number, PayloadFields]], msgspec.Meta(max_length=ENTRIES_MAX)]
"""An encoded batch of entries. msgspec checks the length before it allocates the list."""


class _BatchAndCommit(msgspec.Struct, forbid_unknown_fields=True):
    """A stored batch, and the node's commit index when it stored that batch (version 9+)."""

    committed: Number = msgspec.field(name="c")
    entries: BatchFields = msgspec.field(name="e")


_encode = msgspec.msgpack.Encoder().encode
_decoder = msgspec.msgpack.Decoder(BatchFields | _BatchAndCommit)


def entry_fields(entries: Iterable[Entry]) -> list[tuple[Term, PayloadFields]]:
    """Convert *entries* to (term, payload) pairs that msgspec can encode."""
    return [
        (one.term, configuration_fields(one.payload))
        if isinstance(one.payload, Configuration)
        else (one.term, one.payload)
        for one in entries
    ]


def build_entries(
    fields: BatchFields, first_index: LogIndex, lowest: Term, highest: Term
) -> tuple[Entry, ...]:
    """Build entries from the decoded *fields*, numbering them from *first_index*.

    The terms must lie between *lowest* and *highest*, and must not decrease. No index may exceed
    `NUMBER_MAX`. Raise FrameInvalid if the entries break one of these rules.
    """
    if first_index + len(fields) - 1 > NUMBER_MAX:
        raise FrameInvalid(f"an entry's index exceeds the maximum of {NUMBER_MAX}")
    entries = []
    index = first_index
    for term, payload in fields:
        if not lowest <= term <= highest:
            raise FrameInvalid(
                f"entry {index} has term {term}, but it must be between {lowest} and {highest}: "
                "terms must not decrease or exceed the sender's term"
            )
        lowest = term
        if isinstance(payload, ConfigurationFields):
            entries.append(Entry(term, index, build_configuration(payload)))
        else:
            entries.append(Entry(term, index, payload))
        index += 1
    return tuple(entries)


def pack_entries(entries: Iterable[Entry], committed: LogIndex = 0) -> bytes:
    """Encode *entries*, which must have consecutive indexes, and any commit index as one batch."""
    fields = entry_fields(entries)
    return _encode(_BatchAndCommit(committed, fields) if committed else fields)


def unpack_batch(
    first_index: LogIndex, blob: bytes | memoryview
) -> tuple[tuple[Entry, ...], LogIndex]:
    """Return the entries of *blob*, which starts at *first_index*, and its commit index or 0.

    Raise FrameInvalid if it is malformed.
    """
    try:
        batch = _decoder.decode(blob)
    except UNREADABLE as error:
        raise FrameInvalid(f"not a valid batch of entries: {error}") from error
    fields, committed = (batch, 0) if isinstance(batch, list) else (batch.entries, batch.committed)
    return build_entries(fields, first_index, 1, NUMBER_MAX), committed
