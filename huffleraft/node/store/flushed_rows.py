"""The flushed rows: those in the `kv` table, and newer ones that have yet to be merged into it.

Writing a row to the table costs a database page, because rows that change together are rarely
neighbours. A large flush shares pages between rows, but log writes have to wait for it. So a busy
store *defers* small rows. It appends them to the table `kv_deferred` as a batch, which takes few
pages, and keeps them in memory for reads.

Deferred rows form two generations. The *young* generation collects batches until it is full. In the
meantime, each write to the log merges a few rows of the *old* generation into `kv`, in key order.
When all of them have been merged, the old generation's batches are deleted and the young one takes
its place. An idle store merges all deferred rows.

Startup reads every batch into the old generation, even if some of its rows have been merged. That
is harmless, because a key is never written directly to `kv` while a batch holds it.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection, Generator, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from heapq import merge
from itertools import groupby
from math import ceil
from operator import countOf
from typing import Final

from sqlalchemy import Connection

from huffleraft.errors import StorageFull
from huffleraft.node.codec.digest import KeyRow, digest
from huffleraft.node.codec.keys import CLIENTS_END, key_bytes, key_text
from huffleraft.node.ports import Flush, Row, Scanned
from huffleraft.node.store import deferred, keyspace, metadata, schema
from huffleraft.node.store.database import PAGE_BYTES, Database
from huffleraft.node.store.deferred import Changes

DEFERRED_SINCE: Final = 6
"""The cluster version from which rows are deferred. Older releases would overlook those rows."""

DEFERRED_FROM_ROWS: Final = 64
"""A flush with fewer rows than this writes them directly."""

DEFERRED_VALUE_BYTES: Final = 2 << 10
"""A value of this size or more is written directly, because it fills most of a page anyway."""

GENERATION_ROWS: Final = 32_768
GENERATION_BYTES: Final = 8 << 20
"""A generation is full when its batches hold this many rows, or this many bytes."""

_DELETION_WEIGHT: Final = 8
"""A deleted row counts as this many rows, because every scan has to skip it until it is merged."""

MERGED_AT_ONCE: Final = 64
"""The number of rows that are merged along with a log write, unless merging is far behind."""

_IDLE_FACTOR: Final = 4
"""An idle store merges this many times as many rows in one transaction."""

_CATCH_UP_WRITES: Final = 16
"""If merging is far behind, each write merges one in this many of the overdue rows."""

_SORTED_AT_ONCE: Final = 2_048
"""New keys are sorted in groups of this size. Sorting a whole generation would delay log writes."""


@dataclass(slots=True)
class _Generation:
    """The rows of consecutive batches. None marks a deleted row."""

    rows: dict[bytes, Row | None] = field(default_factory=dict)
    last_batch: int = 0
    batch_rows: int = 0
    batch_bytes: int = 0
    """The total size of the batches. A row that is in two batches counts twice."""
    merged: int = 0
    """How many of `keys` have been merged."""
    _sorted: list[bytes] = field(default_factory=list)
    _unsorted: list[bytes] = field(default_factory=list)

    def add(self, number: int, batch: Changes, size: int) -> None:
        """Add the rows of the batches up to *number*, which take *size* bytes on disk."""
        self._unsorted += [key for key in batch if key not in self.rows]
        if len(self._unsorted) >= _SORTED_AT_ONCE:
            self.keys()
        self.rows.update(batch)
        self.last_batch = number
        self.batch_rows += len(batch) + (_DELETION_WEIGHT - 1) * countOf(batch.values(), None)
        self.batch_bytes += size

    @property
    def fullness(self) -> float:
        """How full the generation is, from 0 to 1."""
        if self.batch_rows >= GENERATION_ROWS or self.batch_bytes >= GENERATION_BYTES:
            return 1.0
        return max(self.batch_rows / GENERATION_ROWS, self.batch_bytes / GENERATION_BYTES)

    def keys(self) -> list[bytes]:
        """Sort the keys of `rows`, and return them."""
        if self._unsorted:
            self._sorted += self._unsorted
            self._sorted.sort()
            self._unsorted.clear()
        return self._sorted

    def keys_from(self, first: bytes) -> Iterator[bytes]:
        """Iterate over the keys from *first* on, in order."""
        keys = self.keys()
        return map(keys.__getitem__, range(bisect_left(keys, first), len(keys)))


class FlushedRows:
    """Reads and writes the rows of one database. All methods run in the writer thread."""

    def __init__(self, database: Database) -> None:
        """Read the deferred rows of *database*. Raise StorageCorrupt if they are damaged."""
        self._database = database
        self._young, self._old = _Generation(), _Generation()
        rows, last_batch = deferred.read(database.connection)
        self._old.add(last_batch, rows, size=0)

    def switch_to(self, database: Database) -> None:
        """Use *database*, another connection to the same unchanged files, from now on."""
        self._database = database

    # Reading. These methods raise StorageCorrupt if a row does not match its checksum.

    def fetch(self, keys: Collection[str]) -> dict[str, Row]:
        """Return the rows for *keys*, omitting keys that do not exist."""
        young, old = self._young.rows, self._old.rows
        found: dict[str, Row] = {}
        in_table: list[bytes] = []
        for key in keys:
            stored = key_bytes(key)
            if stored not in young and stored not in old:
                in_table.append(stored)
            elif (row := (young if stored in young else old)[stored]) is not None:
                found[key] = row
        with self._database.errors():
            return found | keyspace.fetch(self._database.connection, in_table)

    def deferred(self, keys: Collection[bytes]) -> Changes:
        """Return the newest rows of those *keys* that are deferred."""
        generations = self._old.rows, self._young.rows
        return {key: rows[key] for rows in generations for key in keys if key in rows}

    def scan(self, prefix: str, first: str, *, rows_max: int, bytes_max: int) -> Scanned:
        """Return a page of the rows whose keys start with *prefix*. See `ports.Rows.scan`."""
        # UTF-8 never contains the byte 0xFF, so this is the end of the range of keys.
        end = key_bytes(prefix) + CLIENTS_END
        with closing(self.between(max(key_bytes(prefix), key_bytes(first)), end)) as found:
            rows = ((key_text(one[0]), Row(*one[1:])) for one in found)
            return Scanned.of(rows, rows_max=rows_max, bytes_max=bytes_max)

    def between(self, first: bytes = b"", end: bytes | None = None) -> Generator[KeyRow]:
        """Lazily yield the rows from key *first* up to key *end*, in key order.

        Close the generator before the next write.
        """
        in_table = keyspace.rows_between(self._database.connection, first, end)
        with self._database.errors(), closing(in_table):
            stored = next(in_table, None)
            for key, row in self._deferred_between(first, end):
                while stored is not None and stored[0] <= key:
                    if stored[0] != key:
                        yield stored
                    stored = next(in_table, None)
                if row is not None:
                    yield key, *row
            if stored is not None:
                yield stored
                yield from in_table

    def _deferred_between(
        self, first: bytes, end: bytes | None
    ) -> Iterator[tuple[bytes, Row | None]]:
        """Yield the deferred keys in a range, in order, each with its newest row."""
        young, old = self._young, self._old
        for key, _ in groupby(merge(young.keys_from(first), old.keys_from(first))):
            if end is not None and key >= end:
                return
            yield key, (young.rows if key in young.rows else old.rows)[key]

    def digest(self) -> bytes:
        """Return the hash of all rows and sessions (see `huffleraft.node.codec.digest`)."""
        with self._database.errors():
            return digest(self.between(), keyspace.sessions_after(self._database.connection))

    # Writing. The generations change only after a commit, so a failed write changes nothing.

    def flush(self, changes: Flush, level: int) -> None:
        """Write *changes* in one transaction. *level* is the database's cluster version."""
        young, old = self._young, self._old
        may_defer = level >= DEFERRED_SINCE and len(changes.rows) >= DEFERRED_FROM_ROWS
        batch: dict[bytes, Row | None] = {}
        direct: dict[bytes, Row | None] = {}
        for key, row in changes.rows.items():
            stored = key_bytes(key)
            is_small = row is not None and len(row.value) < DEFERRED_VALUE_BYTES
            if (may_defer and is_small) or stored in young.rows or stored in old.rows:
                batch[stored] = row
            else:
                direct[stored] = row
        # A generation that is already full must not grow much more, so merge faster then.
        with self.merging_transaction(2 * len(batch) if young.fullness == 1 else 0) as connection:
            number, size = deferred.append(connection, max(young.last_batch, old.last_batch), batch)
            frames = size // PAGE_BYTES + keyspace.write_rows(connection, direct)
            frames += keyspace.write_sessions(connection, changes.sessions)
            metadata.update_row(connection, schema.machine, changes.last_applied)
        self._database.wrote(frames)
        if batch:
            young.add(number, batch, size)
        if young.fullness == 1:
            self._age()

    @property
    def overdue(self) -> int:
        """How many rows to merge now, to empty the old generation before the young one is full."""
        old = self._old
        return max(0, ceil(len(old.rows) * self._young.fullness) - old.merged)

    @contextmanager
    def merging_transaction(self, at_least: int = 0) -> Iterator[Connection]:
        """Run the block in a transaction that first merges a few overdue rows, or *at_least* rows.

        Merging in the transaction of another write saves a sync.
        """
        old, overdue = self._old, self.overdue
        count = max(at_least, min(overdue, max(MERGED_AT_ONCE, overdue // _CATCH_UP_WRITES)))
        keys = old.keys()[old.merged : old.merged + count]
        is_last = bool(keys) and old.merged + len(keys) == len(old.rows)
        with self._database.transaction(frames=2) as connection:
            rows = {key: old.rows[key] for key in keys if key not in self._young.rows}
            frames = keyspace.write_rows(connection, rows)
            if is_last:
                deferred.remove_up_to(connection, old.last_batch)
            yield connection
        self._database.wrote(frames)
        old.merged += len(keys)
        if is_last:
            self._old = _Generation()

    def merge_some(self) -> bool:
        """Merge some deferred rows, even if none are overdue.

        Return False if there were none, or if the disk is full. The next write will report that.
        """
        self._age()
        if self._old.rows:
            with suppress(StorageFull), self.merging_transaction(_IDLE_FACTOR * MERGED_AT_ONCE):
                return True
        return False

    def steps_to_merge(self) -> int:
        """Return how many calls of `merge_some` would merge all rows that are deferred now."""
        at_once = _IDLE_FACTOR * MERGED_AT_ONCE
        return ceil(len(self._old.rows) / at_once) + ceil(len(self._young.rows) / at_once)

    def _age(self) -> None:
        """Make the young generation the old one, if the old one is empty."""
        if not self._old.rows:
            self._old, self._young = self._young, _Generation()

    def forget_deferred(self) -> None:
        """Forget the deferred rows, after a snapshot has replaced the table and the batches."""
        self._young, self._old = _Generation(), _Generation()
