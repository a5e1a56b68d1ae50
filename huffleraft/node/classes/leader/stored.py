"""The rows that hold a replicated object, and the check that its stored tables fit its class."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.leader import batches
from huffleraft.node.classes.messages import TIME
from huffleraft.node.classes.values import row_format
from huffleraft.node.classes.values.encoding import STRICT_SINCE
from huffleraft.node.classes.values.losses import Purpose
from huffleraft.node.codec.keys import key_bytes
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.row_reader import RowReader
from huffleraft.node.ports import Rows

PIECE_BYTES: Final = 64 << 10
"""The encoded state is split into rows of this many bytes."""

PIECES_PREFIX: Final = "state/"
_TIMESTAMP: Final = "timestamp"
"""The key of the row that stores the last command's Unix time, from cluster version 5 on."""

INITIAL_KEY: Final = "initial"
"""The key of the row that says which initial values a class that runs on every node has logged."""

_SCANNED_ROWS, _SCANNED_BYTES = 1_000, 8 << 20

_SAMPLE_ROWS, _SAMPLE_BYTES = 100, 1 << 20
"""At startup, a sample of each table is checked against the class. These limit its size."""


def pieces_of(time: float, timestamp: float, saved: bytes) -> dict[str, bytes]:
    """Return the rows for the times of the last command, and the *saved* attributes."""
    state = TIME.pack(time) + saved
    pieces = {
        f"{PIECES_PREFIX}{begin:016x}": state[begin : begin + PIECE_BYTES]
        for begin in range(0, len(state), PIECE_BYTES)
    }
    if timestamp:
        pieces[_TIMESTAMP] = TIME.pack(timestamp)
    return pieces


def state_in(pieces: Mapping[str, bytes]) -> tuple[float, float, bytes | None]:
    """Undo `pieces_of`. The attributes are None if nothing has been saved yet."""
    state = b"".join(piece for key, piece in pieces.items() if key.startswith(PIECES_PREFIX))
    timestamp = TIME.unpack(pieces[_TIMESTAMP])[0] if _TIMESTAMP in pieces else 0.0
    if not state:
        return 0.0, timestamp, None
    return TIME.unpack_from(state)[0], timestamp, state[TIME.size :]


async def read_pieces(rows: Rows) -> dict[str, bytes]:
    """Read all the rows of a replicated object, except those of its tables."""
    pieces = {key: row.value for key, row in (await rows.fetch((_TIMESTAMP, INITIAL_KEY))).items()}
    for prefix in (PIECES_PREFIX, batches.ROWS_PREFIX):
        first, ended = prefix, False
        while not ended:
            page = await rows.scan(prefix, first, rows_max=_SCANNED_ROWS, bytes_max=_SCANNED_BYTES)
            pieces |= {key: row.value for key, row in page.rows}
            first, ended = (page.rows[-1][0] + "\x00" if page.rows else first), page.ended
    return pieces


async def check_tables(
    rows: Rows, definition: Definition, level: int, purpose: Purpose | None
) -> None:
    """Raise ClassMismatch unless the class declares each stored table.

    Unless *purpose* is None, it must also be able to read the start of each.
    """
    formats = {one.prefix: one for one in definition.tables.values()}
    found, first = [], row_format.ROWS_PREFIX
    while True:
        page = await rows.scan(
            row_format.ROWS_PREFIX, first, rows_max=_SAMPLE_ROWS, bytes_max=_SAMPLE_BYTES
        )
        if not page.rows:
            break
        found.append(prefix := row_format.table_prefix(page.rows[0][0]))
        if prefix in formats and purpose is not None:
            sample = [row for it, row in page.rows if it.startswith(prefix)]
            formats[prefix].require_readable(sample, purpose)
        first = _end_of(prefix)
    _report_undeclared(found, definition, refuse=level >= STRICT_SINCE)


def require_declared_tables(reader: RowReader, definition: Definition, seconds: float) -> None:
    """Raise ClassMismatch unless the class declares each table that has a row now.

    This blocks, and raises TimeoutError if a read takes over *seconds*.
    """
    found: list[str] = []
    rest: Range | None = Range.of_prefix(row_format.ROWS_PREFIX)
    while rest is not None:
        rows, rest = reader.page_now(rest, seconds, _SAMPLE_ROWS, _SAMPLE_BYTES)
        found += (row_format.table_prefix(key) for key, _ in rows)
        if rows and rest is not None:
            rest = rest._replace(first=max(rest.first, key_bytes(_end_of(found[-1]))))
    _report_undeclared(found, definition, refuse=True)


def _end_of(prefix: str) -> str:
    return prefix.removesuffix("/") + "0"  # "0" is the character after "/"


def _report_undeclared(prefixes: list[str], definition: Definition, *, refuse: bool) -> None:
    unknown = set(prefixes).difference(one.prefix for one in definition.tables.values())
    names = (prefix.split("/")[1] for prefix in unknown)
    definition.changes.report_unknown(names, "the stored state", refuse=refuse)
