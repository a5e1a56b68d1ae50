"""Rewrites a file in place, which keeps its owner, its ACL and any mount of it.

Unlike a rename, that is not atomic. So the file starts with `UNFINISHED` until all the rest is
durable, and meanwhile a draft beside it holds the new contents.
"""

from __future__ import annotations

from pathlib import Path
from typing import BinaryIO, Final

from huffleraft.system.file_sync import replacing, sync_file

UNFINISHED: Final = "!"
"""The mark of a file that is being rewritten. No finished file may start with it."""


def draft_of(path: Path) -> Path:
    """Return where the new contents of *path* are kept while it is rewritten."""
    target = path.resolve()
    return target.with_name(f"{target.name}.unfinished")


def rewrite(path: Path, file: BinaryIO, data: bytes) -> None:
    """Make *data* the contents of *file*, which is *path* opened without a buffer.

    After an error, such as a full disk, the old contents are put back if that is possible.
    """
    old, draft = file.read(), draft_of(path)
    with replacing(draft) as copy:
        copy.write(data)
    try:
        _overwrite(file, data)
    except BaseException:
        _overwrite(file, old)
        draft.unlink()
        raise
    draft.unlink()


def _overwrite(file: BinaryIO, data: bytes) -> None:
    _write_start(file, UNFINISHED.encode())
    _write_start(file, UNFINISHED.encode() + data[1:])
    file.truncate(len(data))
    sync_file(file.fileno())
    _write_start(file, data[:1])


def _write_start(file: BinaryIO, data: bytes) -> None:
    file.seek(0)
    while data:
        data = data[file.write(data) :]
    sync_file(file.fileno())
