"""The rows that hold a replicated object, and the check that its stored tables fit its class."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from huffleraft.node.classes import batches, row_format
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.encoding import STRICT_SINCE
from huffleraft.node.classes.initial import INITIAL_KEY
from huffleraft.node.classes.messages import TIME
from huffleraft.node.ports import Rows

PIECE_BYTES: Final = 64 << 10
"""The encoded state is split into rows of this many bytes."""

PIECES_PREFIX: Final = "state/"
_TIMESTAMP: Final = "timestamp"
"""The key of the row that stores the last command's Unix time, from cluster version 5 on."""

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


async def check_tables(rows: Rows, definition: Definition, level: int) -> None:
    """Raise ClassMismatch unless the class declares each stored table, and can read its start."""
    formats = {one.prefix: one for one in definition.tables.values()}
    unknown, first = [], row_format.ROWS_PREFIX
    while True:
        page = await rows.scan(
            row_format.ROWS_PREFIX, first, rows_max=_SAMPLE_ROWS, bytes_max=_SAMPLE_BYTES
        )
        if not page.rows:
            break
        name = page.rows[0][0].split("/")[1]
        prefix = f"{row_format.ROWS_PREFIX}{name}/"
        if prefix in formats:
            formats[prefix].require_readable(
                [row for it, row in page.rows if it.startswith(prefix)]
            )
        else:
            unknown.append(name)
        first = f"{row_format.ROWS_PREFIX}{name}0"  # "0" is the character after "/"
    definition.changes.report_unknown(unknown, "the stored state", refuse=level >= STRICT_SINCE)
