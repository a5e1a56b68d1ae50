"""Open a data directory, verifying all of its contents before the node uses them.

The steps must run in this order, because each step relies on the checks before it:

1. Lock the directory.
2. Scan SQLite's write-ahead log (WAL), before SQLite can silently drop damaged frames.
3. Check that the database has not gone missing, that the WAL belongs to it, and that its schema
   version is known.
4. Run SQLite's integrity check, and verify the checksums of the metadata, log, rows and sessions.
5. Check that these parts are consistent with each other, and check that any snapshot awaiting
   installation is present and intact.
6. Check that the directory belongs to the expected node and cluster.
7. Remove the snapshots that were made for sending. Increment the boot counter, and run a checkpoint
   to copy the new value from the WAL into the database file.
8. Remove any obsolete data from an interrupted copy, snapshot transfer or installation.

Up to step 6, SQLite can only read, so the data in a refused directory stays as it is.
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace

from huffleraft.core.log import Snapshot
from huffleraft.core.types import ORIGIN
from huffleraft.driver.history import NO_HISTORY
from huffleraft.errors import ConfigurationInvalid, SchemaNewer, StorageCorrupt, StorageFull
from huffleraft.node.codec.checksums import genesis
from huffleraft.node.codec.levels import HISTORY_SINCE, IDENTITIES_SINCE, NEWEST, OLDEST
from huffleraft.node.ports import Recovered
from huffleraft.node.store import keyspace, metadata, raft_log, schema, wal
from huffleraft.node.store.checkpoint import checkpoint
from huffleraft.node.store.database import PAGE_BYTES, Database, ReadOnlyDatabase
from huffleraft.node.store.directory import DATABASE, IDENTITY, RESTORING, WAL, DataDirectory
from huffleraft.node.store.flushed_rows import FlushedRows
from huffleraft.node.store.identity import Founding, Identity, read_identity, write_identity
from huffleraft.node.store.integrity import check_integrity
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.node.store.pairing import require_nothing_undone, require_paired
from huffleraft.node.store.raft_log import Tail
from huffleraft.node.store.snapshots import restore, saved
from huffleraft.node.store.snapshots.files import SnapshotFiles
from huffleraft.node.store.snapshots.incoming import IncomingSnapshot
from huffleraft.node.store.vacuum import enable_vacuum
from huffleraft.system.paths import exists

logger = logging.getLogger("huffleraft.store")

_HEADER_PREFIX = b"SQLite format 3\0" + PAGE_BYTES.to_bytes(2, "big")
_WITH_LOG, _WITHOUT_LOG = b"\2\2", b"\1\1"
"""The values of two SQLite header bytes, for a database with and without a write-ahead log.

SQLite calls these bytes the file format's write version and read version. It refuses to write to a
file whose header has neither `_WITH_LOG` nor `_WITHOUT_LOG`. If the header has `_WITHOUT_LOG`,
SQLite ignores any existing write-ahead log.
"""

_HEADER_BYTES = 100


@dataclass(frozen=True, slots=True)
class Opened:
    """An open, verified database and the state that was recovered from it."""

    database: Database
    rows: FlushedRows
    recovered: Recovered
    tail: Tail
    level: int
    """The database's cluster version. Only releases that support it can open the database."""
    files: SnapshotFiles
    incoming: IncomingSnapshot


@dataclass(frozen=True, slots=True)
class Contents:
    """The contents of the tables, whose checksums have been verified."""

    database: Database
    recovered: Recovered
    identity: Identity
    complete: bool
    tail: Tail
    rows: FlushedRows


def open_directory(
    directory: DataDirectory, found: Founding | None, page_limit: int | None
) -> Opened:
    """Open the locked *directory*. If it is empty, give it the initial contents in *found*.

    See `open_sqlite` for the errors that this raises.
    """
    with directory_errors(directory.path):
        logger.info("opening %s with SQLite %s", directory.database, sqlite3.sqlite_version)
        scan = check_files(directory)
        if scan.torn:
            logger.warning("%s ends with %d frames from an interrupted write", WAL, scan.torn)
        if scan.frames:
            # The previous process may have left frames that exist only in the OS cache. Make them
            # durable before the node acts on them.
            wal.make_durable(directory.current_wal, scan.good)
        elif exists(directory.journal):
            _connect(directory, page_limit).close()  # SQLite rolls an interrupted write back.
        with verified(directory, scan) as contents:
            start = _starting_point(directory, contents, found)
        directory.restore_wal()
        database = _connect(directory, page_limit)
        try:
            with database.errors():
                opened = _open(directory, database, start)
        except BaseException:
            close_as_after_crash(directory, database)
            raise
    database.running = True
    return opened


def _connect(directory: DataDirectory, page_limit: int | None) -> Database:
    directory.open_database()
    return Database(
        directory.database, page_limit=page_limit, is_locked=directory.is_database_locked
    )


def _starting_point(
    directory: DataDirectory, contents: Contents | None, found: Founding | None
) -> Contents | Founding:
    """Return *contents* if they are the expected node's, or *found* if there are none."""
    if contents is not None:
        if found is not None:
            found.require(contents.identity)
        return contents
    require_no_restore(directory)
    if found is None:
        raise ConfigurationInvalid(
            f"{directory.path} is empty, and no initial state was given; bootstrap a cluster first"
        )
    return found


def require_no_restore(directory: DataDirectory) -> None:
    """Raise ConfigurationInvalid if *directory*, which holds no node, was being restored into."""
    if exists(directory.path / RESTORING):
        raise ConfigurationInvalid(
            f"a restore into {directory.path} was interrupted; run it again, or remove "
            f"{directory.path / RESTORING} to start without its data"
        )


def close_as_after_crash(directory: DataDirectory, database: Database) -> None:
    """Close *database*, but leave its write-ahead log in place, as a crash would.

    SQLite normally deletes the write-ahead log on close. After a failure, the log must be kept so
    that the failure can be diagnosed.
    """
    try:
        directory.keep_wal()
    except OSError as error:
        logger.warning("could not preserve the write-ahead log: %s", error)
    database.close()
    try:
        directory.restore_wal()
    except OSError as error:
        logger.warning("could not move the write-ahead log back; the next start will: %s", error)


def check_files(directory: DataDirectory) -> wal.Scan:
    """Run the checks that must precede SQLite, and return the scan of the write-ahead log."""
    known = read_identity(directory.path)
    scan = wal.scan(directory.current_wal)
    _require_database(directory, known, scan)
    require_paired(directory, scan)
    return scan


def _require_database(directory: DataDirectory, known: Identity | None, scan: wal.Scan) -> None:
    """Raise StorageCorrupt if a database should exist but is missing, empty or unrecognizable.

    A database should exist if the directory has an identity file. It should also exist if the
    write-ahead log has valid frames.
    """
    header = b""
    with suppress(FileNotFoundError), directory.database.open("rb") as file:
        header = file.read(_HEADER_BYTES)
    if not header and (known is not None or scan.good):
        because = IDENTITY if known is not None else WAL
        raise StorageCorrupt(
            DATABASE, "its first byte", f"the file is missing or empty, but {because} exists"
        )
    # Another tool may have checkpointed the write-ahead log and then turned off WAL mode.
    ways = (_WITH_LOG,) if scan.frames else (_WITH_LOG, _WITHOUT_LOG)
    if known is not None and not header.startswith(tuple(_HEADER_PREFIX + way for way in ways)):
        raise StorageCorrupt(DATABASE, "its header", "it is not a huffleraft database header")


def _open(directory: DataDirectory, database: Database, start: Contents | Founding) -> Opened:
    if isinstance(start, Founding):
        _create(database, start)
        contents = _read(database)
    else:
        contents = start
        contents.rows.switch_to(database)
    files = SnapshotFiles(directory.path, database)
    incoming = IncomingSnapshot(database, files)
    if _awaited_snapshot(contents.recovered):
        incoming.resume_install()
    files.remove_sent()  # before the first write, which may need their space
    recovered = replace(contents.recovered, boot=contents.recovered.boot + 1)
    with database.transaction(frames=1) as connection:
        metadata.add_stamp_column(connection)
        metadata.update_boot(database, recovered.boot, complete=True)
        if not recovered.storage:
            schema.storage.create(connection)
            recovered = replace(recovered, storage=metadata.insert_storage(connection))
        if not metadata.has_table(connection, schema.history):
            schema.history.create(connection)
            metadata.insert_history(connection)
        restore.drop_unfinished(connection)
        saved.drop_all(connection)
    enable_vacuum(database)
    # This checkpoint marks the database file as incomplete, so the next startup will notice if the
    # write-ahead log has been lost.
    if not checkpoint(directory, database, recovered.boot):
        raise StorageFull(str(database.path))
    if not exists(directory.path / IDENTITY):
        write_identity(directory, contents.identity)
    incoming.clean_up(recovered.last_applied)
    level = database.pragma("user_version")
    return Opened(database, contents.rows, recovered, contents.tail, level, files, incoming)


@contextmanager
def verified(directory: DataDirectory, scan: wal.Scan) -> Iterator[Contents | None]:
    """Open *directory* read-only, and yield its verified contents, or None if it is empty.

    *scan* is the result of `check_files`. Raise StorageCorrupt or SchemaNewer.
    """
    known, size = read_identity(directory.path), directory.database_bytes()
    is_half_created = size <= PAGE_BYTES and exists(directory.journal)
    if known is None and not scan.committed and (not size or is_half_created):
        yield None
        return
    # If only the log's second name is left, the database file has all of its pages.
    with_log = scan.committed > 0 and directory.current_wal == directory.wal
    database = ReadOnlyDatabase(directory.database, with_log=with_log)
    with closing(database), database.errors():
        if _is_empty(database, known):
            yield None
            return
        _require_structure(database)
        contents = _read(database)
        if with_log:
            require_nothing_undone(directory, contents.recovered)
        _require_consistent(contents, known, scan)
        if snapshot := _awaited_snapshot(contents.recovered):
            IncomingSnapshot(database, SnapshotFiles(directory.path, database)).require(snapshot)
        yield contents


def _is_empty(database: Database, known: Identity | None) -> bool:
    """Return whether the database is uninitialized. Raise SchemaNewer if it is too new to read."""
    version, application = database.pragma("user_version"), database.pragma("application_id")
    tables = database.connection.exec_driver_sql("SELECT count(*) FROM sqlite_master").scalar()
    if (version, application, tables) == (0, 0, 0) and known is None:
        return True
    if application != schema.APPLICATION_ID:
        raise StorageCorrupt(DATABASE, "its application id", f"{application} is not huffleraft's")
    if version > NEWEST:
        raise SchemaNewer(version, NEWEST)
    if version < OLDEST:
        raise StorageCorrupt(DATABASE, "its schema version", f"there is no version {version}")
    return False


def _create(database: Database, found: Founding) -> None:
    """Create the tables and their first rows in one transaction, so that creation is atomic."""
    origin = genesis(found.cluster_id, found.node_id)
    with database.transaction(frames=12) as connection:
        schema.tables.create_all(connection, checkfirst=False)
        metadata.insert_row(connection, schema.identity, found.node_id, found.cluster_id)
        metadata.insert_row(connection, schema.boot, 0, False)
        metadata.insert_storage(connection)
        metadata.insert_row(connection, schema.vote, found.vote.current_term, found.vote.voted_for)
        metadata.insert_row(connection, schema.snapshot, 0, 0, None)
        metadata.insert_row(connection, schema.base, ORIGIN.term, ORIGIN.index, origin)
        metadata.insert_row(connection, schema.machine, 0)
        metadata.insert_history(connection)
        if found.entries:
            raft_log.append(database, Tail(0, origin), found.entries)
        database.pragma(f"application_id={schema.APPLICATION_ID}")
        level = 1 if found.configuration is None else found.configuration.level
        database.pragma(f"user_version={level}")


def _require_structure(database: Database) -> None:
    # Unlike `quick_check`, this also checks that the index of keys matches its table.
    verdict = database.pragma("integrity_check(1)")
    if verdict != "ok":
        raise StorageCorrupt(DATABASE, "its structure", str(verdict))


def _read(database: Database) -> Contents:
    connection = database.connection
    identity = metadata.read_identity(connection)
    boot, complete = metadata.read_boot(connection)
    vote = metadata.read_vote(connection)
    snapshot = metadata.read_snapshot(connection)
    base, entries, tail, committed = raft_log.read(connection)
    storage, promise, history = 0, 0.0, NO_HISTORY
    level = database.pragma("user_version")
    if level >= IDENTITIES_SINCE or metadata.has_table(connection, schema.storage):
        storage, promise = metadata.read_storage(connection)
    if level >= HISTORY_SINCE or metadata.has_table(connection, schema.history):
        history = metadata.read_history(connection, committed)
    recovered = Recovered(
        node_id=identity.node_id,
        cluster_id=identity.cluster_id,
        boot=boot,
        vote=vote,
        snapshot=snapshot,
        base=base,
        entries=entries,
        last_applied=metadata.read_last_applied(connection),
        storage=storage,
        promise=promise,
        history=history,
    )
    keyspace.verify(connection)
    return Contents(database, recovered, identity, complete, tail, FlushedRows(database))


def _require_consistent(contents: Contents, known: Identity | None, scan: wal.Scan) -> None:
    """Raise StorageCorrupt if the data is inconsistent, or if the write-ahead log was lost."""
    if known is not None and known != contents.identity:
        raise StorageCorrupt(IDENTITY, "its ids", f"the database belongs to {contents.identity}")
    if contents.recovered.boot and not contents.complete and not scan.frames:
        raise StorageCorrupt(
            WAL,
            "its first byte",
            "the file is missing or empty, but the node did not shut down cleanly, so this file "
            "held the latest acknowledged writes; if the file was moved, put it back",
        )
    check_integrity(DATABASE, contents.recovered)


def _awaited_snapshot(recovered: Recovered) -> Snapshot | None:
    """Return the latest snapshot if it has yet to be installed."""
    snapshot = recovered.snapshot
    return snapshot if snapshot and recovered.last_applied < snapshot.last_included_index else None
