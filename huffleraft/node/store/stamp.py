"""The stamp that ties a database file to its write-ahead log (WAL).

SQLite replays any valid WAL over any database file. So each write of the `boot` row includes a new
stamp, which names the stamp that it replaces. `huffleraft.node.store.checkpoint` writes the stamps,
and `huffleraft.node.store.pairing` compares those of the two files.

A database file cannot be queried by itself after a crash during a checkpoint, so stamps are read
from raw pages. SQLite fills a page from its end, and the stamp is the last column of its table's
only row (https://www.sqlite.org/fileformat2.html#b_tree_pages). It is therefore in the last sector
of its page, which a power failure does not tear.
"""

from __future__ import annotations

import os
import secrets
from dataclasses import dataclass, replace
from struct import Struct
from typing import Final

from huffleraft.node.codec.checksums import CHECKSUM_BYTES, checksum
from huffleraft.node.store.database import PAGE_BYTES
from huffleraft.system.file_sync import sync_file

BOOT_PAGES: Final = (3, 4)
"""The page of the table `boot`, in a database without and with `auto_vacuum`."""

_MAGIC: Final = b"hufstamp"
_FIELDS: Final = Struct(">8s4Q")
_STAMP_BYTES: Final = _FIELDS.size + CHECKSUM_BYTES


@dataclass(frozen=True, slots=True)
class Stamp:
    """Identifies one write of the `boot` row. The defaults stand for a row without a stamp."""

    boot: int = 0
    number: int = 0
    """The number of stamps that the database has had."""
    token: int = 0
    """A random even number, or the next odd number once the stamp's checkpoint has finished."""
    previous: int = 0
    """The token of the stamp that this one replaced."""

    def successor(self, boot: int) -> Stamp:
        """Return a new stamp that replaces this one."""
        return Stamp(boot, self.number + 1, secrets.randbits(63) << 1, self.token)

    def finished(self) -> Stamp:
        """Return the stamp of a file that has received every page written before this stamp."""
        return replace(self, token=self.token | 1)

    def pack(self) -> bytes:
        """Return the stored form, which always has the same length."""
        fields = _FIELDS.pack(_MAGIC, self.boot, self.number, self.token, self.previous)
        return fields + checksum("stamp", fields)


@dataclass(frozen=True, slots=True)
class FoundStamp:
    """A stamp in a raw page."""

    stamp: Stamp
    offset: int
    complete: bool | None
    """The row's "file is complete" flag, or None if the row is from a later boot than the stamp.

    Releases up to 0.5.0 rewrite the row and leave the stamp as it is.
    """


def find_stamp(page: bytes) -> FoundStamp | None:
    """Return the stamp in *page*, or None if it has no intact one."""
    offset = page.rfind(_MAGIC)
    if offset < 0 or offset + _STAMP_BYTES > len(page):
        return None
    stamp = Stamp(*_FIELDS.unpack_from(page, offset)[1:])
    if not page.startswith(stamp.pack(), offset):
        return None
    seal = page[offset - CHECKSUM_BYTES : offset]
    return FoundStamp(stamp, offset, _complete_flag(seal, stamp.boot))


def _complete_flag(seal: bytes, last_boot: int) -> bool | None:
    """Return the flag of the row whose checksum is *seal*, unless its boot is after *last_boot*.

    The row is from an earlier boot than its stamp only during the checkpoint of a start.
    """
    for boot in range(last_boot, -1, -1):
        for flag in (False, True):
            if seal == checksum("boot", boot, flag):
                return flag
    return None


def without_stamp(page: bytes) -> bytes:
    """Return *page* with its stamp cut out, if it has one."""
    found = find_stamp(page)
    return page.replace(found.stamp.pack(), b"") if found else page


def read_file_stamp(file: int) -> FoundStamp | None:
    """Return the stamp in the open database *file*, with its offset in that file."""
    for number in BOOT_PAGES:
        start = (number - 1) * PAGE_BYTES
        if found := find_stamp(os.pread(file, PAGE_BYTES, start)):
            return replace(found, offset=start + found.offset)
    return None


def overwrite_file_stamp(file: int, stamp: Stamp) -> None:
    """Durably replace the stamp in the open database *file*, if it has one.

    This bypasses SQLite, which offers no way to order the writes of a checkpoint. It is safe while
    the WAL has the same page, because the file's version of that page is then not in use.
    """
    if found := read_file_stamp(file):
        os.pwrite(file, stamp.pack(), found.offset)
        sync_file(file)
