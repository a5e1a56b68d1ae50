"""Reads and writes the batches of deferred rows. `flushed_rows` explains what they are for.

A batch is a MessagePack map from a key to [value, version, changed_index], or to nil if the row was
deleted. Batches have consecutive numbers, and a later batch overrides an earlier one.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import islice
from typing import TypeAlias

import msgspec
from sqlalchemy import Connection, bindparam, delete, insert, inspect, select
from sqlalchemy.schema import CreateTable, DropTable

from huffleraft.errors import StorageCorrupt
from huffleraft.node.codec.checksums import checksum
from huffleraft.node.ports import Row
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.schema import compiled, deferred_rows

Changes: TypeAlias = Mapping[bytes, Row | None]
"""The new row for each key, or None if the row was deleted."""

_BATCH_ROWS = 768
"""The most rows in a batch. Even with the largest values, it is within SQLite's limit of 1 GB."""

_create = compiled(CreateTable(deferred_rows, if_not_exists=True))
_append = compiled(insert(deferred_rows))
_remove = compiled(delete(deferred_rows).where(deferred_rows.c.number <= bindparam("n")))
_batches = compiled(select(deferred_rows).order_by(deferred_rows.c.number))

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(dict[bytes, Row | None]).decode


def append(connection: Connection, last: int, changes: Changes) -> tuple[int, int]:
    """Store *changes* in batches after the batch *last*, which is 0 if there are no batches.

    Return the number of the last batch, and how many bytes were stored.
    """
    if changes and not last:
        connection.exec_driver_sql(_create)
    rows, size = iter(changes.items()), 0
    while batch := dict(islice(rows, _BATCH_ROWS)):
        last, data = last + 1, _encode(batch)
        connection.exec_driver_sql(_append, (last, data, checksum("deferred", last, data)))
        size += len(data)
    return last, size


def remove_up_to(connection: Connection, number: int) -> None:
    """Delete the batch *number* and all earlier ones."""
    connection.exec_driver_sql(_remove, (number,))


def remove_all(connection: Connection) -> None:
    """Delete all batches."""
    connection.execute(DropTable(deferred_rows, if_exists=True))


def read(connection: Connection) -> tuple[dict[bytes, Row | None], int]:
    """Return the newest row for each key in the batches, and the last batch's number or 0.

    Raise StorageCorrupt if a batch fails its checksum, or if the numbers have a gap.
    """
    rows: dict[bytes, Row | None] = {}
    last = 0
    if inspect(connection).has_table(deferred_rows.name):
        for number, data, stored in connection.exec_driver_sql(_batches):
            if checksum("deferred", number, data) != stored:
                raise _corrupt(number, "it does not match its checksum")
            if last and number != last + 1:
                raise _corrupt(last + 1, f"it is missing; the next stored batch is {number}")
            rows.update(_decode(data))
            last = number
    return rows, last


def _corrupt(number: int, what: str) -> StorageCorrupt:
    return StorageCorrupt(DATABASE, f"batch {number} of the deferred rows", what)
