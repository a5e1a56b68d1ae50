"""Read all rows and sessions as they were at one index, while flushes go on (decision 6).

Before a flush changes a record that the copy has yet to read, the old record is saved in another
table, or a note that there was none. The copy prefers what was saved. Each copy has its own tables,
so it need not wait until those of the previous one have been deleted.

Saving has its own transactions. A saved record is right whether or not the flush then succeeds, and
no restart needs it. Everything in this module runs in the writer thread.
"""

from __future__ import annotations

import shutil
from bisect import bisect_right
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from operator import itemgetter
from typing import Any, Final, TypeAlias

from huffleraft.core.types import LogIndex
from huffleraft.errors import StorageFull
from huffleraft.node.codec.keys import key_bytes
from huffleraft.node.ports import Flush
from huffleraft.node.store import keyspace, metadata, schema
from huffleraft.node.store.database import PAGE_BYTES, Database
from huffleraft.node.store.flushed_rows import FlushedRows
from huffleraft.node.store.os_errors import file_errors
from huffleraft.node.store.snapshots.format import Page, page_of_rows, page_of_sessions
from huffleraft.node.store.snapshots.restore import remove_first_rows
from huffleraft.node.store.snapshots.saved import SavedRecords, has_existed

STEP_BYTES: Final = 1 << 20
"""One step saves as many bytes as the flush writes, and this many more.

So replacing values by others of their size takes one step, and slows down only what caused it.
"""

_SPARE_BYTES: Final = 8 << 20
"""The copy fails unless the disk has this much space after a step. Deleting needs some too."""

_Fill: TypeAlias = Callable[[Iterable[Any]], Page]


class FrozenRows:
    """Serves one copy at a time. A hash of the state counts as a copy."""

    def __init__(self, database: Database, rows: FlushedRows) -> None:
        self._database, self._rows = database, rows
        self._copies = 0
        self._saved: tuple[SavedRecords, ...] = ()  # the rows and the sessions, during a copy
        self._full: StorageFull | None = None  # why the copy has failed
        self._leftovers: list[SavedRecords] = []
        self.on_leftovers: Callable[[], None] = lambda: None
        """Called when there are records for `remove_leftovers` to delete."""

    # Reading.

    @contextmanager
    def pages(self) -> Iterator[tuple[LogIndex, Iterator[Page]]]:
        """Yield the last applied index, and the pages of the state at that index.

        Each page takes a short step, so some are empty. The iterator raises StorageFull if there
        was no space to save a record.
        """
        assert not self._saved, "there is one copy at a time"
        connection = self._database.connection
        with self._database.errors():
            index = metadata.read_last_applied(connection)
        self._copies, self._full = self._copies + 1, None
        self._saved = (
            SavedRecords(connection, schema.rows, "value", self._copies),
            SavedRecords(connection, schema.sessions, "result", self._copies),
        )
        try:
            yield index, self._all_pages(*self._saved)
        finally:
            self._end()

    def _all_pages(self, rows: SavedRecords, sessions: SavedRecords) -> Iterator[Page]:
        def rows_after(key: bytes | None) -> Generator[Any]:
            return self._rows.between(b"" if key is None else key + b"\0")

        def sessions_after(id_: LogIndex | None) -> Generator[Any]:
            return keyspace.sessions_after(self._database.connection, id_)

        yield from _pages(self._batches(rows, rows_after, page_of_rows), rows, page_of_rows)
        batches = self._batches(sessions, sessions_after, page_of_sessions)
        yield from _pages(batches, sessions, page_of_sessions)

    def _batches(
        self, saved: SavedRecords, live_after: Callable[[Any], Generator[Any]], fill: _Fill
    ) -> Iterator[list[Any]]:
        """Yield the records of one table in order. No query stays open between two batches.

        A step reads at most a page from each table, however many of its records are too new.
        """
        live: list[Any] = []  # What is saved for these still overrides them.
        while self._full is None:
            live = live or self._read(live_after(saved.read_up_to), fill)
            last = live[-1][0] if live else None
            old = self._read(saved.unread(last), fill) if saved.exists else []
            if not (old or live):
                return
            saved.read_up_to = (old or live)[-1][0]
            count = bisect_right(live, saved.read_up_to, key=itemgetter(0))
            batch, live = live[:count], live[count:]
            if old:
                by_key = {record[0]: record for record in (*batch, *old)}
                batch = sorted(filter(has_existed, by_key.values()), key=itemgetter(0))
            yield batch
        raise replace(self._full)

    def _read(self, records: Generator[Any], fill: _Fill) -> list[Any]:
        with self._database.errors(), closing(records):
            return list(fill(records).records)

    # Saving.

    def save(self, changes: Flush) -> Iterator[bool]:
        """Save what *changes* would take from a copy, and yield True between the steps.

        Flush in the same job as the last step. A full disk makes the copy fail, and not this.
        """
        tables: tuple[SavedRecords, ...] = ()
        while self._saved and self._saved is not tables:  # another copy may begin between steps
            tables = self._saved
            keys: list[list[Any]] = [sorted(map(key_bytes, changes.rows)), sorted(changes.sessions)]
            room = STEP_BYTES + sum(len(row.value) for row in changes.rows.values() if row)
            while self._saved is tables:
                try:
                    self._require_space(room)
                    for saved, its_keys in zip(tables, keys, strict=True):
                        self._save_some(saved, its_keys, room)
                except StorageFull as full:
                    self._fail(full)
                if not any(keys):
                    return
                yield True

    def _save_some(self, saved: SavedRecords, keys: list[Any], room: int) -> None:
        """Save about *room* bytes in one transaction, and remove their keys from *keys*."""
        saved.drop_read(keys)
        if not keys:
            return
        frames = 0
        with self._database.transaction(frames=2):
            saved.create()
            while keys and room > 0:
                chosen, size = saved.choose(keys, room)
                if saved is self._saved[0]:  # These come first, because the table's are older.
                    saved.save(self._rows.deferred(chosen))
                saved.save_live(chosen)
                room, frames = room - size, frames + len(chosen) // 8 + size // PAGE_BYTES
        saved.exists = True
        self._database.wrote(frames)

    def _require_space(self, size: int) -> None:
        """Raise StorageFull while the log still has room, because its writes must go on."""
        path = self._database.path
        with file_errors(path):
            free = self._database.retrying(lambda: shutil.disk_usage(path).free)
        if free < _SPARE_BYTES + 2 * size:  # the write-ahead log has the data first
            raise StorageFull(str(path))

    # Freeing the space.

    def give_way(self, full: StorageFull) -> None:
        """Free all saved records, because the disk is *full*. A copy that has any then fails."""
        if any(saved.exists for saved in self._saved):
            self._fail(full)
        elif self._leftovers:
            self.on_leftovers()

    def _fail(self, full: StorageFull) -> None:
        self._full = replace(full)  # without the traceback, which refers to rows
        self._end()

    def _end(self) -> None:
        self._leftovers += [saved for saved in self._saved if saved.exists]
        self._saved = ()
        if self._leftovers:
            self.on_leftovers()

    def remove_leftovers(self) -> bool:
        """Delete a batch of the records that no copy needs. Return whether that was done."""
        if self._leftovers:
            with suppress(StorageFull):  # `give_way` or the idle store tries again
                saved = self._leftovers[0]
                if not remove_first_rows(self._database, saved.table, saved.long):
                    del self._leftovers[0]
                return True
        return False


def _pages(batches: Iterator[list[Any]], saved: SavedRecords, fill: _Fill) -> Iterator[Page]:
    """Divide *batches* into the pages that they would make without any flush."""
    empty, ready = fill(()), []
    for batch in batches:
        if not saved.exists:  # so the batch is such a page already
            yield type(empty)(batch)
            continue
        ready += batch
        while len((page := fill(ready)).records) < len(ready):
            del ready[: len(page.records)]
            yield page
        yield empty
    yield fill(ready)
