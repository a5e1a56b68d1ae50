"""The names of snapshot files, which show that a replica chose them, and when.

A name is three numbers, which journals store. The first two are the snapshot's
index and the boot number. A date is three numbers too, so the last one ends in check digits, which
a name that someone else chose does not have.

Before the check digits, a replica writes a 0, a serial number and the fields of a `Stamp`, each
after two digits for its length. An import has only a serial number there, as in release 0.5.0.
The names of release 0.4.0 have no check digits, so its leftovers are never deleted.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple
from zlib import crc32

NAME: Final = re.compile(r"[0-9]+-[0-9]+-[0-9]+")
_CHECK_DIGITS: Final = 10


class Stamp(NamedTuple):
    """What was durable in the journal when a file was created. No crash can undo that."""

    storage: int
    """The `abbreviate`d storage identity, or 0 before the first write of that boot."""
    applied_term: int
    applied_index: int
    """The last applied entry. It is committed, so every later journal includes it."""
    download_size: int
    """The size that the file will reach if it comes from the leader, or else 0."""


class FileName(NamedTuple):
    """The information in a generated name."""

    snapshot_index: int
    boot: int
    stamp: Stamp | None


def abbreviate(storage: int) -> int:
    """Return a positive number of up to six digits for the storage identity *storage*."""
    return storage % 999_999 + 1


def generate_name(index: int, boot: int, number: int, stamp: Stamp | None = None) -> str:
    """Return the name for file *number* of the start *boot*, with the snapshot at *index*."""
    last = str(number)
    if stamp is not None:
        last = "0" + "".join(f"{len(str(value)):02}{value}" for value in (number, *stamp))
    return _with_check_digits(f"{index}-{boot}-{last}")


def parse_name(name: str) -> FileName | None:
    """Return the information in *name*, or None if `generate_name` did not choose it."""
    stem = name[:-_CHECK_DIGITS]
    if not NAME.fullmatch(stem) or name != _with_check_digits(stem):
        return None
    index, boot, last = stem.split("-")
    if not last.startswith("0"):
        return FileName(int(index), int(boot), None)
    values, rest = [], last[1:]
    while rest:
        end = 2 + int(rest[:2])
        values.append(int(rest[2:end] or 0))
        rest = rest[end:]
    if len(values) != 1 + len(Stamp._fields):
        return None
    return FileName(int(index), int(boot), Stamp(*values[1:]))


def _with_check_digits(stem: str) -> str:
    return f"{stem}{crc32(stem.encode()):0{_CHECK_DIGITS}}"
