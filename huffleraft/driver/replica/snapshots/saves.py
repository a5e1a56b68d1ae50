"""Writes the host's snapshots to files, one at a time.

A save is never interrupted for a newer one, or frequent snapshots would never finish. A snapshot at
the index of the current one is saved only if the current file turns out to be lost or damaged. Its
bytes may differ, so replacing an intact file would make interrupted transfers start over.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from huffleraft.core import LogIndex
from huffleraft.driver.disk import SnapshotFile
from huffleraft.driver.replica.snapshots.drafts import Draft, close
from huffleraft.driver.replica.snapshots.file_store import FileStore
from huffleraft.driver.replica.snapshots.readers import FileCheck
from huffleraft.driver.replica.snapshots.snapshot_tasks import SnapshotFailed


class Saves:
    """Calls ``saved(index, file, now)`` for each snapshot that has become durable in *store*.

    Calls ``intact(now)`` if the current file turns out to need no repair.
    """

    def __init__(
        self,
        store: FileStore,
        saved: Callable[[LogIndex, SnapshotFile, float], None],
        intact: Callable[[float], None],
    ) -> None:
        self._store, self._saved, self._intact = store, saved, intact
        self.current: tuple[LogIndex, Draft | FileCheck] | None = None
        """The snapshot that is being written, or whose existing file is being checked."""
        self._waiting: tuple[LogIndex, Iterable[bytes]] | None = None

    def add(self, index: LogIndex, source: Iterable[bytes]) -> None:
        """Save *source* as the snapshot at *index*, unless one that is as new is being saved."""
        newest = self._waiting or self.current
        if newest and index <= newest[0]:
            close(source)
        elif self.current:
            self._drop_waiting()
            self._waiting = index, source
            if isinstance(self.current[1], FileCheck):
                self.current[1].is_abandoned = True
        else:
            draft = self._store.create(index)
            self.current = index, draft
            self._store.write(draft, source, partial(self._written, index, draft))

    def repair(self, index: LogIndex, source: Iterable[bytes], file: SnapshotFile) -> None:
        """Save *source* if *file*, which holds the snapshot at *index*, is lost or damaged."""
        if self.current:
            close(source)
        else:
            self._waiting = index, source
            self.current = index, FileCheck(file, self._store, partial(self._checked, index))

    def abandon(self) -> None:
        """Drop the snapshot that waits, and make the current one fail at its next block."""
        if self.current:
            self.current[1].is_abandoned = True
        self._drop_waiting()

    def _drop_waiting(self) -> None:
        close(self._waiting and self._waiting[1])
        self._waiting = None

    def _checked(self, index: LogIndex, _data: bytes, error: str | None, now: float) -> None:
        if error is None and self._waiting and self._waiting[0] == index:
            self._drop_waiting()
            self._intact(now)
        self._start_next()

    def _written(
        self, index: LogIndex, draft: Draft, _data: bytes, error: str | None, now: float
    ) -> None:
        if error is None:
            self._saved(index, draft.finished(), now)
        elif not draft.is_abandoned:
            self._store.report(SnapshotFailed(index, f"the snapshot could not be saved: {error}"))
        self._start_next()

    def _start_next(self) -> None:
        waiting, self.current, self._waiting = self._waiting, None, None
        if waiting:
            self.add(*waiting)
