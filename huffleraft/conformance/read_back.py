"""Works out which kinds of write a restart has read back from the host's storage.

Only a restart shows what a storage has kept, and it shows a write only if the disk would look
different without it. A later write can hide an earlier one: a new term clears the vote, and new
entries can overwrite all those that a truncation should have removed. So a kind of write counts
only if its effect is visible on the disk from which the node restarted.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from huffleraft.conformance.report import WriteKind
from huffleraft.core import Configuration, LogIndex, Server, Snapshot
from huffleraft.core.invariants import Image
from huffleraft.driver import DiskImage


class Written(NamedTuple):
    """The disk after a write, with the facts about this run that the disk does not show."""

    image: Image
    highest_index: LogIndex
    """The highest index that the log has reached."""
    installed: Snapshot | None
    """The latest snapshot that came from a leader."""

    @classmethod
    def at_start(cls, server: Server) -> Written:
        """Return the disk from which *server* has just recovered."""
        return cls(_image(server), server.log.last_index, None)

    def after(self, server: Server) -> Written:
        """Return the disk after the write of the step that produced *server*."""
        snapshot = server.snapshot
        is_installed = snapshot is not None and snapshot.id.index > server.last_applied
        return Written(
            _image(server),
            max(self.highest_index, server.log.last_index),
            snapshot if is_installed else self.installed,
        )


def kinds_read_back(start: Image, written: Written, disk: DiskImage) -> Iterator[WriteKind]:
    """Yield the kinds of write that are visible on *disk*.

    The run began with *start*. The next run began with *disk*, which must match *written*.
    """
    if disk.vote.current_term != start.vote.current_term:
        yield WriteKind.TERM
    if disk.vote.voted_for not in (None, start.vote.voted_for):
        yield WriteKind.VOTE
    for entry in disk.log.between(written.image.log.first_index, disk.log.last_index):
        if start.log.term_at(entry.index) != entry.term:
            if isinstance(entry.payload, bytes):
                yield WriteKind.COMMAND
            elif isinstance(entry.payload, Configuration):
                yield WriteKind.CONFIGURATION
    if disk.log.last_index < written.highest_index:
        yield WriteKind.TRUNCATION
    if disk.snapshot != start.snapshot:
        is_installed = disk.snapshot == written.installed
        yield WriteKind.SNAPSHOT_INSTALL if is_installed else WriteKind.SNAPSHOT
    if disk.log.base.index > start.log.base.index:
        yield WriteKind.COMPACTION


def _image(server: Server) -> Image:
    return Image(server.vote, server.snapshot, server.log)
