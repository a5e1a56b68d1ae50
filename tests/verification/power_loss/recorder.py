"""Records the file operations in a directory.

At each system call, the recorder reads the files and notes what has changed since the previous
call. So it sees every write, whether SQLite or Python made it.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Generic, TypeVar

from tests.verification.power_loss.disk import ROOT, SECTOR_BYTES, Call, Named, Synced, Written

P = TypeVar("P")


class Recorder(Generic[P]):
    """A hook for `system_calls.hooked`, which records what happens in a directory."""

    def __init__(self, root: Path) -> None:
        """Start recording. The current contents of *root* count as durable."""
        self.calls: list[Call | P] = []
        """The file operations, with each promise at the point where it was made."""
        self._root = root
        self._promised: list[P] = []
        self._numbers = {root.stat().st_ino: ROOT}
        self._last_number = ROOT
        self._names: dict[int, dict[str, int]] = {}
        self._contents: dict[int, bytes] = {}
        self.look()
        self.calls += [Synced(number) for number in self._numbers.values()]

    def __call__(self, name: str, descriptor: int) -> None:
        """Record any changes since the previous system call, and this call if it is an fsync."""
        self.look()
        if name == "fsync":
            number = self._numbers.get(os.fstat(descriptor).st_ino)
            if number is not None:
                self.calls.append(Synced(number))

    def promise(self, promised: P) -> None:
        """Record that the store has now acknowledged the data in *promised*."""
        self._promised.append(promised)

    def look(self) -> None:
        """Record the changes to the files since they were last compared."""
        numbers = {self._root.stat().st_ino: ROOT}
        directories = [(self._root, ROOT)]
        named = []
        for path, directory in directories:
            names = {}
            for entry in sorted(os.scandir(path), key=lambda entry: entry.name):
                inode = entry.inode()
                number = numbers.get(inode) or self._numbers.get(inode) or self._new_number()
                names[entry.name] = number
                if entry.is_dir():
                    directories.append((path / entry.name, number))
                elif inode not in numbers:
                    self._compare(number, (path / entry.name).read_bytes())
                numbers[inode] = number
            named.append((directory, names))
        for directory, names in reversed(named):  # record a new directory before its name
            self._compare_names(directory, names)
        self._numbers = numbers  # an inode that has no name may be given to another file
        self.calls += self._promised
        self._promised = []

    def _new_number(self) -> int:
        self._last_number += 1
        return self._last_number

    def _compare(self, file: int, content: bytes) -> None:
        before = self._contents.get(file, b"")
        if content != before:
            self._contents[file] = content
            cut = len(content) if len(content) < len(before) else None
            sectors = {
                at: content[at : at + SECTOR_BYTES]
                for at in range(0, len(content), SECTOR_BYTES)
                if content[at : at + SECTOR_BYTES] != before[at : at + SECTOR_BYTES]
            }
            self.calls.append(Written(file, cut, sectors))

    def _compare_names(self, directory: int, names: dict[str, int]) -> None:
        if names != self._names.get(directory):
            before = self._names.get(directory, {})
            self._names[directory] = names
            changed = {
                name: names.get(name)
                for name in sorted(names.keys() | before.keys())
                if names.get(name) != before.get(name)
            }
            self.calls.append(Named(directory, changed))
