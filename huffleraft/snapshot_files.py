"""`SnapshotFiles` keeps the snapshots of a `Replica` in files beside its journal."""

from __future__ import annotations

import io
import itertools
import os
from collections.abc import Generator, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Final, assert_never

from huffleraft.driver import (
    DeleteSnapshot,
    ReadSnapshot,
    SnapshotFile,
    SnapshotTask,
    SweepSnapshots,
    WriteSnapshot,
)
from huffleraft.driver.replica.snapshots.drafts import Chunks, Draft, check_source
from huffleraft.driver.replica.snapshots.file_names import NAME, generate_name, parse_name
from huffleraft.driver.replica.snapshots.readers import Verifier
from huffleraft.system.file_sync import sync, sync_file
from huffleraft.system.paths import exists
from huffleraft.system.platforms import refuse_on_windows
from huffleraft.system.private_files import open_private

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

__all__ = ["SnapshotFiles"]

_INFIX: Final = ".snapshot-"
# On many file systems, a sync of the journal has to wait for the unsynced data of other files.
_UNSYNCED_BYTES_MAX: Final = 8 << 20


class SnapshotFiles:
    """The files ``JOURNAL.snapshot-*``, where *journal* is the path of the journal.

    Every method blocks, and any number of threads may call them at once.

    Saving or restoring needs memory for one block of 1 MiB. With the default `Limits`, a replica
    needs about 12 MiB for each peer that it sends a snapshot, and up to 24 MiB to receive one.
    """

    def __init__(self, journal: str | os.PathLike[str]) -> None:
        refuse_on_windows("SnapshotFiles")
        self._journal = Path(journal).resolve()
        self._directory = self._journal.parent

    def path(self, name: str) -> Path:
        """Return the path of the snapshot file that a task or a `SnapshotFile` calls *name*."""
        if not NAME.fullmatch(name):
            raise ValueError(f"{name!r} is not the name of a snapshot file")
        return self._directory / (self._journal.name + _INFIX + name)

    def perform(self, task: SnapshotTask) -> bytes:
        """Perform *task*, and return the data for `Replica.task_done`.

        Raises OSError, or whatever the iterable that was given to `take_snapshot` raises. Pass the
        exception to `Replica.task_failed`.
        """
        match task:
            case WriteSnapshot():
                self._write(task)
            case ReadSnapshot():
                with self.path(task.name).open("rb") as file:
                    file.seek(task.offset)
                    return file.read(task.size)
            case DeleteSnapshot():
                self.path(task.name).unlink(missing_ok=True)
            case SweepSnapshots():
                return self._sweep(task)
            case _:
                assert_never(task)
        return b""

    def add(self, data: bytes | Iterable[bytes]) -> SnapshotFile:
        """Write *data*, which may be a binary file, to a new file for `journal_from_state`."""
        check_source(data)
        source = (data,) if isinstance(data, bytes) else data
        # No replica has the boot number 0.
        names = (generate_name(0, 0, number) for number in itertools.count(1))
        draft = Draft(next(name for name in names if not exists(self.path(name))))
        self._write(WriteSnapshot(draft.name, 0, Chunks(draft, source)))
        return draft.finished()

    def read(self, file: SnapshotFile) -> Generator[bytes, None, None]:
        """Yield the contents of *file* in blocks of up to 1 MiB.

        Raises DecodeError instead of yielding a damaged block, and OSError if the file is missing.
        The hash of the whole file is checked before the last block is yielded.
        """
        verifier = Verifier(file)
        with self.path(file.name).open("rb") as stream:
            for number in range(len(file.checksums)):
                block = stream.read(min(file.block_size, file.size - number * file.block_size))
                verifier.check(block)
                yield block

    def open(self, file: SnapshotFile) -> BinaryIO:
        """Return the blocks of `read` as a binary file, which cannot seek."""
        return io.BufferedReader(_Stream(self.read(file)))

    def _write(self, task: WriteSnapshot) -> None:
        path, chunks = self.path(task.name), iter(task.chunks)
        try:
            _append(path, task.offset, chunks)
            if task.offset == 0:
                sync(self._directory)
        except BaseException:
            with suppress(OSError):  # otherwise the next start deletes it
                path.unlink()
            raise
        finally:
            if isinstance(chunks, Generator):
                chunks.close()

    def _sweep(self, task: SweepSnapshots) -> bytes:
        # A power loss must not bring back an earlier journal, which names another file.
        sync(self._directory)
        sizes = list_snapshots(self._journal)
        if task.may_list:
            return "\n".join(f"{name} {size}" for name, size in sizes.items()).encode() + b"\n"
        if task.keep is not None:
            self.path(task.keep).stat()  # if it is missing, another file may be the last copy
        for name in sizes:
            if name != task.keep and parse_name(name):
                self.path(name).unlink(missing_ok=True)
        return b""


def list_snapshots(journal: Path) -> dict[str, int]:
    """Return the name and the size of each snapshot file beside *journal*."""
    sizes = {}
    for path in journal.parent.iterdir():
        name = path.name.removeprefix(journal.name + _INFIX)
        if name != path.name and NAME.fullmatch(name) and path.is_file():
            sizes[name] = path.stat().st_size
    return sizes


def _append(path: Path, offset: int, chunks: Iterator[bytes]) -> None:
    with open(path, "r+b" if offset else "wb", opener=open_private) as file:
        if file.seek(0, os.SEEK_END) != offset:
            raise OSError(f"{path} was changed by another program")
        unsynced = 0
        for chunk in chunks:
            unsynced += file.write(chunk)
            if unsynced >= _UNSYNCED_BYTES_MAX:
                file.flush()
                sync_file(file.fileno())
                unsynced = 0
        file.flush()
        sync_file(file.fileno())
        if not os.path.samestat(os.fstat(file.fileno()), path.stat()):
            raise OSError(f"{path} was replaced by another program")


class _Stream(io.RawIOBase):
    """A readable file whose contents are *blocks*."""

    def __init__(self, blocks: Generator[bytes, None, None]) -> None:
        self._blocks, self._rest = blocks, memoryview(b"")
        self._error: Exception | None = None

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer) -> int:
        if self._error is not None:  # a generator that has raised would look like the file's end
            raise self._error
        try:
            self._rest = self._rest or memoryview(next(self._blocks, b""))
        except Exception as error:
            self._error = error
            raise
        target = memoryview(buffer).cast("B")
        size = min(len(target), len(self._rest))
        target[:size], self._rest = self._rest[:size], self._rest[size:]
        return size

    def close(self) -> None:
        self._blocks.close()
        super().close()
