"""An SQL function that checks and collects rows, for reading a whole table.

SQLite passes a row to a function in a fraction of the time that fetching the row takes. So a query
calls `visit` in its WHERE clause, and has `LIMIT 1`. The function is false for each row, until it
wants the query to stop. For a few rows this is slower than fetching them.
"""

from __future__ import annotations

import sqlite3
import threading
from collections.abc import Callable
from typing import Final

from huffleraft.node.codec.digest import KeyRow

_VISIT: Final = "visit(key, value, version, changed_index, seal)"

_ALL: Final = f"SELECT 1 FROM kv WHERE {_VISIT} LIMIT 1"  # noqa: S608

_FROM_KEY: Final = f"SELECT 1 FROM kv WHERE key >= ? AND {_VISIT} ORDER BY key LIMIT 1"  # noqa: S608
"""SQLite takes this order from the index, and so visits in it. A test pins that; SQL does not."""

_BATCH_BYTES: Final = 64 << 10
_ROW_BYTES: Final = 24
"""A row counts with its key, its value and this many bytes, as in the pages of a snapshot."""


class RowDamagedError(Exception):
    """A row does not match its checksum."""

    def __init__(self, row: KeyRow) -> None:
        super().__init__()
        self.row = row


def can_visit() -> bool:
    """Return whether this thread may use a `RowVisitor`.

    Signal handlers run in the main thread. If one raised within the function, as for Ctrl-C,
    `sqlite3` would replace its exception with an error that looks like a damaged database.
    """
    return threading.current_thread() is not threading.main_thread()


class RowVisitor:
    """Defines `visit` for one *connection*. Its methods raise RowDamagedError."""

    def __init__(self, connection: sqlite3.Connection, checksum: Callable[[KeyRow], bytes]) -> None:
        self._checksum = checksum
        self._batch: list[KeyRow] | None = None
        self._room = 0
        self._damaged: KeyRow | None = None
        connection.create_function("visit", 5, self._visit)

    def check_all(self, cursor: sqlite3.Cursor) -> None:
        """Check every row, in the order of the file."""
        self._run(cursor, _ALL)

    def read_batch(self, cursor: sqlite3.Cursor, first: bytes | int) -> list[KeyRow]:
        """Return the next rows from key *first* on, in key order. The list is empty at the end."""
        batch: list[KeyRow] = []
        self._batch, self._room = batch, _BATCH_BYTES
        self._run(cursor, _FROM_KEY, first)
        return batch

    def _run(self, cursor: sqlite3.Cursor, sql: str, *parameters: object) -> None:
        self._damaged = None
        try:
            cursor.execute(sql, parameters).fetchall()
        finally:
            self._batch = None
        if self._damaged is not None:
            raise RowDamagedError(self._damaged)

    def _visit(self, key: bytes, value: bytes, version: int, index: int, seal: bytes) -> bool:
        row = key, value, version, index
        if self._checksum(row) != seal:
            self._damaged = row
            return True
        if self._batch is None:
            return False
        self._batch.append(row)
        self._room -= len(key) + len(value) + _ROW_BYTES
        return self._room <= 0
