"""What a data directory or its disk can meet."""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.errors.base import Fact


@dataclass(eq=False)
class DataDirLocked(Fact):
    """Another process runs on this data directory; *pid* names it where that is known."""

    code = "data-dir-locked"
    exit_code = 10
    path: str
    pid: int | None = None

    def __str__(self) -> str:
        who = f"process {self.pid}" if self.pid is not None else "another process"
        return (
            f"{self.path} is in use by {who}, and a data directory belongs to one process at a "
            "time; stop that one, or give this node a directory of its own"
        )


@dataclass(eq=False)
class DataDirUnwritable(Fact):
    """The data directory cannot be made, read or written."""

    code = "data-dir-unwritable"
    exit_code = 14
    path: str
    why: str

    def __str__(self) -> str:
        return (
            f"{self.path} cannot be used as a data directory: {self.why}; "
            "give a directory that this user may write"
        )


@dataclass(eq=False)
class IdentityMismatch(Fact):
    """The data directory belongs to somebody else; *what* says in which respect."""

    code = "identity-mismatch"
    exit_code = 13
    what: str
    found: str
    expected: str

    def __str__(self) -> str:
        return (
            f"the data directory has {self.what} {self.found!r} and {self.expected!r} was asked "
            "for; start it as what it is, or give the new node an empty directory"
        )


@dataclass(eq=False)
class MachineMismatch(Fact):
    """The cluster replicates another state machine than this node was started with."""

    code = "machine-mismatch"
    exit_code = 23
    found: str
    expected: str

    def __str__(self) -> str:
        found, expected = (name or "the key-value store" for name in (self.found, self.expected))
        return (
            f"the cluster replicates {found}, and this node was started with {expected}; start it "
            "with the same as the others (--machine names a class)"
        )


@dataclass(eq=False)
class SchemaNewer(Fact):
    """A newer huffleraft has written this directory."""

    code = "schema-newer"
    exit_code = 12
    found: int
    known: int

    def __str__(self) -> str:
        return (
            f"the data directory has schema version {self.found} and this huffleraft knows "
            f"versions up to {self.known}; run the newer huffleraft that wrote it"
        )


@dataclass(eq=False)
class StorageCorrupt(Fact):
    """What is on the disk is not what was written there.

    *file* is the file's name, *where* the place in it (an index, a key, a frame), *what* how
    it shows.
    """

    code = "storage-corrupt"
    exit_code = 11
    file: str
    where: str
    what: str

    def __str__(self) -> str:
        return (
            f"{self.file} is damaged at {self.where}: {self.what}; this node cannot keep its "
            "promises from it. Keep the directory as evidence, remove the node from the cluster, "
            "and let it join anew under another id"
        )


@dataclass(eq=False)
class StorageFull(Fact):
    """The disk takes no more for now.  Nothing was written: the same write may be made again (W13).

    *why* is what the system says, unless there is no space left.
    """

    code = "storage-full"
    exit_code = 18
    path: str
    why: str | None = None

    def __str__(self) -> str:
        if self.why is not None:
            return f"{self.path} takes no more for now: {self.why}; writes wait until it does"
        return f"there is no space left for {self.path}; writes wait until there is: free some"


@dataclass(eq=False)
class StateNotSaved(Fact):
    """The object of a replicated class cannot be saved; the log has all that made it what it is."""

    code = "state-not-saved"
    machine: str
    why: str

    def __str__(self) -> str:
        return (
            f"the state of {self.machine} cannot be saved: {self.why}; nodes go on, and their logs "
            "grow until it can"
        )


@dataclass(eq=False)
class StorageFailed(Fact):
    """A write failed, and whether it is durable is not known; the node must halt (W13)."""

    code = "storage-failed"
    definite = False
    exit_code = 20
    reason: str

    def __str__(self) -> str:
        return (
            f"the storage failed: {self.reason}; what was being written may or may not be "
            "durable. Look at the disk, then start the node again"
        )


@dataclass(eq=False)
class BackupUnusable(Fact):
    """A file is no backup, or not a whole one, or a newer huffleraft's."""

    code = "backup-unusable"
    file: str
    why: str

    def __str__(self) -> str:
        return f"{self.file} cannot be restored: {self.why}; nothing was written"


@dataclass(eq=False)
class SnapshotDamaged(Fact):
    """A copy of the state machine that was received is not the one that was sent."""

    code = "snapshot-damaged"
    what: str

    def __str__(self) -> str:
        return (
            f"a received copy of the state is not what was announced: {self.what}; it was thrown "
            "away and nothing of it installed: have it sent again"
        )
