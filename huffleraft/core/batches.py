"""Choosing the entries for one AppendEntries request.  §10.2.2"""

from __future__ import annotations

from huffleraft.core.configuration import Configuration
from huffleraft.core.decisions import Budget
from huffleraft.core.log import Entry
from huffleraft.core.state import Server
from huffleraft.core.types import LogIndex

_RECORD_OVERHEAD = 128
"""An ample estimate of the bytes that encoding adds to each member of a configuration."""


def next_batch(server: Server, first: LogIndex, budget: Budget) -> tuple[Entry, ...]:
    """Return as many entries, starting at *first*, as the limits and the *budget* allow.

    An entry is never split, so the first one is included however large it is.
    """
    most_entries, most_bytes = budget
    if most_entries <= 0:
        return ()
    last = first + min(most_entries, server.limits.entries_per_append) - 1
    byte_limit = min(most_bytes, server.limits.bytes_per_append)
    entries = server.log.between(first, last)
    has_no_configuration = server.membership.index < first
    if has_no_configuration and server.log.bytes_between(first, last) <= byte_limit:
        return entries
    size = 0
    for count, entry in enumerate(entries):
        size += size_in_request(entry)
        if count and size > byte_limit:
            return entries[:count]
    return entries


def size_in_request(entry: Entry) -> int:
    """Return the size of a command, or an ample estimate for a configuration with identities.

    Such a configuration can be large, because it lists the past members too.
    """
    payload = entry.payload
    if not (isinstance(payload, Configuration) and payload.identities):
        return entry.size
    records = (*payload.addresses, *payload.identities.storages)
    return sum([_RECORD_OVERHEAD + len(f"{node}{value}".encode()) for node, value in records])
