"""The log on disk: rows that hold a batch of entries each, chained by their checksums.

A row costs SQLite the same whether it holds one entry or a hundred, so entries that were
written together stay together.  Only what removes part of a batch has to open it:

- a truncation rewrites the batch it cuts through;
- a new base *leaves* the batch it cuts through as it is, because the checksums of all later
  batches stand on it; the entries at or below the base are skipped when the log is read.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from sqlalchemy import Connection, bindparam, delete, insert, select, update

from huffleraft.codec.checksums import chain
from huffleraft.codec.entries import ENTRIES_MAX, pack_entries, unpack_entries
from huffleraft.core.log import Entry, bytes_of
from huffleraft.core.types import EntryId, LogIndex, Term
from huffleraft.errors import FrameInvalid, StorageCorrupt
from huffleraft.store import metadata
from huffleraft.store.database import PAGE_BYTES, Database
from huffleraft.store.directory import DATABASE
from huffleraft.store.schema import base as base_table
from huffleraft.store.schema import compiled, log

BATCH_BYTES_MAX = 4 << 20
"""Bytes of commands in one row, unless a single command is larger."""


@dataclass(frozen=True, slots=True)
class Tail:
    """Where the log ends, and the checksum that the next batch follows."""

    index: LogIndex
    checksum: bytes


_append = compiled(insert(log))
_delete_from = delete(log).where(log.c.first_index >= bindparam("i"))
_delete_up_to = delete(log).where(log.c.last_index <= bindparam("i"))
_rows = compiled(select(log).order_by(log.c.first_index))
_last_row = select(log).order_by(log.c.first_index.desc()).limit(1)
_checksum_before = (
    select(log.c.seal)
    .where(log.c.first_index < bindparam("i"))
    .order_by(log.c.first_index.desc())
    .limit(1)
)
_last_checksum_up_to = (
    select(log.c.seal)
    .where(log.c.last_index <= bindparam("i"))
    .order_by(log.c.first_index.desc())
    .limit(1)
)
_rewrite = (
    update(log)
    .where(log.c.first_index == bindparam("i"))
    .values(
        last_index=bindparam("last"), entries=bindparam("packed"), seal=bindparam("new_checksum")
    )
)


def split(entries: tuple[Entry, ...]) -> Iterator[tuple[Entry, ...]]:
    """*entries* in batches that a row may hold; nearly always one."""
    if len(entries) <= ENTRIES_MAX and bytes_of(entries) <= BATCH_BYTES_MAX:
        yield entries
        return
    start = size = 0
    for position, entry in enumerate(entries):
        size += entry.size
        if position > start and (size > BATCH_BYTES_MAX or position - start == ENTRIES_MAX):
            yield entries[start:position]
            start, size = position, entry.size
    yield entries[start:]


def append(database: Database, tail: Tail, entries: tuple[Entry, ...]) -> tuple[Tail, int]:
    """Write *entries* as one row after *tail*; the new tail, and about how many pages it took.

    Raises ValueError if they do not follow.
    """
    first, last = entries[0].index, entries[-1].index
    if first != tail.index + 1:
        raise ValueError(f"entry {first} does not follow the log's last, {tail.index}")
    blob = pack_entries(entries)
    checksum = chain(tail.checksum, first, last, blob)
    database.execute(_append, (first, last, blob, checksum))
    return Tail(last, checksum), 2 + len(blob) // PAGE_BYTES


def truncate(connection: Connection, first_removed: LogIndex) -> Tail:
    """Remove all entries from *first_removed* on; the new tail, which is the base at least."""
    base, follows = metadata.read_base(connection)
    if first_removed <= base.index + 1:
        # A batch that the base cuts through ends with the rest: what it holds up to the base
        # may be of another past than the base itself.
        connection.execute(_delete_from, {"i": 0})
        return Tail(base.index, follows)
    connection.execute(_delete_from, {"i": first_removed})
    row = connection.execute(_last_row).one_or_none()
    if row is None:
        return Tail(base.index, follows)
    first, last, blob, checksum = row
    if last < first_removed:
        return Tail(last, checksum)
    kept = pack_entries(unpack_entries(first, blob)[: first_removed - first])
    before = connection.execute(_checksum_before, {"i": first}).scalar()
    if before is None:
        before = follows
    last = first_removed - 1
    checksum = chain(before, first, last, kept)
    connection.execute(
        _rewrite, {"i": first, "last": last, "packed": kept, "new_checksum": checksum}
    )
    return Tail(last, checksum)


def compact(connection: Connection, tail: Tail, base: EntryId) -> Tail:
    """Remove all entries up to *base*; the new tail.  A base above the log empties it."""
    follows = connection.execute(_last_checksum_up_to, {"i": base.index}).scalar()
    if follows is None:
        _, follows = metadata.read_base(connection)
    connection.execute(_delete_up_to, {"i": base.index})
    metadata.update_row(connection, base_table, base.term, base.index, follows)
    return tail if tail.index > base.index else Tail(base.index, follows)


def read(connection: Connection) -> tuple[EntryId, tuple[Entry, ...], Tail]:
    """The base, all entries above it, and the tail.

    Raises StorageCorrupt, naming the entries, where the chain of checksums is broken.
    """
    base, checksum = metadata.read_base(connection)
    entries: list[Entry] = []
    index, term = base.index, base.term
    for position, (first, last, blob, stored) in enumerate(connection.exec_driver_sql(_rows)):
        follows = first == index + 1 or (position == 0 and first <= index + 1)
        if not follows:
            raise StorageCorrupt(DATABASE, f"log entry {index + 1}", f"the next is {first}")
        if chain(checksum, first, last, blob) != stored:
            raise _broken(first, last, "its checksum does not match it and the entries before")
        batch = _unpacked(first, last, blob, term if position else 1)
        entries.extend(entry for entry in batch if entry.index > base.index)
        index, term, checksum = last, batch[-1].term, stored
    return base, tuple(entries), Tail(index, checksum)


def _unpacked(first: LogIndex, last: LogIndex, blob: bytes, term: Term) -> tuple[Entry, ...]:
    try:
        batch = unpack_entries(first, blob)
    except FrameInvalid as error:
        raise _broken(first, last, error.why) from error
    if not batch or batch[-1].index != last:
        raise _broken(first, last, f"it holds {len(batch)} entries")
    if batch[0].term < term:
        raise _broken(first, last, f"its term {batch[0].term} follows the later term {term}")
    return batch


def _broken(first: LogIndex, last: LogIndex, what: str) -> StorageCorrupt:
    where = f"log entry {first}" if first == last else f"log entries {first} to {last}"
    return StorageCorrupt(DATABASE, where, what)
