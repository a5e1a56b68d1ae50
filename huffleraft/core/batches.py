"""Choosing the entries for one AppendEntries request.  §10.2.2"""

from __future__ import annotations

from huffleraft.core.configuration import Configuration
from huffleraft.core.decisions import Budget
from huffleraft.core.log import Entry
from huffleraft.core.state import Progress, Replicate, Server

_RECORD_OVERHEAD = 128
"""An ample estimate of the bytes that encoding adds to each member of a configuration."""


def next_batch(server: Server, progress: Progress, budget: Budget) -> tuple[Entry, ...]:
    """Return as many of a peer's next entries as the limits and the *budget* allow.

    An entry is never split, so the first one is included however large it is. The limits are
    higher for a peer that lacks committed entries, so that it can gain on the writes. Probes keep
    the normal limits, because a probe may be rejected.
    """
    most_entries, most_bytes = budget
    if most_entries <= 0:
        return ()
    limits, first = server.limits, progress.next_index
    limit, byte_limit = limits.entries_per_append, limits.bytes_per_append
    if first <= server.commit_index and isinstance(progress.mode, Replicate):
        limit, byte_limit = limits.catch_up_entries, limits.catch_up_bytes
    last, byte_limit = first + min(limit, most_entries) - 1, min(byte_limit, most_bytes)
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
