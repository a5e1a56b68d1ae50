"""Pass the untouched files to the sandboxes, without making those processes larger.

A sandbox forks for each check, and a fork takes time in proportion to the memory of the process.
"""

from __future__ import annotations

import os
import pickle
from typing import NamedTuple, cast

from jepsen_lite.crashes.untouched import NOTHING, Untouched
from jepsen_lite.machine.disks.model import SnapshotEntry
from jepsen_lite.machine.namespaces.privileges import call_libc


class Span(NamedTuple):
    """A part of the archive."""

    size: int
    offset: int


class Edition(NamedTuple):
    """One content of the archive, with the place of its list of files."""

    number: int
    listing: Span


class Archive:
    """A file in memory that holds one `Untouched` at a time. Forked processes can read it."""

    def __init__(self) -> None:
        self.untouched = NOTHING
        self.edition: Edition | None = None
        self._editions = 0
        self._descriptor = call_libc("memfd_create", b"untouched", 1)  # MFD_CLOEXEC

    def store(self, untouched: Untouched) -> None:
        """Replace the content. No sandbox may be reading it."""
        os.ftruncate(self._descriptor, 0)
        self._editions += 1
        self.untouched, self.edition = untouched, None
        if not untouched.entries:
            return
        with os.fdopen(self._descriptor, "ab", closefd=False) as file:

            def add(value: object) -> Span:
                offset = file.tell()
                pickle.dump(value, file)
                return Span(file.tell() - offset, offset)

            listing = {entry.path: add(entry) for entry in untouched.entries}
            self.edition = Edition(self._editions, add(listing))

    def listing(self, edition: Edition) -> dict[bytes, Span]:
        """Return the place of the entry for each path."""
        return cast("dict[bytes, Span]", self._load(edition.listing))

    def entry(self, span: Span) -> SnapshotEntry:
        """Return the entry at *span*."""
        return cast("SnapshotEntry", self._load(span))

    def close(self) -> None:
        """Free the memory."""
        os.close(self._descriptor)

    def _load(self, span: Span) -> object:
        return pickle.loads(os.pread(self._descriptor, *span))  # noqa: S301  # we wrote it
