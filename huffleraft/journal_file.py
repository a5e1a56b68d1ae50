"""`JournalFile` keeps a `Replica`'s journal on a POSIX file system, with only the standard library.

The journal holds exactly the bytes that were written. Beside it is ``NAME.lock``, which carries the
lock and a *mark*: the length and checksum of a prefix of the journal that is known to be durable.
The mark is what tells a damaged, shortened or deleted journal from one whose last write was torn.

The mark advances only after the journal is synced, so it needs no sync of its own. A power loss may
leave an older mark, which is still true. Only replacing the journal would make it false, so the
mark is first reset to the empty prefix, durably. An older mark misses the writes of the last
seconds (about 30 on Linux), so damage to those may be taken for a torn write.

Without a mark, only the checksums of the records remain. They do not reveal a change to the last
record, an end that was cut off or overwritten, or an older copy. A torn write is mistaken for
damage in one case: its header was lost, and a command in it contains a journal record.

A replacement is written to ``NAME.new`` first. If a start finds a whole one there that supersedes
the journal, it finishes the replacement. After a crash, either file would be safe to use. But in a
folder that mixes several moments, the replacement may be the only one with acknowledged writes.
"""

from __future__ import annotations

import errno
import os
import stat
import struct
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from io import FileIO
from pathlib import Path
from threading import Lock
from typing import Final, NamedTuple, Self
from zlib import crc32

from huffleraft.driver.disk import DiskImage
from huffleraft.driver.errors import DecodeError, NewerFormatError, ObligationError
from huffleraft.driver.replica.frames import HEADER_SIZE, frame, unframe
from huffleraft.driver.replica.journal import decode_journal
from huffleraft.driver.replica.snapshots import leftovers
from huffleraft.driver.replica.snapshots.file_names import parse_name
from huffleraft.shipped import page_path
from huffleraft.snapshot_files import SnapshotFiles, list_snapshots
from huffleraft.system.file_sync import sync, sync_file
from huffleraft.system.fork_safety import protect_from_forks
from huffleraft.system.paths import exists
from huffleraft.system.platforms import refuse_on_windows

if sys.platform != "win32":
    import fcntl

_ADVICE: Final = f"{leftovers.ADVICE} (see {page_path('embed/journal.md')})"

__all__ = ["JournalFile"]

_MARK: Final = struct.Struct(">QI")


class _Mark(NamedTuple):
    """The length and the CRC-32 of a prefix of the journal."""

    size: int = 0
    checksum: int = 0

    def after(self, data: bytes | memoryview) -> _Mark:
        return _Mark(self.size + len(data), crc32(data, self.checksum))


class JournalFile:
    """The journal at *path*, which this object locks until `close`. Any thread may use it.

    Missing folders are created. Pass ``create=False`` unless this is the member's first start, so
    that a lost folder or an unmounted disk is not mistaken for a first start.

    Raises BlockingIOError if the journal is in use, FileNotFoundError if it was lost or the path
    has a dangling symbolic link, and DecodeError if bytes that were synced have changed or a
    snapshot file is newer than the journal. No file is changed in these cases.
    """

    def __init__(self, path: str | os.PathLike[str], *, create: bool = True) -> None:
        refuse_on_windows("JournalFile")
        self.path = Path(path).absolute()
        """The journal's absolute path."""
        self._target = target = _resolve(self.path)
        if not create and not exists(target):
            raise _missing(self.path, "is missing, and this is not a first start")
        if exists(target) and not target.is_file():
            raise OSError(errno.EINVAL, f"the journal {self.path} must be a regular file")
        self.snapshots = SnapshotFiles(target)
        """The snapshot files beside the journal, for a `Replica` with ``snapshot_files=True``."""
        self._mutex = Lock()
        self._refusal: str | None = None
        self._may_append = False
        self._files = _LockedFiles(self.path)
        try:
            target.parent.mkdir(parents=True, exist_ok=True)
            self._lock_path = target.with_name(f"{target.name}.lock")
            self._temporary = target.with_name(f"{target.name}.new")
            # The journal is locked too, so a missing lock file is not needed until the first write.
            has_lock = os.path.lexists(self._lock_path)
            self._lock = self._files.open(self._lock_path) if has_lock else None
            self._file = self._files.open(target) if exists(target) else None
            self._size = 0 if self._file is None else os.fstat(self._file.fileno()).st_size
            self._mark = _read_mark(self._lock) if self._lock else None
            self._recover(self.read())
            _sync_folders(target)
        except BaseException:
            self._files.close()
            raise

    def read(self) -> bytes:
        """Return the journal's contents, which are empty only before the member's first write."""
        with self._in_use():
            if self._file is None:
                if self._mark is not None:
                    raise _missing(self.path, f"was lost, since {self._lock_path.name} has used it")
                return b""
            self._file.seek(0)
            data, mark = self._file.readall(), self._mark or _Mark()
            if not data or _Mark().after(memoryview(data)[: mark.size]) != mark:
                problem = (
                    f"its first {mark.size} bytes are not those that were synced according to "
                    f"{self._lock_path.name} (unless that file is the outdated one)"
                )
                raise DecodeError(
                    f"the journal {self.path} is damaged or was replaced, because "
                    f"{problem if data else 'it is empty'}; {_ADVICE}"
                )
            return data

    def write(self, data: bytes, replaces: bool) -> None:
        """Append *data*, or atomically replace the journal with it. Block until it is durable.

        The first write must replace the journal, as a `Replica`'s does, because the old one may end
        with a torn record. Raises OSError if the write fails, or if the journal has been deleted,
        moved or replaced. After that, every call raises OSError until you open the journal again.
        """
        if not isinstance(data, bytes):
            raise TypeError(f"a journal stores bytes, not {type(data).__name__}")
        if replaces and not data:
            raise ValueError("a journal must not be replaced by an empty one")
        if not replaces and not self._may_append:
            raise ObligationError("O2", "the first write after a start must replace the journal")
        with self._in_use():
            if replaces:
                self._replace(data)
            else:
                self._append(data)
            self._check_files()

    def close(self) -> None:
        """Wait for the write in flight, and release the lock. It is harmless to call this twice."""
        if not self._files.is_inherited:
            with self._mutex:
                self._refusal = "it is closed"
                self._files.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @contextmanager
    def _in_use(self) -> Iterator[None]:
        """Run one operation at a time, and none after one has failed."""
        if self._files.is_inherited:  # the mutex may have been copied while it was held
            raise OSError(errno.EBADF, f"the journal {self.path} belongs to the parent process")
        with self._mutex:
            if self._refusal is not None:
                raise OSError(errno.EBADF, f"cannot use the journal {self.path}: {self._refusal}")
            try:
                self._check_files()
                yield
            except BaseException as error:
                self._refusal = f"it failed earlier ({error!r}); close it and open it again"
                if isinstance(error, OSError) and error.errno and str(self.path) not in str(error):
                    error.filename = error.filename or str(self.path)
                raise

    def _recover(self, data: bytes) -> None:
        """Check the files beside the journal, which holds *data*, and finish a replacement."""
        sizes = list_snapshots(self._target)
        replacement = self._temporary.read_bytes() if self._temporary.is_file() else b""
        if (new := _decode(replacement)) and _is_ahead(new, data):
            self._refuse_if(leftovers.explain_newer_file(new, sizes))
            if missing := leftovers.explain_missing_file(new, sizes):
                self._refuse_if(f"{self._temporary.name} is newer, but {missing}")
            self._move_into_place(self._files.open(self._temporary), replacement)
        elif not data:
            for name in sizes:
                if (file := parse_name(name)) and file.boot:  # an import precedes its journal
                    raise _missing(self.path, f"was lost, since it has the snapshot file {name}")
            self._lock_file()
        # A journal cannot contain the name of a later file, so it rarely has to be decoded here.
        elif any(name.encode() not in data for name in sizes) and (disk := _decode(data)):
            self._refuse_if(leftovers.explain_newer_file(disk, sizes))

    def _refuse_if(self, problem: str | None) -> None:
        if problem is not None:
            raise DecodeError(f"cannot use the journal {self.path}: {problem}; {_ADVICE}")

    def _lock_file(self) -> FileIO:
        """Return the lock file, which is created if it is missing."""
        if self._lock is None:
            self._lock = self._files.open(self._lock_path, os.O_CREAT)
        return self._lock

    def _append(self, data: bytes) -> None:
        assert self._file is not None
        assert self._mark is not None
        _write_at(self._file, self._size, data)
        sync_file(self._file.fileno())
        self._size += len(data)
        self._set_mark(self._mark.after(data))

    def _replace(self, data: bytes) -> None:
        self._temporary.unlink(missing_ok=True)
        new = self._files.open(self._temporary, os.O_CREAT | os.O_EXCL)
        try:
            _write_at(new, 0, data)
            self._move_into_place(new, data)
        except OSError:
            if new is not self._file:
                with suppress(OSError):  # give the space back, in case the disk is full
                    if _is_at(new, self._temporary):
                        self._temporary.unlink()
                self._files.release(new)
            raise
        self._may_append = True

    def _move_into_place(self, new: FileIO, data: bytes) -> None:
        """Make the temporary file *new*, which holds *data*, the journal."""
        lock = self._lock_file()
        sync_file(new.fileno())
        if self._file is not None:
            self._set_mark(_Mark())
            sync_file(lock.fileno())
        self._check_files()  # do not overwrite a file that has appeared in the meantime
        self._temporary.replace(self._target)
        old, self._file, self._size = self._file, new, len(data)
        sync(self._target.parent)
        self._set_mark(_Mark().after(data))
        if old is None:
            sync_file(lock.fileno())  # from now on, a missing journal is a lost one
        else:
            self._files.release(old)

    def _set_mark(self, mark: _Mark) -> None:
        _write_at(self._lock_file(), 0, frame(_MARK.pack(*mark)))
        self._mark = mark

    def _check_files(self) -> None:
        """Raise OSError unless a restart would find the files that this object has written."""
        if self._file is None:
            is_intact = not exists(self._target)
        else:
            found, own = self.path.stat(), os.fstat(self._file.fileno())
            is_intact = os.path.samestat(found, own) and own.st_size == self._size
        if not is_intact or (self._lock and not _is_at(self._lock, self._lock_path)):
            raise OSError(
                errno.ESTALE,
                f"another program replaced or changed the journal {self.path} or its lock file",
            )


class _LockedFiles:
    """Open files, each with a ``flock``.

    Unlike a lock from ``fcntl``, that one belongs to the open file and not to the process. So it
    also excludes a second object, and survives when the program opens and closes the same file.
    """

    def __init__(self, journal: Path) -> None:
        self._journal = journal
        self._open: set[FileIO] = set()
        self.is_inherited = False
        protect_from_forks(self)

    def open(self, path: Path, flags: int = 0) -> FileIO:
        file = FileIO(os.open(path, os.O_RDWR | os.O_NOFOLLOW | flags, 0o600), "r+")
        self._open.add(file)
        if not stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            raise OSError(errno.EINVAL, f"{path} must be a regular file")
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise BlockingIOError(
                error.errno,
                f"the journal {self._journal} is in use by another process or JournalFile; "
                "stop that one, or give each member its own path",
            ) from None
        return file

    def release(self, file: FileIO) -> None:
        with file, suppress(OSError):
            self._open.remove(file)
            fcntl.flock(file, fcntl.LOCK_UN)  # a child that is just starting may share the file

    def close(self) -> None:
        for file in list(self._open):
            self.release(file)

    def after_fork_in_child(self) -> None:
        """Close the child's copies without unlocking them, so that only the parent has the lock."""
        self.is_inherited = True
        while self._open:
            self._open.pop().close()


def _decode(data: bytes) -> DiskImage | None:
    try:
        return decode_journal(data)
    except DecodeError:
        return None


def _is_ahead(new: DiskImage, journal: bytes) -> bool:
    """Return whether the replacement *new* holds state that *journal* lacks."""
    if not journal:
        return new.boot > 0  # an unfinished import is simply run again
    old = _decode(journal)
    return old is not None and leftovers.supersedes(new, old)


def _resolve(path: Path) -> Path:
    """Follow the symbolic links in *path*, and refuse one that leads nowhere."""
    for part in (path, *path.parents):
        if part.is_symlink() and not exists(part):
            raise _missing(path, f"cannot be reached, because the link {part} leads nowhere")
    return path.resolve()


def _missing(path: Path, problem: str) -> FileNotFoundError:
    return FileNotFoundError(
        errno.ENOENT,
        f"the journal {path} {problem}; check the path and the mounts; {_ADVICE}",
    )


def _sync_folders(path: Path) -> None:
    """Make *path* and the folders above it durable, up to the root of their file system.

    That includes folders that existed, because whoever created them may not have synced them.
    """
    device = path.parent.stat().st_dev
    for folder in path.parents:
        if folder.stat().st_dev != device:
            return
        if folder == path.parent or os.access(folder, os.R_OK):  # a sync needs read access
            sync(folder)


def _read_mark(file: FileIO) -> _Mark | None:
    """Return the mark in *file*, or None if it has none, as before the journal's first write."""
    try:
        return _Mark(*_MARK.unpack(unframe(os.pread(file.fileno(), HEADER_SIZE + _MARK.size, 0))))
    except NewerFormatError as error:
        raise NewerFormatError(
            f"a newer release wrote this journal's lock file ({error}); upgrade huffleraft"
        ) from None
    except DecodeError:
        return None


def _is_at(file: FileIO, path: Path) -> bool:
    return os.path.samestat(path.stat(), os.fstat(file.fileno()))


def _write_at(file: FileIO, offset: int, data: bytes) -> None:
    rest = memoryview(data)
    while rest:
        count = os.pwrite(file.fileno(), rest, offset)
        rest, offset = rest[count:], offset + count
