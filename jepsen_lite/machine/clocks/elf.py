"""The little that we need of ELF, the format of programs and shared libraries on Linux."""

from __future__ import annotations

import struct
from collections.abc import Collection
from mmap import mmap
from typing import Final, NamedTuple

_MAGIC: Final = b"\x7fELF"
_LOCAL_FUNCTION: Final = 2
"""A symbol's `st_info` for a function that other files cannot link to."""


class Section(NamedTuple):
    """The position of a section in its file. *entry_size* is set for a table."""

    offset: int
    size: int
    entry_size: int


def sections(data: bytes | mmap) -> dict[bytes, Section]:
    """Return the sections of an ELF file by name. Raise `ValueError` if *data* is not one."""
    if data[:4] != _MAGIC:
        raise ValueError("it is not an ELF file")
    try:
        order, word = _order(data), "Q" if _is_64_bit(data) else "I"
        start, _, _, _, _, step, count, names = struct.unpack_from(
            f"{order}{word}I6H", data, 24 + 2 * struct.calcsize(order + word)
        )
        row = struct.Struct(f"{order}II4{word}II2{word}")
        rows = [row.unpack_from(data, start + step * index) for index in range(count)]
        return {
            _string(data, rows[names][4] + one[0]): Section(one[4], one[5], one[9]) for one in rows
        }
    except (struct.error, IndexError, OverflowError):
        raise ValueError("it is a damaged ELF file") from None


def without_exports(library: bytes, functions: Collection[bytes]) -> bytes:
    """Return a copy of the shared *library* that does not export *functions*.

    Raise `ValueError` if it is not a shared library.
    """
    found = sections(library)
    symbols, names = found.get(b".dynsym"), found.get(b".dynstr")
    if symbols is None or names is None or symbols.offset + symbols.size > len(library):
        raise ValueError("it is not a shared library")
    copy, info = bytearray(library), 4 if _is_64_bit(library) else 12
    for entry in range(symbols.offset, symbols.offset + symbols.size, symbols.entry_size):
        name, index = struct.unpack_from(f"{_order(library)}I{info - 2}xH", library, entry)
        is_defined = index != 0
        if is_defined and _string(library, names.offset + name) in functions:
            copy[entry + info] = _LOCAL_FUNCTION
    return bytes(copy)


def _is_64_bit(data: bytes | mmap) -> bool:
    return data[4:5] == b"\x02"


def _order(data: bytes | mmap) -> str:
    return ">" if data[5:6] == b"\x02" else "<"


def _string(data: bytes | mmap, start: int) -> bytes:
    return data[start : data.find(b"\0", start)]
