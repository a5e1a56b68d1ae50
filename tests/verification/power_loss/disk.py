"""Computes the disk images that a power loss can leave, from a record of file operations.

Where file systems differ, the model follows POSIX:

- A file keeps what it held at its last sync. Any subset of the 512-byte sectors that were written
  since may survive, each one whole. A sector that was written twice may have either content.
- A file that grew may have its new length, with zeros for the missing data.
- A truncated file may have its old length. Later writes beyond the truncation are then lost.
- A directory keeps the names that it had at its last sync. Any later change may survive as a whole,
  unless an earlier change to one of its names was lost.
- Syncing a file does not sync its name, although it does on ext4 and some other file systems.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import TypeAlias

SECTOR_BYTES = 512

ROOT = 0
"""The number of the root directory."""


@dataclass(frozen=True, slots=True)
class Written:
    """A change to a file's sectors or to its length."""

    file: int
    cut: int | None
    """The length to which the file was truncated first, or None."""
    sectors: Mapping[int, bytes]
    """The new contents of the sectors, by offset."""


@dataclass(frozen=True, slots=True)
class Named:
    """The directory entries that one system call changed. None marks a removed entry."""

    directory: int
    names: Mapping[str, int | None]


@dataclass(frozen=True, slots=True)
class Synced:
    """A file or a directory was synced."""

    number: int


Call: TypeAlias = Written | Named | Synced


@dataclass(slots=True)
class _File:
    synced: bytes = b""
    since: list[Written] = field(default_factory=list)

    def sync(self) -> None:
        content = bytearray(self.synced)
        for write in self.since:
            _cut(content, write.cut)
            for offset, sector in write.sectors.items():
                _put(content, offset, sector)
        self.synced, self.since = bytes(content), []

    def left(self, rng: Random) -> bytes:
        if not self.since:
            return self.synced
        content, end = bytearray(self.synced), float("inf")
        there, torn = _share(rng), rng.random() < 0.5
        for write in self.since:
            if write.cut is not None and write.cut < end:
                if rng.random() < there:
                    _cut(content, write.cut)
                else:
                    end = write.cut
            whole = rng.random() < there
            for offset, sector in write.sectors.items():
                if offset + len(sector) <= end:
                    if rng.random() < there if torn else whole:
                        _put(content, offset, sector)
                    elif rng.random() < there:
                        _put(content, offset + len(sector), b"")
        return bytes(content)


@dataclass(slots=True)
class _Directory:
    synced: dict[str, int] = field(default_factory=dict)
    since: list[Named] = field(default_factory=list)

    def sync(self) -> None:
        for change in self.since:
            _rename(self.synced, change.names)
        self.since = []

    def left(self, rng: Random) -> dict[str, int]:
        names, missing = dict(self.synced), set[str]()
        there = _share(rng)
        for change in self.since:
            if rng.random() < there and missing.isdisjoint(change.names):
                _rename(names, change.names)
            else:
                missing |= change.names.keys()
        return names


def _share(rng: Random) -> float:
    """Choose the probability that unsynced data survives. Values near 0 and 1 are favoured."""
    return rng.choice((0, 0.05, 0.5, 0.95, 1))


def _cut(content: bytearray, length: int | None) -> None:
    if length is not None:
        del content[length:]


def _put(content: bytearray, offset: int, data: bytes) -> None:
    content.extend(bytes(max(0, offset - len(content))))
    content[offset : offset + len(data)] = data


def _rename(names: dict[str, int], changes: Mapping[str, int | None]) -> None:
    for name, number in changes.items():
        if number is None:
            names.pop(name, None)
        else:
            names[name] = number


@dataclass(frozen=True, slots=True)
class Image:
    """The contents of a disk after a power loss."""

    names: Mapping[str, int]
    """The file number of each path. A directory comes before its contents."""
    contents: Mapping[int, bytes | None]
    """The contents of each file, or None for a directory."""

    def __hash__(self) -> int:
        return hash(tuple((path, self.contents[number]) for path, number in self.names.items()))

    def write(self, to: Path) -> None:
        """Write this image's files into the given directory."""
        written: dict[int, Path] = {}
        for path, number in self.names.items():
            content = self.contents[number]
            if content is None:
                (to / path).mkdir()
            elif number in written:
                os.link(written[number], to / path)
            else:
                (to / path).write_bytes(content)
                written[number] = to / path


class Disk:
    """A disk that tracks which of its data has been synced."""

    def __init__(self) -> None:
        self._files: dict[int, _File] = defaultdict(_File)
        self._directories: dict[int, _Directory] = {ROOT: _Directory()}

    def ask(self, call: Call) -> None:
        """Apply the next file operation."""
        match call:
            case Written():
                self._files[call.file].since.append(call)
            case Named():
                self._directories.setdefault(call.directory, _Directory()).since.append(call)
            case Synced():
                (self._directories.get(call.number) or self._files[call.number]).sync()

    def left(self, rng: Random) -> Image:
        """Return a random disk image that a power loss could leave at this moment."""
        names: dict[str, int] = {}
        contents: dict[int, bytes | None] = {}
        directories = [("", ROOT)]
        for path, directory in directories:
            for name, number in sorted(self._directories[directory].left(rng).items()):
                names[path + name] = number
                if number in self._directories:
                    directories.append((f"{path}{name}/", number))
                    contents[number] = None
                elif number not in contents:
                    contents[number] = self._files[number].left(rng)
        return Image(names, contents)
