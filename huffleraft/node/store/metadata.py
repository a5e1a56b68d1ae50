"""A node's metadata, such as its identities, its vote, its snapshot and its history.

Each item is stored in its own table, which has a single row with a checksum.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
from sqlalchemy import Connection, Table, bindparam, select, update

from huffleraft.core.log import Snapshot
from huffleraft.core.types import EntryId, LogIndex, Vote
from huffleraft.driver.history import History
from huffleraft.driver.identity import random_identity
from huffleraft.errors import FrameInvalid, StorageCorrupt
from huffleraft.node.codec.checksums import checksum
from huffleraft.node.codec.leaderships import LeadershipFields, build_leaderships, leadership_fields
from huffleraft.node.codec.snapshots import pack_configuration, unpack_configuration
from huffleraft.node.store import schema
from huffleraft.node.store.database import Database
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.identity import Identity
from huffleraft.node.store.schema import compiled
from huffleraft.node.store.stamp import Stamp, find_stamp


def _columns(table: Table) -> Sequence[str]:
    return [column.name for column in table.columns if column.name not in {"row", "seal", "stamp"}]


def _with_checksums(table: Table, values: Sequence[object]) -> dict[str, object]:
    row = dict(zip(_columns(table), values, strict=True))
    row["seal"] = checksum(table.name, *values)  # type: ignore[arg-type]  # values of columns
    return row


def insert_row(connection: Connection, table: Table, *values: object) -> None:
    """Insert the single row of *table*, with a checksum, when the database is created."""
    connection.execute(table.insert(), {"row": 0, **_with_checksums(table, values)})


_TABLES = (
    schema.identity,
    schema.boot,
    schema.storage,
    schema.vote,
    schema.snapshot,
    schema.base,
    schema.history,
    schema.machine,
)
_SELECTS = {
    table.name: compiled(select(*[table.c[name] for name in (*_columns(table), "seal")]))
    for table in _TABLES
}
_UPDATES = {
    table.name: compiled(
        update(table)
        .where(table.c.row == 0)
        .values({name: bindparam(f"new_{name}") for name in (*_columns(table), "seal")})
    )
    for table in _TABLES
}


def update_row(connection: Connection, table: Table, *values: object) -> None:
    """Overwrite the single row of *table* with *values* and their checksum."""
    row = _with_checksums(table, values)
    connection.exec_driver_sql(_UPDATES[table.name], (*row.values(), 0))


def read_row(connection: Connection, table: Table) -> tuple[object, ...]:
    """Return the values in the single row of *table*.

    Raise StorageCorrupt if the row is missing or damaged.
    """
    rows = connection.exec_driver_sql(_SELECTS[table.name]).all()
    if len(rows) != 1:
        raise StorageCorrupt(
            DATABASE, f"the table {table.name}", f"expected 1 row, found {len(rows)}"
        )
    *values, stored = rows[0]
    if table is schema.boot:
        values[-1] = bool(values[-1])  # SQLite stores a boolean as an integer.
    if checksum(table.name, *values) != stored:
        raise StorageCorrupt(
            DATABASE, f"the row of table {table.name}", "its values do not match their checksum"
        )
    return tuple(values)


# Typed accessors. A row's checksum depends on both its values and their types. Once the checksum
# has been verified, the values can be cast without further checks.


def read_identity(connection: Connection) -> Identity:
    """Return the ids of the node and the cluster that this database belongs to."""
    return Identity(*read_row(connection, schema.identity))  # type: ignore[arg-type]


def read_boot(connection: Connection) -> tuple[int, bool]:
    """Return the boot counter (the number of node starts) and the "file is complete" flag.

    `huffleraft.node.store.checkpoint` explains the flag.
    """
    boot, complete = read_row(connection, schema.boot)
    assert isinstance(boot, int)
    _read_stamp(connection)
    return boot, bool(complete)


def _read_stamp(connection: Connection) -> Stamp:
    """Return the stamp of the `boot` row. Raise StorageCorrupt if it is damaged."""
    query = "SELECT CAST(stamp AS BLOB) FROM boot"
    stored = connection.exec_driver_sql(query).scalar() if _has_stamp_column(connection) else None
    if stored is None:
        return Stamp()
    if (found := find_stamp(stored)) is None:
        raise StorageCorrupt(DATABASE, "the row of table boot", "its stamp has a wrong checksum")
    return found.stamp


def _has_stamp_column(connection: Connection) -> bool:
    query = "SELECT count(*) FROM pragma_table_info('boot') WHERE name = 'stamp'"
    return bool(connection.exec_driver_sql(query).scalar())


def add_stamp_column(connection: Connection) -> None:
    """Add the column for stamps, if an earlier release has created the database."""
    if not _has_stamp_column(connection):
        connection.exec_driver_sql("ALTER TABLE boot ADD COLUMN stamp BLOB")


def update_boot(
    database: Database, boot: int, *, complete: bool, after: Stamp | None = None
) -> Stamp:
    """Write the `boot` row with a new stamp, and return that stamp.

    The stamp is the successor of *after*, or else of the row's current stamp.
    """
    stamp = (after or _read_stamp(database.connection)).successor(boot)
    database.execute(
        "UPDATE boot SET boot = ?, closed = ?, seal = ?, stamp = ?",
        (boot, complete, checksum("boot", boot, complete), stamp.pack()),
    )
    return stamp


def has_table(connection: Connection, table: Table) -> bool:
    """Return whether the database has *table*, which an earlier release may not have made."""
    query = "SELECT count(*) FROM sqlite_master WHERE name = ?"
    return bool(connection.exec_driver_sql(query, (table.name,)).scalar())


def insert_storage(connection: Connection) -> int:
    """Give the database a random storage identity, and return it."""
    identity = random_identity()
    insert_row(connection, schema.storage, identity, 0.0)
    return identity


def read_storage(connection: Connection) -> tuple[int, float]:
    """Return the storage identity, and the stored promise not to vote."""
    identity, promise = read_row(connection, schema.storage)
    assert isinstance(identity, int)
    assert isinstance(promise, float)
    return identity, promise


def update_promise(connection: Connection, seconds: float) -> None:
    """Replace the stored promise not to vote."""
    update_row(connection, schema.storage, read_storage(connection)[0], float(seconds))


def read_vote(connection: Connection) -> Vote:
    """Return the node's current term and its vote in that term."""
    return Vote(*read_row(connection, schema.vote))  # type: ignore[arg-type]


def update_snapshot(connection: Connection, snapshot: Snapshot) -> None:
    """Record the index, term and configuration of *snapshot*, the node's latest snapshot."""
    index, term = snapshot.last_included_index, snapshot.last_included_term
    configuration = pack_configuration(snapshot.configuration)
    update_row(connection, schema.snapshot, index, term, configuration)


def read_snapshot(connection: Connection) -> Snapshot | None:
    """Return the metadata of the node's latest snapshot, or None if there is none yet."""
    index, term, configuration = read_row(connection, schema.snapshot)
    if configuration is None:
        return None
    assert isinstance(index, int)
    assert isinstance(term, int)
    assert isinstance(configuration, bytes)
    try:
        return Snapshot(index, term, unpack_configuration(configuration))
    except FrameInvalid as error:
        raise StorageCorrupt(DATABASE, "the row of table snapshot", error.why) from error


def read_base(connection: Connection) -> tuple[EntryId, bytes]:
    """Return the id of the last compacted entry, and the seed of the log's checksum chain."""
    term, index, follows = read_row(connection, schema.base)
    assert isinstance(term, int)
    assert isinstance(index, int)
    assert isinstance(follows, bytes)
    return EntryId(term, index), follows


def insert_history(connection: Connection) -> None:
    """Give the database an empty history."""
    insert_row(connection, schema.history, 0, msgspec.msgpack.encode(()))


def update_history(connection: Connection, history: History) -> None:
    """Replace the stored history."""
    table = msgspec.msgpack.encode(leadership_fields(history.leaderships))
    update_row(connection, schema.history, history.committed, table)


def read_history(connection: Connection, committed_in_log: LogIndex) -> History:
    """Return the stored history, given the highest commit index in the batches of the log."""
    committed, table = read_row(connection, schema.history)
    assert isinstance(committed, int)
    assert isinstance(table, bytes)
    fields = msgspec.msgpack.decode(table, type=LeadershipFields)
    return History(max(committed, committed_in_log), build_leaderships(fields))


def read_last_applied(connection: Connection) -> LogIndex:
    """Return the index of the last log entry that the stored key-value rows reflect."""
    (last_applied,) = read_row(connection, schema.machine)
    assert isinstance(last_applied, int)
    return last_applied
