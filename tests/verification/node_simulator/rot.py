"""Corrupts database files, as a faulty disk might."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from random import Random

MOST_OF_IT = ("log", "kv", "session")
"""The tables with many rows, which are chosen more often."""


def flip_a_bit(file: Path, chance: Random) -> str:
    """Flip a random bit of *file*, and return its position."""
    with file.open("r+b") as opened:
        at, bit = chance.randrange(file.stat().st_size), chance.randrange(8)
        opened.seek(at)
        (byte,) = opened.read(1)
        opened.seek(at)
        opened.write(bytes([byte ^ 1 << bit]))
    return f"bit {bit} of byte {at}"


LEFTOVERS = {"kv_next", "session_next", "kv_old", "session_old"}
"""The tables of an unfinished installation, which a start drops without reading them.

So it does with those that were saved for a copy.
"""


def change_a_value(database: Path, chance: Random) -> str:
    """Flip a bit of a random value in *database*, and return its table and column."""
    with closing(sqlite3.connect(database, isolation_level=None)) as connection:
        tables = [
            name
            for (name,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'")
            if name not in LEFTOVERS and "_saved_" not in name
        ]
        while True:
            table = chance.choice([*tables, *MOST_OF_IT])
            columns = [row[1] for row in connection.execute(f"PRAGMA table_info({table})")]
            column = chance.choice(columns)
            found = connection.execute(f'SELECT "{column}" FROM {table}').fetchall()
            values = [value for (value,) in found if isinstance(value, int | bytes) and value]
            if not values or column == "row":
                continue
            old = new = chance.choice(values)
            if isinstance(old, int):
                new = old ^ 1
            else:
                place = chance.randrange(len(old))
                new = (
                    old[:place] + bytes([old[place] ^ 1 << chance.randrange(5)]) + old[place + 1 :]
                )
            connection.execute(
                f'UPDATE OR REPLACE {table} SET "{column}" = ? WHERE "{column}" = ?', (new, old)
            )
            return f"{table}.{column}"
