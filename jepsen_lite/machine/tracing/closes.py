"""Notice when a file that was truncated to nothing is closed, because ext4 then writes it back.

What counts is the last reference to an open file, which `close`, `dup2`, `munmap`, an exec or an
exit can drop. inotify(7) reports exactly that.
"""

from __future__ import annotations

import os
from contextlib import suppress
from struct import Struct
from typing import Final

from jepsen_lite.machine.namespaces.privileges import call_libc
from jepsen_lite.machine.tracing.call import own_path
from jepsen_lite.machine.tracing.files import Files

_IN_CLOSE, _IN_Q_OVERFLOW, _IN_ONESHOT = 0x18, 0x4000, 0x8000_0000
_EVENT: Final = Struct("iI8x")  # watch, mask


class Closes:
    """Passes the next close of some files on to the model."""

    def __init__(self, files: Files) -> None:
        self.watched: dict[int, int] = {}
        """The inode of each watch."""
        self._files = files
        self._inotify: int | None = None

    def watch(self, inode: int) -> None:
        """Wait for the next close of a file that is in use."""
        path = own_path(self._files.descriptors[inode])
        try:
            if self._inotify is None:
                self._inotify = call_libc("inotify_init1", os.O_NONBLOCK | os.O_CLOEXEC)
            watch = call_libc("inotify_add_watch", self._inotify, path, _IN_CLOSE | _IN_ONESHOT)
        except OSError as error:
            self._files.disk.note_unmodelled(
                f"emptied a file that the tracer could not watch with inotify ({error.strerror})"
            )
        else:
            self.watched[watch] = inode

    def collect(self) -> None:
        """Pass on the closes that have happened."""
        with suppress(BlockingIOError):
            while self._inotify is not None and self.watched:
                for watch, mask in _EVENT.iter_unpack(os.read(self._inotify, 4096)):
                    if mask & _IN_Q_OVERFLOW:
                        self._files.disk.note_unmodelled(
                            "closed more files than inotify can report"
                        )
                    elif inode := self.watched.pop(watch, None):
                        self._files.disk.close(inode)

    def close(self) -> None:
        """Stop watching."""
        if self._inotify is not None:
            os.close(self._inotify)
            self._inotify = None
