"""The tables of a node's database.

Every row has a checksum of its values in the column `seal` (see `huffleraft.node.codec.checksums`).
The checksums of the `log` table form a chain. Each item of metadata has its own single-row table,
so that damage to one item does not affect another.

SQLite's `user_version` holds the cluster version that a release must support to open the database
(see `huffleraft.node.codec.levels`). A transaction that writes an entry or a snapshot for a higher
cluster version also increases `user_version`.
"""

from __future__ import annotations

from sqlalchemy import BLOB, INTEGER, REAL, TEXT, Boolean, ClauseElement, Column, MetaData, Table
from sqlalchemy.dialects import sqlite

APPLICATION_ID = 0x68756666  # "huff"
"""Identifies the file as a huffleraft database, both at startup and for tools such as `file`."""

tables = MetaData()


def _one_row(name: str, *columns: Column[object]) -> Table:
    return Table(
        name,
        tables,
        Column("row", INTEGER, primary_key=True),
        *columns,
        Column("seal", BLOB, nullable=False),
    )


identity = _one_row(
    "identity",
    Column("node_id", TEXT, nullable=False),
    Column("cluster_id", TEXT, nullable=False),
)

boot = _one_row(
    "boot",
    Column("boot", INTEGER, nullable=False),
    # Whether the database file holds all the data. If it does not, a write-ahead log must exist.
    # See `huffleraft.node.store.checkpoint`.
    Column("closed", Boolean(create_constraint=False), nullable=False),
)
# Releases up to 0.5.0 ignore this column. `huffleraft.node.store.stamp` relies on its position
# after `seal`, and on `boot` being the second table.
boot.append_column(Column("stamp", BLOB))

# Releases up to 0.4.0 ignore this table. Their databases get it when they are next opened.
storage = _one_row(
    "storage",
    Column("identity", INTEGER, nullable=False),
    # The longest promise not to vote that the node may have made, in seconds.
    Column("promise", REAL, nullable=False),
)

vote = _one_row(
    "vote",
    Column("current_term", INTEGER, nullable=False),
    Column("voted_for", TEXT),
)

base = _one_row(
    "base",
    Column("term", INTEGER, nullable=False),
    Column("index", INTEGER, nullable=False),
    # The seed of the checksum chain: the first batch in the `log` table continues from it.
    Column("follows", BLOB, nullable=False),
)

# Until the first snapshot, the index and the term are 0 and the configuration is NULL.
snapshot = _one_row(
    "snapshot",
    Column("index", INTEGER, nullable=False),
    Column("term", INTEGER, nullable=False),
    Column("configuration", BLOB),
)

# Releases up to 0.11.0 ignore this table, so it says nothing about entries after its commit index
# that have been compacted. A batch in the `log` table may have a later commit index.
history = _one_row(
    "history",
    Column("committed", INTEGER, nullable=False),
    Column("leaderships", BLOB, nullable=False),
)

machine = _one_row("machine", Column("last_applied", INTEGER, nullable=False))

log = Table(
    "log",
    tables,
    # Each row holds a batch of entries that were written together.
    Column("first_index", INTEGER, primary_key=True),
    Column("last_index", INTEGER, nullable=False),
    Column("entries", BLOB, nullable=False),
    Column("seal", BLOB, nullable=False),
)

# Keys are stored as UTF-8 in a BLOB. SQLite compares BLOBs byte by byte, which gives the same order
# as comparing the text. This is an ordinary rowid table, so the keys have a separate index. In
# older data directories the table is declared WITHOUT ROWID. That layout is slower, because SQLite
# reads a row's whole value whenever it compares the row's key during a lookup. The same statements
# work on both layouts.
rows = Table(
    "kv",
    tables,
    Column("key", BLOB, primary_key=True),
    Column("value", BLOB, nullable=False),
    Column("version", INTEGER, nullable=False),
    Column("changed_index", INTEGER, nullable=False),
    Column("seal", BLOB, nullable=False),
)

sessions = Table(
    "session",
    tables,
    Column("id", INTEGER, primary_key=True),
    Column("sequence", INTEGER, nullable=False),
    Column("used_index", INTEGER, nullable=False),
    Column("result", BLOB, nullable=False),
    Column("seal", BLOB, nullable=False),
)

# Batches of rows that are newer than those in `kv`. See `huffleraft.node.store.flushed_rows`. The
# table is created with its first batch, which needs cluster version 6.
deferred_rows = Table(
    "kv_deferred",
    MetaData(),
    Column("number", INTEGER, primary_key=True),
    Column("rows", BLOB, nullable=False),
    Column("seal", BLOB, nullable=False),
)


# While a snapshot is being received, its rows are collected in the `_next` tables. One transaction
# then renames each live table to its `_old` name, and each `_next` table to the live name. The
# `_old` tables are deleted later, in the background.

_next = MetaData()
next_rows = rows.to_metadata(_next, name="kv_next")
next_sessions = sessions.to_metadata(_next, name="session_next")

_old = MetaData()
old_rows = rows.to_metadata(_old, name="kv_old")
old_sessions = sessions.to_metadata(_old, name="session_old")


def compiled(statement: ClauseElement) -> str:
    """Compile *statement* to SQLite's SQL, with a positional `?` for each parameter.

    Statements that run on every commit are compiled once in advance. SQLAlchemy would take 45
    microseconds to find a statement in its cache and prepare the parameters. Running the statement
    takes only 20 microseconds.
    """
    return str(statement.compile(dialect=sqlite.dialect()))
