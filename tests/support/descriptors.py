"""Identify the file behind a descriptor without /proc, which only Linux has."""

import os
from pathlib import Path


def refers_to(descriptor: int, path: Path) -> bool:
    try:
        return os.path.samestat(os.fstat(descriptor), path.stat())
    except FileNotFoundError:
        return False


def path_of(descriptor: int, folder: Path) -> Path | None:
    """Return the path of *descriptor*, if that is *folder* or anything below it."""
    return next((one for one in (folder, *folder.rglob("*")) if refers_to(descriptor, one)), None)
