"""The copy on its way out: made page by page from the durable rows, read at any offset.

It serves this run only.  After a restart nobody remembers which copy the file was, so it is removed
at the next opening, and no page of it is ever believed because of its name.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing
from itertools import chain
from typing import Any, TypeVar

from sqlalchemy import Connection

from huffleraft.core.types import LogIndex
from huffleraft.ports import SnapshotCopy
from huffleraft.store import keyspace, metadata
from huffleraft.store.database import Database
from huffleraft.store.snapshots.files import OUTGOING, SnapshotFiles
from huffleraft.store.snapshots.format import (
    CopyWriter,
    Page,
    RowsPage,
    SessionsPage,
    page_of_rows,
    page_of_sessions,
)

P = TypeVar("P", RowsPage, SessionsPage)


class OutgoingSnapshot:
    """At most one copy, which is whole.  Everything here runs in the writer's thread."""

    def __init__(self, database: Database, files: SnapshotFiles, name: str = OUTGOING) -> None:
        self._database = database
        self._files = files
        self._name = name
        self._copy: SnapshotCopy | None = None

    @property
    def copy(self) -> SnapshotCopy | None:
        """The copy that is there."""
        return self._copy

    def make(self) -> Generator[None, None, SnapshotCopy]:
        """Copy all rows and sessions, a page for each step; the former copy goes first.

        One of the same index is returned instead.  Raises StorageFull, and RuntimeError if the
        rows were flushed between two steps; then nothing of it is left.
        """
        index = self._last_applied()
        if self._copy is not None and self._copy.index == index:
            return self._copy
        self._copy = None
        try:
            self._files.create(self._name)
            made = yield from self._write(index)
        except BaseException:
            self._files.remove(self._name)
            raise
        self._copy = made
        return made

    def read(self, copy: SnapshotCopy, offset: int, size: int) -> bytes | None:
        """At most *size* bytes of *copy* from *offset* on; None if it is gone."""
        if copy != self._copy:
            return None
        if offset >= copy.size:  # whoever asks chose it, and a file can be asked only so far
            return b""
        with self._files.reading(self._name) as file:
            file.seek(offset)
            return file.read(size)

    def drop(self, digest: bytes) -> None:
        """Remove the copy, if it is the one of this *digest*."""
        if self._copy is not None and self._copy.digest == digest:
            self._copy = None
            self._files.remove(self._name)

    def _write(self, index: LogIndex) -> Generator[None, None, SnapshotCopy]:
        writer = CopyWriter(index)
        self._files.append(self._name, writer.begin())
        pages: Iterator[Page] = chain(
            pages_of_rows(self._database), pages_of_sessions(self._database)
        )
        for page in pages:
            if self._last_applied() != index:
                raise RuntimeError("rows were flushed while they were copied")
            self._files.append(self._name, writer.page(page))
            yield
        last, made = writer.end()
        self._files.append(self._name, last, durable=True)
        return made

    def _last_applied(self) -> LogIndex:
        with self._database.errors():
            return metadata.read_last_applied(self._database.connection)


def pages_of_rows(database: Database) -> Iterator[RowsPage]:
    """All rows.  No query is open between two pages."""
    return _pages(database, keyspace.rows_after, page_of_rows)


def pages_of_sessions(database: Database) -> Iterator[SessionsPage]:
    """All sessions; likewise."""
    return _pages(database, keyspace.sessions_after, page_of_sessions)


def _pages(
    database: Database,
    after: Callable[[Connection, Any], Generator[Any]],
    page_of: Callable[[Iterable[Any]], P],
) -> Iterator[P]:
    last = None
    while True:
        with database.errors(), closing(after(database.connection, last)) as found:
            page = page_of(found)
        if not page.records:
            return
        last = page.records[-1][0]
        yield page
