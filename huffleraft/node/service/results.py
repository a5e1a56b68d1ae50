"""The values that a node's operations return, apart from the documents of `wire`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Generic, TypeVar

import msgspec

from huffleraft.core.types import LogIndex, NodeId, Term
from huffleraft.node.consistency import Consistency, Staleness

T_co = TypeVar("T_co", covariant=True)


class ApiOutcome(msgspec.Struct, Generic[T_co], frozen=True):
    """The result of an operation, and its position in the Raft log.

    For a write, `index` and `term` are those of the write's log entry. For a read, they are the
    last applied index and the current term of the node that served it.
    """

    result: T_co
    index: LogIndex
    term: Term
    staleness: Staleness | None = None
    """How far out of date a stale read may be. None for all other operations."""

    def __bool__(self) -> bool:
        """Return the truth value of the result, or True for an operation that has no result."""
        return self.result is None or bool(self.result)


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """A node's metrics at one moment, for monitoring."""

    node_id: NodeId
    cluster_id: str
    version: str
    boot: int
    role: str
    term: Term
    leader_known: bool
    commit_index: LogIndex
    applied: LogIndex
    log_entries: int
    campaigns: int
    leader_changes: int
    reads: Mapping[Consistency, int]
    """The number of reads served from this node's state machine, by requested consistency."""
    messages: Mapping[str, int]
    """The number of peer messages that were `received`, `sent` and `dropped`."""
    certificate_expires: float | None = None
    """The Unix time at which the node's certificate expires, or None without TLS."""
    failed_handshakes: int = 0
    """The number of incoming TLS handshakes that have failed since the node started."""
    diverged: tuple[NodeId, ...] = ()
    """The members whose state was found to differ from that of the others."""
    cannot_catch_up: tuple[NodeId, ...] = ()
    """The members that this leader cannot bring up to date."""
    state_checks: int = 0
    """How many times, since startup, this node has compared its whole state with a peer's."""
    disk_bytes: Mapping[str, int]
    """The size of each file in the data directory, by name. Empty for a `MemoryDisk`."""
    disk_full: bool = False
    """Whether the node is waiting for disk space."""
    disk_stalled: bool = False
    """Whether the disk does not respond, or the path of the data directory fails."""
    disk_slow: bool = False
    """Whether most of the latest writes to the Raft log were slow."""
    disk_writes: int = 0
    disk_write_seconds: float = 0.0
    """The number of writes to the Raft log, and their total time, including their syncs."""
    refused_peers: tuple[NodeId, ...] = ()
    """The peers that this node refuses for their identity, or that refuse it."""
    dropped_log_lines: int = 0
    """The number of lines that `serve` could not write to standard error."""
