"""How the user of a tracer makes calls fail before they reach the real files."""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol

from jepsen_lite.machine.tracing.call import Call


class Gate(Protocol):
    """Is asked before each call that may need space, and raises OSError to refuse it."""

    def admit_write(self, inode: int, offset: int, size: int) -> int:
        """Return how many bytes to write."""

    def admit_fallocate(self, inode: int, mode: int, offset: int, length: int) -> int:
        """Return how many bytes to allocate. If those are not all, the disk's call then fails."""

    def admit_name(self, kind: str, parent: int, name: bytes, target: bytes = b"") -> None:
        """Allow a new name. *kind* is the method of the disk, and *target* that of a symlink."""

    def free_pages(self) -> int | None:
        """Return the free space to report, or None for that of the real file system."""


@contextmanager
def passing_errors_to(call: Call) -> Iterator[None]:
    """Make *call* fail with the error that the block raises, if there is one."""
    try:
        yield
    except OSError as error:
        call.set_result(-(error.errno or errno.EIO))
