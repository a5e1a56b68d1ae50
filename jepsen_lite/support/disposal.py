"""Decide which run folders may be deleted.

A run that passes gets a list of its files, with their checksums. It may be deleted for as long as
it holds nothing else. Any other run stays, including one of a release that wrote no such list.
"""

from __future__ import annotations

import json
import os
import re
import stat
import zlib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

FILE: Final = "disposable.json"

_OWN_NAME: Final = re.compile(
    r"(calls|faults|harness|history|leaders|messages|processes|shared|statuses|traffic)\.jsonl"
    r"|(disposable|ending|invariants|messages|proxy|results|simulation|steps)\.json"
    r"|(disks|proxy)\.log|report\.html|run\.toml|schedule\.txt|recording|failure-\d+"
    r"|act|clock-trial|confirmation|control|data|discarded|nodes|probe|tag|tls"
)
"""Matches what the suite puts directly into a run folder."""

_CHUNK_BYTES: Final = 1 << 20


def allow_deletion(folder: Path) -> None:
    """Let later runs delete the run in *folder*, unless the user has added a file meanwhile."""
    with suppress(OSError):  # The run then stays.
        if has_only_own_names(folder):
            files = {name: _fingerprint(folder / name) for name in _names(folder)}
            (folder / FILE).write_text(json.dumps(files) + "\n", encoding="ascii")


def keep_source(replayed: Path) -> None:
    """Keep the run that a replay reads. *replayed* is its folder, or a file in it."""
    with suppress(OSError):
        path = replayed.resolve()
        folder = path if path.is_dir() else path.parent
        if may_delete(folder):
            (folder / FILE).unlink()


def may_delete(folder: Path) -> bool:
    """Return whether `allow_deletion` was called, and no file was added or changed since."""
    try:
        files, names = json.loads((folder / FILE).read_bytes()), set(_names(folder))
        return names <= set(files) and all(_fingerprint(folder / x) == files[x] for x in names)
    except (OSError, ValueError, TypeError):
        return False


def has_only_own_names(folder: Path) -> bool:
    """Return whether everything directly in *folder* has a name that the suite uses."""
    return all(_OWN_NAME.fullmatch(path.name) for path in folder.iterdir())


def _names(folder: Path, prefix: str = "") -> Iterator[str]:
    """Yield the relative paths below *folder*, except `FILE`. No symlink is followed."""
    with os.scandir(folder) as scan:
        entries = [entry for entry in scan if prefix + entry.name != FILE]
    for entry in entries:
        yield prefix + entry.name
        if entry.is_dir(follow_symlinks=False):
            yield from _names(folder / entry.name, f"{prefix}{entry.name}/")


def _fingerprint(path: Path) -> str:
    status, checksum = path.lstat(), 0
    if not stat.S_ISREG(status.st_mode):
        return stat.filemode(status.st_mode)[0]
    with path.open("rb") as file:
        while chunk := file.read(_CHUNK_BYTES):
            checksum = zlib.crc32(chunk, checksum)
    return f"{status.st_size} {checksum:08x}"
