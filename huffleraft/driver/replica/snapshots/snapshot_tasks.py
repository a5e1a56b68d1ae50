"""What a `Replica` asks of its host when it keeps its snapshots in files.

`huffleraft.snapshot_files.SnapshotFiles` performs the tasks on real files. The tasks that are in
flight never conflict, so the host may perform them in any order, or all at once.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TypeAlias

from huffleraft.core import LogIndex
from huffleraft.driver.disk import SnapshotFile


@dataclass(frozen=True, slots=True, eq=False)
class WriteSnapshot:
    """Write all of *chunks* to the file *name*, from *offset* on, and make the file durable.

    Offset 0 creates the file, so its directory must be synced too. If anything fails, including the
    iteration of *chunks*, delete the file.
    """

    name: str
    offset: int
    chunks: Iterable[bytes] = field(repr=False)


@dataclass(frozen=True, slots=True, eq=False)
class ReadSnapshot:
    """Return *size* bytes of the file *name*, from *offset* on. The replica checks them."""

    name: str
    offset: int
    size: int


@dataclass(frozen=True, slots=True, eq=False)
class DeleteSnapshot:
    """Delete the file *name*, if it exists."""

    name: str


@dataclass(frozen=True, slots=True, eq=False)
class SweepSnapshots:
    """Delete every file that a `WriteSnapshot` created, except *keep*, which the journal names."""

    keep: str | None
    may_list: bool = False
    """Whether the host may instead return a line ``NAME SIZE`` for each file, including *keep*.

    The replica then halts if a file is newer than the journal, and otherwise has the leftovers
    deleted. A list without files is one empty line.
    """


SnapshotTask: TypeAlias = WriteSnapshot | ReadSnapshot | DeleteSnapshot | SweepSnapshots


@dataclass(frozen=True, slots=True)
class RestoreSnapshot:
    """Replace the state machine's state with the snapshot in *file*, which was taken at *index*.

    Then call `Replica.restored` or `Replica.restore_failed`. Later results wait for that call.
    """

    file: SnapshotFile
    index: LogIndex


@dataclass(frozen=True, slots=True)
class SnapshotFailed:
    """The snapshot at *index* could not be saved, read, received or deleted. The server runs on."""

    index: LogIndex
    reason: str
