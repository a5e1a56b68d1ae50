"""The system calls that store a journal, for readers who want to write their own storage.

In production, use `huffleraft.journal_file.JournalFile`, as run.py does. It has the same methods,
and it also takes a lock, syncs the folders above the file, and detects more damage.
"""

import os
from pathlib import Path


class Journal:
    """A file that can be appended to or replaced. Only one process may use it at a time."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self) -> bytes:
        """Return the file's contents, which are empty before the member's first start."""
        try:
            return self.path.read_bytes()
        except FileNotFoundError:
            parts = (self.path, *self.path.parents)
            if any(part.is_symlink() and not part.exists() for part in parts):
                raise  # the journal may be on a disk that is not mounted
            return b""

    def write(self, data: bytes, replaces: bool) -> None:
        """Append *data*, or atomically replace the file with it. Block until it is durable."""
        if not replaces:
            _write_and_sync(self.path, data, os.O_APPEND)
            return
        temporary = self.path.with_name(f"{self.path.name}.new")
        _write_and_sync(temporary, data, os.O_CREAT | os.O_TRUNC)
        temporary.replace(self.path)
        directory = os.open(self.path.parent, os.O_RDONLY)
        try:
            os.fsync(directory)  # a rename is durable only once the directory is synced
        finally:
            os.close(directory)


def _write_and_sync(path: Path, data: bytes, flags: int) -> None:
    with os.fdopen(os.open(path, os.O_WRONLY | flags, 0o600), "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
