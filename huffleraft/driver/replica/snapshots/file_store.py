"""Keeps track of a `Replica`'s snapshot files, and of the tasks that its host performs on them.

A crash at any moment leaves a journal whose snapshot file is whole, because of three rules:

- A file is written once, under a name that is never used again.
- The journal names a file only after the file is durable.
- A file is deleted only after a journal that does not name it is durable.

A crash can leave other files behind. The next start deletes them before it writes anything, unless
they may hold more than the journal does (see `leftovers`).
"""

from __future__ import annotations

import itertools
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import partial
from typing import TypeAlias

from huffleraft.core import LogIndex, StorageFailed
from huffleraft.driver.disk import DiskImage, SnapshotFile
from huffleraft.driver.driver import Driver
from huffleraft.driver.errors import ObligationError
from huffleraft.driver.replica.snapshots import leftovers
from huffleraft.driver.replica.snapshots.drafts import Chunks, Draft
from huffleraft.driver.replica.snapshots.file_names import (
    Stamp,
    abbreviate,
    generate_name,
    parse_name,
)
from huffleraft.driver.replica.snapshots.snapshot_tasks import (
    DeleteSnapshot,
    SnapshotFailed,
    SnapshotTask,
    SweepSnapshots,
    WriteSnapshot,
)

Then: TypeAlias = Callable[[bytes, str | None, float], None]
"""Takes the outcome of a task: the data that was read, the error or None, and the time."""


class FileStore:
    """The snapshot files of the server that starts as boot number *boot*."""

    def __init__(self, boot: int, report: Callable[[SnapshotFailed], None]) -> None:
        self.report = report
        self.files: dict[str, LogIndex] = {}
        """The files that may exist, and the index of the snapshot in each."""
        self.is_boot_durable = False
        """Whether the journal's first write of this start has finished."""
        self._stamp: Callable[[int], Stamp | None] = lambda _: None  # until `prepare`
        self._spared: dict[str, LogIndex] = {}  # leftovers that stay until a newer file is created
        self._boot, self._numbers = boot, itertools.count(1)
        self._preparations: deque[SnapshotTask] = deque()  # these run first, one at a time
        self._queued: deque[SnapshotTask] = deque()
        self._in_flight: set[SnapshotTask] = set()
        self._then: dict[SnapshotTask, Then] = {}
        self._is_closed = False

    @property
    def is_ready(self) -> bool:
        """Whether the leftovers of earlier runs are gone, and the first snapshot is in a file."""
        return not self._preparations

    def prepare(
        self,
        driver: Driver,
        disk: DiskImage,
        restoring: Collection[SnapshotFile],
        *,
        is_new: bool,
        migrated: Then,
    ) -> SnapshotFile | None:
        """Start with the files that *disk* needs, and return the file of its snapshot.

        A snapshot that is inside the journal moves to a file, and then *migrated* is called. If the
        files do not fit the journal, *driver* halts before anything is written or deleted.
        A missing file counts only if it is in *restoring* by then, because a durable state machine
        may not need it.
        """
        self._stamp = partial(self._stamp_now, driver, abbreviate(disk.storage))
        file, index = disk.snapshot_file, leftovers.snapshot_index(disk)

        def swept(listing: bytes, error: str | None, now: float) -> None:
            if error is not None:
                self._report_unswept(index, error)
            elif listing and (problem := self._sort_out(disk, listing, file in restoring)):
                driver.handle(StorageFailed(f"{problem}; {leftovers.ADVICE}"), now)
                self.close()

        # Files without a journal are not ours to delete. They may be all that is left of the data.
        if not is_new:
            self.start(SweepSnapshots(file.name if file else None, may_list=True), swept)
        if file is not None:
            self.files[file.name] = index
        elif disk.snapshot is not None:
            draft = self.create(index)
            self.write(draft, (disk.snapshot_data,), migrated)
            file = Draft.describing(draft.name, disk.snapshot_data)
        self._preparations, self._queued = self._queued, deque()
        return file

    def _sort_out(self, disk: DiskImage, listing: bytes, needs_file: bool) -> str | None:
        """Delete the leftovers in *listing*, or return why the server must not start."""
        rows = map(str.split, listing.decode().strip().splitlines())
        sizes = {name: int(size) for name, size in rows}
        if newer := leftovers.explain_newer_file(disk, sizes):
            return newer
        if (missing := leftovers.explain_missing_file(disk, sizes)) is None:
            self._delete_leftovers(disk, sizes)
        elif needs_file:
            return missing
        else:  # another file may be the last copy
            self._report_unswept(leftovers.snapshot_index(disk), missing)
        return None

    def _report_unswept(self, index: LogIndex, error: str) -> None:
        self.report(SnapshotFailed(index, f"old snapshot files could not be deleted: {error}"))

    def _delete_leftovers(self, disk: DiskImage, sizes: dict[str, int]) -> None:
        for name, size in sizes.items():
            if name in self.files or (file := parse_name(name)) is None:
                continue
            if leftovers.may_have_been_installed(disk, file, size):
                self._spared[name] = file.snapshot_index
            else:
                self._delete(name, file.snapshot_index)
                self._preparations.insert(1, self._queued.pop())  # right after the sweep

    def create(self, index: LogIndex, download_size: int = 0) -> Draft:
        """Choose a file for a new snapshot at *index*. Pass its size if the leader sends it."""
        for name in [name for name, spared in self._spared.items() if spared <= index]:
            self.files[name] = self._spared.pop(name)  # `keep_only` deletes it
        name = generate_name(index, self._boot, next(self._numbers), self._stamp(download_size))
        self.files[name] = index
        return Draft(name)

    def _stamp_now(self, driver: Driver, storage: int, download_size: int) -> Stamp:
        server = driver.server
        term = server.log.term_at(server.last_applied)  # None while a snapshot is being installed
        applied = (0, 0) if term is None else (term, server.last_applied)
        return Stamp(storage if self.is_boot_durable else 0, *applied, download_size)

    def write(self, draft: Draft, source: Iterable[bytes], then: Then) -> None:
        """Append *source* to *draft*, which must have no other write in flight."""
        self.start(WriteSnapshot(draft.name, draft.size, Chunks(draft, source)), then)

    def start(self, task: SnapshotTask, then: Then) -> None:
        """Queue *task* for the host."""
        self._queued.append(task)
        self._then[task] = then

    def keep_only(self, needed: Collection[str]) -> None:
        """Delete each file that is not *needed*, unless a task still uses it."""
        busy = {getattr(task, "name", None) for task in self._then}
        for name in [name for name in self.files if name not in needed and name not in busy]:
            self._delete(name, self.files.pop(name))

    def tasks(self) -> Iterator[SnapshotTask]:
        """Yield the tasks that the host may start now."""
        while self._queued if self.is_ready else not self._in_flight and self._then:
            task = self._queued.popleft() if self.is_ready else self._preparations[0]
            self._in_flight.add(task)
            yield task

    def check(self, task: SnapshotTask, *, is_done: bool) -> None:
        """Raise ObligationError unless the host may report *task* as done, or as failed."""
        if task not in self._in_flight:
            raise ObligationError("O2", "this task is not in flight; report each one exactly once")
        if is_done and (chunks := _chunks(task)) and not chunks.is_exhausted:
            raise ObligationError("O2", "a WriteSnapshot is done only after all of its chunks")

    def finish(self, task: SnapshotTask, data: bytes, error: str | None, now: float) -> None:
        """Act on the outcome of *task*."""
        self._in_flight.remove(task)
        if chunks := _chunks(task):
            chunks.close()
        if then := self._then.pop(task, None):
            then(data, error, now)
        # After a halt the store never becomes ready, because the snapshot may not be in its file.
        if self._preparations and not self._is_closed:
            self._preparations.popleft()

    def close(self) -> None:
        """Drop the tasks that have not started, and ignore the outcomes of the others."""
        for task in self._then.keys() - self._in_flight:
            if chunks := _chunks(task):
                chunks.close()
        self._is_closed = True
        self._queued.clear()
        self._then.clear()

    def _delete(self, name: str, index: LogIndex) -> None:
        def then(_data: bytes, error: str | None, _now: float) -> None:
            if error is not None:
                self.report(SnapshotFailed(index, f"an old snapshot could not be deleted: {error}"))

        self.start(DeleteSnapshot(name), then)


def _chunks(task: SnapshotTask) -> Chunks | None:
    chunks = getattr(task, "chunks", None)
    return chunks if isinstance(chunks, Chunks) else None
