"""The durable state of one server, which is all that `recover` needs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from zlib import crc32

from huffleraft.core import (
    Configuration,
    Effect,
    Entry,
    Limits,
    Log,
    LogIndex,
    NodeId,
    Persist,
    Server,
    Snapshot,
    Vote,
    recover,
)
from huffleraft.driver.errors import DecodeError
from huffleraft.driver.history import History
from huffleraft.driver.loss import Dispute, Loss


@dataclass(frozen=True, slots=True)
class SnapshotFile:
    """A file that holds exactly the *size* bytes of a snapshot's data."""

    name: str
    size: int
    block_size: int
    checksums: tuple[int, ...] = field(repr=False)
    """The CRC-32 of each block. Only the last block may be shorter than *block_size*."""
    digest: bytes = field(default=b"", repr=False, compare=False, metadata={"since": 2})
    """The SHA-256 of the whole file, or ``b""`` if an earlier release wrote it."""

    def __post_init__(self) -> None:
        if self.block_size < 1 or len(self.checksums) != -(-self.size // self.block_size):
            raise ValueError(f"{self} needs one checksum for each block")

    def check_block(self, number: int, data: bytes) -> None:
        """Raise DecodeError unless *data* is the block *number*, counted from 0."""
        start = number * self.block_size
        size = min(self.block_size, self.size - start)
        if len(data) != size or crc32(data) != self.checksums[number]:
            raise DecodeError(
                f"the snapshot file {self.name} is damaged between bytes {start} and {start + size}"
            )


@dataclass(frozen=True, slots=True)
class DiskImage:
    """Everything that a server keeps on its disk, as an immutable value."""

    node_id: NodeId
    boot: int = 0
    """How many times a server has started from this disk (O6)."""
    vote: Vote = field(default_factory=Vote)
    snapshot: Snapshot | None = None
    log: Log = field(default_factory=Log)
    snapshot_data: bytes = field(default=b"", repr=False)
    """The state machine's state as of *snapshot*. Empty if the host stores it elsewhere."""
    cluster: str = ""
    """The name of the cluster that this disk belongs to (O6)."""
    snapshot_file: SnapshotFile | None = field(default=None, metadata={"since": 2})
    """The file that holds the state instead of *snapshot_data*."""
    promise: float = field(default=0.0, repr=False, metadata={"since": 2})
    """The longest promise not to vote that an earlier start may have made, in seconds (O5)."""
    storage: int = field(default=0, repr=False, metadata={"since": 2})
    """The random identity of this storage, or 0 if it has none."""
    origin: int = field(default=0, repr=False, metadata={"since": 2})
    """A hash of the cluster's initial members, or 0 if it is unknown."""
    imported: bytes = field(default=b"", repr=False, metadata={"since": 2})
    """The SHA-256 of the state with which the cluster started, or ``b""``."""
    mark: Loss | None = field(default=None, repr=False, metadata={"since": 3})
    """The evidence of a loss that halted a `Replica`, and that halts it again at every start."""
    dispute: Dispute | None = field(default=None, repr=False, metadata={"since": 4})
    """The entries that a `Replica` protects, because a peer has contradicted them."""
    history: History | None = field(default=None, repr=False, metadata={"since": 5})
    """The leaderships and the commit index, which a `Replica` stores once all members can."""

    @classmethod
    def new(
        cls, node_id: NodeId, members: Mapping[NodeId, str] | None = None, *, cluster: str = ""
    ) -> DiskImage:
        """Return the image of a server that has never run.

        *members* maps node ids to addresses. To bootstrap a cluster, pass the same *members* on
        every initial server. Omit it for a server that will be added to a running cluster.
        """
        check_text(node_id, cluster)
        if members is None:
            return cls(node_id, cluster=cluster)
        if node_id not in members:
            raise ValueError(
                f"{node_id!r} is not one of the initial members {sorted(members)}; "
                "omit the members for a server that joins a running cluster"
            )
        check_text(*members, *members.values())
        first = Entry(1, 1, Configuration.of(members))
        return cls(node_id, vote=Vote(1), log=Log(entries=[first]), cluster=cluster)

    def next_boot(self) -> DiskImage:
        """Return the image with `boot` incremented. Make it durable before you start (O6)."""
        return replace(self, boot=self.boot + 1)

    def after(self, *writes: Persist) -> DiskImage:
        """Return the image with *writes* applied. Raises ValueError if they do not fit the log."""
        vote, snapshot, log = self.vote, self.snapshot, self.log
        for write in writes:
            vote, snapshot = write.vote or vote, write.snapshot or snapshot
            # Truncate first, because the truncated entries may conflict with the new base.
            if write.truncate_from is not None and write.truncate_from <= log.last_index:
                log = log.truncated(max(write.truncate_from, log.first_index))
            if write.base is not None:
                log = Log(write.base, log.between(write.base.index + 1, log.last_index))
            if write.entries:
                Log(log.last_id, write.entries)  # raises unless the entries continue the log
                log = log.append(write.entries)
        return replace(self, vote=vote, snapshot=snapshot, log=log)

    def recover(
        self, limits: Limits | None = None, last_applied: LogIndex = 0
    ) -> tuple[Server, tuple[Effect, ...]]:
        """Call `huffleraft.core.recover` with the contents of this image."""
        log = self.log
        return recover(
            self.node_id,
            self.boot,
            limits or Limits(),
            self.vote,
            self.snapshot,
            log.base,
            log.between(log.first_index, log.last_index),
            last_applied,
        )


def check_text(*values: object) -> None:
    """Raise TypeError or ValueError unless each value is a string that a journal can store."""
    for value in values:
        if not isinstance(value, str):
            raise TypeError(f"ids, addresses and cluster names must be strings, but got {value!r}")
        value.encode()  # raises for a lone surrogate
