"""The message board of over_tcp.py, with a state machine that is itself durable, in SQLite.

Each transaction stores the log index together with its changes. After a crash, the database is
therefore at some index exactly, and the `Replica` continues from there. Create the replica with
``last_applied=board.last_applied()`` and ``snapshot_files=True``, as run.py does.
"""

import asyncio
import json
import logging
import sqlite3
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import over_tcp

from huffleraft import conformance, core
from huffleraft.driver import (
    ApplyCommand,
    Replica,
    RestoreSnapshot,
    SnapshotFailed,
    SnapshotTask,
    now,
)
from huffleraft.journal_file import JournalFile

SCHEMA = """
    BEGIN;
    CREATE TABLE IF NOT EXISTS notes (position INTEGER PRIMARY KEY, note TEXT NOT NULL);
    CREATE TABLE IF NOT EXISTS progress AS SELECT 0 AS last_applied;
    COMMIT;
"""
SELECT_NOTES = "SELECT note FROM notes ORDER BY position"
INSERT_NOTE = "INSERT INTO notes (note) VALUES (?)"


def connect(path: Path) -> sqlite3.Connection:
    """Open the database, so that readers do not block the writer and a commit needs no sync.

    A power loss may then undo the last transactions. That is safe, because the journal and its
    snapshot hold everything that is committed, and the replica applies it again.
    """
    path.touch(0o600)  # SQLite would let other users read a new database
    connection = sqlite3.connect(path, check_same_thread=False)
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA synchronous = NORMAL")
    return connection


class Board:
    """The state machine. Open it only while you hold the journal's lock."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.connection = connect(path)
        self.connection.executescript(SCHEMA)

    def last_applied(self) -> int:
        """Return the index up to which the database reflects the log."""
        return int(self.connection.execute("SELECT last_applied FROM progress").fetchone()[0])

    def notes(self) -> list[str]:
        """Return all the notes, oldest first."""
        return [note for (note,) in self.connection.execute(SELECT_NOTES)]

    def apply(self, command: bytes, index: int) -> None:
        """Add the note *command*, which was committed at *index*, in one transaction."""
        with self.connection:
            self.connection.execute(INSERT_NOTE, (command.decode(errors="replace"),))
            self.connection.execute("UPDATE progress SET last_applied = ?", (index,))

    def restore(self, lines: Iterable[bytes], index: int) -> None:
        """Replace the notes with a `Snapshot`'s *lines* in one transaction, from any thread."""
        with closing(connect(self.path)) as connection, connection:
            connection.execute("DELETE FROM notes")
            connection.executemany(INSERT_NOTE, ((json.loads(line),) for line in lines))
            connection.execute("UPDATE progress SET last_applied = ?", (index,))

    def close(self) -> None:
        """Close the database."""
        self.connection.close()


class Snapshot:
    """The notes as of now, one JSON string per line. Later commands do not change them."""

    def __init__(self, board: Board) -> None:
        self.connection = connect(board.path)
        self.connection.execute("BEGIN")
        self.rows = self.connection.execute(SELECT_NOTES)  # the first read freezes the view

    def __iter__(self) -> Iterator[bytes]:
        return (f"{json.dumps(note)}\n".encode() for (note,) in self.rows)

    def close(self) -> None:
        """End the read transaction. The replica calls this."""
        self.connection.close()


class Member(over_tcp.Member):
    """One replica of *board*. For the demo, *show* is called with all notes after each change."""

    def __init__(
        self,
        replica: Replica,
        journal: JournalFile,
        recorder: conformance.Recorder,
        board: Board,
        show: Callable[[list[str]], object],
    ) -> None:
        super().__init__(replica, journal, recorder, [], show)
        self.board = board
        self.snapshot_index = replica.server.log.base.index
        self.to_restore: RestoreSnapshot | None = None
        self.threads = ThreadPoolExecutor(4)  # the journal's writes must not queue behind these

    async def run(self, local: tuple[str, int]) -> str:
        """Serve on the address *local* until the member halts, and return the reason."""
        with self.threads:
            return await super().run(local)

    def _carry_out(self, result: object) -> str | None:
        try:
            match result:
                case ApplyCommand(command, index):
                    self.board.apply(command, index)
                    self.show(self.board.notes())
                    is_due = index >= self.snapshot_index + over_tcp.SNAPSHOT_EVERY
                    if is_due and not self.replica.is_saving_snapshot:
                        self.replica.take_snapshot(Snapshot(self.board), now(), index=index)
                        self.snapshot_index = index
                case RestoreSnapshot():  # no other result follows until it is reported
                    self.to_restore = result
                case SnapshotFailed(index, reason):
                    logging.getLogger(__name__).warning("no snapshot at %d: %s", index, reason)
                case core.ReadReady(ref):
                    self.replies.pop(ref).set_result(self.board.notes())
                case _:
                    return super()._carry_out(result)
        except sqlite3.Error as error:  # skipping a command would make this member diverge
            self.replica.stop(now())
            return f"the database failed: {error}"
        return None

    def _start_disk_work(self, tasks: asyncio.TaskGroup) -> None:
        super()._start_disk_work(tasks)
        for task in self.replica.snapshot_tasks():
            tasks.create_task(self._perform(task))
        if self.to_restore is not None:
            tasks.create_task(self._restore(self.to_restore))
            self.to_restore = None

    async def _perform(self, task: SnapshotTask) -> None:
        perform = self.journal.snapshots.perform
        try:
            data = await asyncio.wrap_future(self.threads.submit(perform, task))
        except (OSError, sqlite3.Error) as error:
            self.replica.task_failed(task, error, now())
        else:
            self.replica.task_done(task, data, now())
        self.wakeup.set()

    async def _restore(self, result: RestoreSnapshot) -> None:
        try:
            with self.journal.snapshots.open(result.file) as file:
                restoring = self.threads.submit(self.board.restore, file, result.index)
                await asyncio.wrap_future(restoring)
        except (OSError, ValueError, sqlite3.Error) as error:
            self.replica.restore_failed(error, now())
        else:
            self.snapshot_index = result.index
            self.show(self.board.notes())
            self.replica.restored(now())
        self.wakeup.set()
