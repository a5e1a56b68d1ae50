"""The file `diverged.json`, which exists while a node knows that some members' states differ.

The file is not part of the database, so snapshots and backups do not carry it, releases that do not
know it ignore it, and an operator can delete it.
"""

from __future__ import annotations

import errno
import os
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.runtime.findings import KnownDifference
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.system.file_sync import replace_own_file, sync
from huffleraft.system.off_loop import in_thread

_FILE: Final = "diverged.json"
_FILE_BYTES_MAX: Final = 16 << 20


class _Document(msgspec.Struct, frozen=True):
    differences: tuple[KnownDifference, ...]


class DivergedFile:
    """The differences that are saved on *disk*. It implements `DifferenceStore`.

    Raises ConfigurationInvalid if the file is damaged, and DataDirUnwritable if it cannot be read,
    because the node would otherwise forget that its state may be wrong.
    """

    def __init__(self, disk: Path | MemoryDisk) -> None:
        self._disk = disk
        self.saved: tuple[KnownDifference, ...] = ()
        try:
            if (text := self._read()) is not None:
                self.saved = msgspec.json.decode(text, type=_Document).differences
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise ConfigurationInvalid(
                f"{_FILE} in the data directory cannot be read ({error}); it records which "
                "members' states differ, so replace it with the same file of another member, or "
                "delete it if no member has one"
            ) from error

    def _read(self) -> bytes | None:
        if isinstance(self._disk, MemoryDisk):
            return self._disk.diverged or None
        with directory_errors(self._disk):
            try:
                with (self._disk / _FILE).open("rb") as stream:
                    return stream.read(_FILE_BYTES_MAX)
            except FileNotFoundError:
                return None

    async def save(self, differences: tuple[KnownDifference, ...]) -> None:
        """Durably replace the file, or delete it if there are no *differences*. Raises OSError."""
        text = msgspec.json.encode(_Document(differences)) + b"\n" if differences else b""
        if not isinstance(self._disk, MemoryDisk):
            await in_thread(partial(_replace, self._disk / _FILE, text))
        elif self._disk.full:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        else:
            self._disk.diverged = text
        self.saved = differences


def _replace(file: Path, text: bytes) -> None:
    if text:
        replace_own_file(file, text)
    else:
        file.unlink(missing_ok=True)
        sync(file.parent)
