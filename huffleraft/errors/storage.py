"""Errors from a data directory or the disk that it is on."""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft.errors.base import StructuredError
from huffleraft.errors.exits import Exit


@dataclass(eq=False)
class DataDirLocked(StructuredError):
    """Another process is using this data directory. *pid* is its process id, if known."""

    code = "data-dir-locked"
    exits_as = Exit.LOCKED
    path: str
    pid: int | None = None

    def __str__(self) -> str:
        who = f"process {self.pid}" if self.pid is not None else "another process"
        return (
            f"{self.path} is in use by {who}, and only one process can use a data directory at a "
            f"time; {self.exits_as.advice}"
        )


@dataclass(eq=False)
class DataDirUnwritable(StructuredError):
    """The data directory cannot be created, read or written."""

    code = "data-dir-unwritable"
    exits_as = Exit.UNWRITABLE
    path: str
    why: str
    template = "{path} cannot be used as a data directory: {why}; " + exits_as.advice


@dataclass(eq=False)
class IdentityMismatch(StructuredError):
    """The data directory belongs to another node or cluster. *what* says which id differs."""

    code = "identity-mismatch"
    exits_as = Exit.IDENTITY_MISMATCH
    what: str
    found: str
    expected: str
    template = (
        "the data directory has {what} {found!r}, but {expected!r} was given; " + exits_as.advice
    )


@dataclass(eq=False)
class MachineMismatch(StructuredError):
    """The node was started with a state machine that differs from the cluster's."""

    code = "machine-mismatch"
    exits_as = Exit.MACHINE_MISMATCH
    found: str
    expected: str

    def __str__(self) -> str:
        found, expected = (name or "the key-value store" for name in (self.found, self.expected))
        return (
            f"the cluster replicates {found}, and this node was started with {expected}; "
            f"{self.exits_as.advice}"
        )


@dataclass(eq=False)
class SchemaNewer(StructuredError):
    """The data directory was written by a newer release of huffleraft."""

    code = "schema-newer"
    exits_as = Exit.SCHEMA_NEWER
    found: int
    known: int
    template = (
        "the data directory has schema version {found} and this huffleraft knows versions up to "
        "{known}; " + exits_as.advice
    )


@dataclass(eq=False)
class StorageCorrupt(StructuredError):
    """The data on the disk differs from what was written.

    *file* is the file's name, *where* is the position in it (an index, a key or a frame), and
    *what* describes the damage.
    """

    code = "storage-corrupt"
    exits_as = Exit.CORRUPT
    file: str
    where: str
    what: str
    template = (
        "{file} is damaged at {where}: {what}; the node cannot run safely from it. "
        + exits_as.sentence
    )


@dataclass(eq=False)
class FilesMixed(StorageCorrupt):
    """The files of a data directory do not belong together, although each may be intact."""

    exits_as = Exit.FILES_MIXED
    template = "{file} cannot be used: {what}. " + exits_as.sentence


@dataclass(eq=False)
class StorageFull(StructuredError):
    """The disk is full. Nothing was written, so the write can be retried.

    *why* is None if the disk has no space left. If there is another cause, such as an exceeded
    quota, *why* is the operating system's message. See rule W13 in docs/generated/rules.md.
    """

    code = "storage-full"
    exits_as = Exit.FULL
    path: str
    why: str | None = None

    def __str__(self) -> str:
        if self.why is not None:
            return f"cannot write to {self.path} for now: {self.why}; writes will be retried"
        advice = self.exits_as.advice
        return f"there is no space left for {self.path}; writes will wait until you {advice}"


@dataclass(eq=False)
class StateNotSaved(StructuredError):
    """The state of a replicated class cannot be saved, but it can still be rebuilt from the log."""

    code = "state-not-saved"
    machine: str
    why: str
    template = (
        "the state of {machine} cannot be saved: {why}; the nodes keep running, and their logs "
        "grow until it can be saved"
    )


@dataclass(eq=False)
class StorageFailed(StructuredError):
    """A write failed and may or may not be durable, so the node must halt.

    See rule W13 in docs/generated/rules.md.
    """

    code = "storage-failed"
    definite = False
    exits_as = Exit.STORAGE_FAILED
    reason: str
    template = (
        "the storage failed: {reason}; the last write may or may not be durable. "
        + exits_as.sentence
    )


@dataclass(eq=False)
class BackupUnusable(StructuredError):
    """The file is not a backup, is incomplete, or was written by a newer release."""

    code = "backup-unusable"
    file: str
    why: str
    template = "{file} cannot be restored: {why}; nothing was written"


@dataclass(eq=False)
class SnapshotDamaged(StructuredError):
    """A snapshot that was received from a peer differs from the one that was sent."""

    code = "snapshot-damaged"
    what: str
    template = "a received snapshot is damaged: {what}; it was discarded, and must be sent again"
