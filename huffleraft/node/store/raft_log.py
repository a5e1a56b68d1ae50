"""The Raft log on disk, stored as batches of entries that are chained by their checksums.

Writing a row to SQLite takes the same time whether the row holds one entry or a hundred. So entries
that are appended together share one row. Each row's checksum also covers the previous row's
checksum. A row that is lost, or replaced by an older version, therefore breaks the chain and is
detected when the log is read. A row also holds the commit index, which so costs no further page.

The *base* is the term and index of the last entry that compaction has discarded. The log holds the
entries after the base.

Two operations can remove just a part of a batch:

- Truncation removes a suffix of the log. If the suffix starts inside a batch, that batch is
  rewritten with the remaining entries and a new checksum.
- Compaction removes a prefix of the log. If the prefix ends inside a batch, that batch is left
  unchanged, because the checksums of all later batches depend on it. The compacted entries in that
  batch are skipped when the log is read.

Deleting many batches at once would delay log writes. So compaction deletes only the oldest ones,
and `delete_compacted` deletes the rest later. Until then, they too are skipped.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from sqlalchemy import Connection, bindparam, delete, insert, select, update

from huffleraft.core.log import Entry, bytes_of
from huffleraft.core.types import EntryId, LogIndex, Term
from huffleraft.errors import FrameInvalid, StorageCorrupt
from huffleraft.node.codec.checksums import chain
from huffleraft.node.codec.entries import ENTRIES_MAX, pack_entries, unpack_batch
from huffleraft.node.store import metadata
from huffleraft.node.store.database import PAGE_BYTES, Database
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.schema import base as base_table
from huffleraft.node.store.schema import compiled, log

BATCH_BYTES_MAX = 4 << 20
"""The maximum total size of the commands in one row. A larger command gets a row of its own."""

DELETED_AT_ONCE = 2_048
"""One transaction deletes the first batch and about this many more compacted entries."""


@dataclass(frozen=True, slots=True)
class Tail:
    """The log's last index and last checksum. The next batch's checksum covers that checksum."""

    index: LogIndex
    checksum: bytes


_append = compiled(insert(log))
_delete_from = delete(log).where(log.c.first_index >= bindparam("i"))
# The first condition follows from the second, but it lets SQLite use the primary key.
_is_up_to = (log.c.first_index <= bindparam("i")) & (log.c.last_index <= bindparam("i"))
_delete_up_to = delete(log).where(_is_up_to)
_end_of_first_row = select(log.c.last_index).order_by(log.c.first_index).limit(1)
_rows = compiled(select(log).order_by(log.c.first_index))
_last_row = select(log).order_by(log.c.first_index.desc()).limit(1)
_checksum_before = (
    select(log.c.seal)
    .where(log.c.first_index < bindparam("i"))
    .order_by(log.c.first_index.desc())
    .limit(1)
)
_last_checksum_up_to = (
    select(log.c.seal).where(_is_up_to).order_by(log.c.first_index.desc()).limit(1)
)
_rewrite = (
    update(log)
    .where(log.c.first_index == bindparam("i"))
    .values(
        last_index=bindparam("last"), entries=bindparam("packed"), seal=bindparam("new_checksum")
    )
)


def split(entries: tuple[Entry, ...]) -> Iterator[tuple[Entry, ...]]:
    """Split *entries* into batches that each fit in a row. Usually there is only one batch."""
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


def append(
    database: Database, tail: Tail, entries: tuple[Entry, ...], committed: LogIndex = 0
) -> tuple[Tail, int]:
    """Append *entries* to the log as a single row, with the commit index unless that is 0.

    Return the new tail and an estimate of the number of database pages written. Raise ValueError if
    the first entry's index does not directly follow *tail*.
    """
    first, last = entries[0].index, entries[-1].index
    if first != tail.index + 1:
        raise ValueError(f"entry {first} does not follow the last log entry, {tail.index}")
    blob = pack_entries(entries, committed)
    checksum = chain(tail.checksum, first, last, blob)
    database.execute(_append, (first, last, blob, checksum))
    return Tail(last, checksum), 2 + len(blob) // PAGE_BYTES


def truncate(connection: Connection, first_removed: LogIndex) -> Tail:
    """Remove the entry at index *first_removed* and all later entries, and return the new tail.

    The base, which identifies the last compacted entry, does not change. If no entries remain, the
    new tail has the base's index.
    """
    base, seed = metadata.read_base(connection)
    if first_removed <= base.index + 1:
        # No entry remains, so delete every row. The first row may still hold compacted entries.
        # Delete that row too, because those entries may conflict with a snapshot from the leader.
        connection.execute(_delete_from, {"i": 0})
        return Tail(base.index, seed)
    connection.execute(_delete_from, {"i": first_removed})
    row = connection.execute(_last_row).one_or_none()
    if row is None:
        return Tail(base.index, seed)
    first, last, blob, checksum = row
    if last < first_removed:
        return Tail(last, checksum)
    kept = pack_entries(unpack_batch(first, blob)[0][: first_removed - first])
    before = connection.execute(_checksum_before, {"i": first}).scalar()
    if before is None:
        before = seed
    last = first_removed - 1
    checksum = chain(before, first, last, kept)
    connection.execute(
        _rewrite, {"i": first, "last": last, "packed": kept, "new_checksum": checksum}
    )
    return Tail(last, checksum)


def compact(connection: Connection, tail: Tail, base: EntryId) -> Tail:
    """Remove the entries up to and including *base*, and return the new tail.

    If *base* is at or beyond the last entry, the log becomes empty.
    """
    if tail.index <= base.index:
        return Tail(base.index, _delete_prefix(connection, base, base.index))
    _delete_some(connection, base)
    return tail


def delete_compacted(database: Database) -> bool:
    """Delete some of the batches that `compact` left behind. Return False if there were none."""
    with database.errors():
        base, _ = metadata.read_base(database.connection)
        first_end = database.connection.execute(_end_of_first_row).scalar()
    if first_end is None or first_end > base.index:
        return False
    with database.transaction(frames=4) as connection:
        _delete_some(connection, base)
    return True


def _delete_some(connection: Connection, base: EntryId) -> None:
    """Store *base*, and delete the oldest of the batches that end by it."""
    first_end = connection.execute(_end_of_first_row).scalar_one()
    _delete_prefix(connection, base, first_end + min(base.index - first_end, DELETED_AT_ONCE))


def _delete_prefix(connection: Connection, base: EntryId, up_to: LogIndex) -> bytes:
    """Store *base*, and delete the batches that end by *up_to*. Return the chain's new seed."""
    seed: bytes | None = connection.execute(_last_checksum_up_to, {"i": up_to}).scalar()
    if seed is None:
        _, seed = metadata.read_base(connection)
    connection.execute(_delete_up_to, {"i": up_to})
    metadata.update_row(connection, base_table, base.term, base.index, seed)
    return seed


def read(connection: Connection) -> tuple[EntryId, tuple[Entry, ...], Tail, LogIndex]:
    """Read and verify the whole log. Return its base, entries, tail and highest commit index.

    The base identifies the last compacted entry. Raise StorageCorrupt, naming the affected entries,
    if a batch is missing, is malformed or fails its checksum.
    """
    base, checksum = metadata.read_base(connection)
    entries: list[Entry] = []
    index, term, committed = base.index, base.term, 0
    for position, (first, last, blob, stored) in enumerate(connection.exec_driver_sql(_rows)):
        contiguous = first == index + 1 or (position == 0 and first <= index + 1)
        if not contiguous:
            raise StorageCorrupt(
                DATABASE,
                f"log entry {index + 1}",
                f"it is missing; the next stored entry is {first}",
            )
        if chain(checksum, first, last, blob) != stored:
            raise _corrupt_batch(
                first, last, "the checksum does not match this batch and the ones before it"
            )
        batch, noted = _checked_batch(first, last, blob, term if position else 1)
        committed = max(committed, noted)
        entries.extend(entry for entry in batch if entry.index > base.index)
        index, term, checksum = last, batch[-1].term, stored
    return base, tuple(entries), Tail(index, checksum), committed


def _checked_batch(
    first: LogIndex, last: LogIndex, blob: bytes, term: Term
) -> tuple[tuple[Entry, ...], LogIndex]:
    try:
        batch, committed = unpack_batch(first, blob)
    except FrameInvalid as error:
        raise _corrupt_batch(first, last, error.why) from error
    if not batch or batch[-1].index != last:
        raise _corrupt_batch(first, last, f"the batch actually holds {len(batch)} entries")
    if batch[0].term < term:
        raise _corrupt_batch(first, last, f"the term decreases from {term} to {batch[0].term}")
    return batch, committed


def _corrupt_batch(first: LogIndex, last: LogIndex, what: str) -> StorageCorrupt:
    where = f"log entry {first}" if first == last else f"log entries {first} to {last}"
    return StorageCorrupt(DATABASE, where, what)
