"""Keeps files that hold values or secrets from other users, whatever the umask and the folder."""

from __future__ import annotations

import os
import stat
from pathlib import Path
from typing import Final

PRIVATE: Final = 0o600
"""The mode of a file that only its owner may read and write."""

_OTHERS: Final = stat.S_IRWXG | stat.S_IRWXO


def open_private(path: str | os.PathLike[str], flags: int) -> int:
    """Open *path*, and create it as a private file. This is an *opener* for `open`."""
    return os.open(path, flags, PRIVATE)


def make_private(file: Path | int) -> None:
    """Take all access to a regular *file* from everybody but its owner. Raises OSError."""
    mode = os.stat(file).st_mode  # noqa: PTH116  # it may be a descriptor
    if stat.S_ISREG(mode) and mode & _OTHERS:
        os.chmod(file, stat.S_IMODE(mode) & ~_OTHERS)  # noqa: PTH101
