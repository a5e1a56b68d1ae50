"""What the port asks of the node behind it: one protocol, and the values it answers with.

HTTP knows no node.  It knows this: operations that return an outcome, with where in the log it
stands, or raise one of `huffleraft.errors`.  A node answers HTTP for itself, because a client can
follow a redirect, and forwards to the leader what asks for that (`?leader=forward`), or where it is
set to, all that does not ask for a redirect.
"""

from __future__ import annotations

from collections.abc import Awaitable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Protocol

from huffleraft.consistency import Consistency
from huffleraft.core.types import LogIndex, NodeId, Term
from huffleraft.http.member_api import MemberApi, Roster
from huffleraft.http.position import ApiOutcome
from huffleraft.kv.queries import PAGE_KEYS, Found, LeaseHeld, Missing, Page, Selected
from huffleraft.kv.results import CasMismatch, Changed, Removed, Transacted
from huffleraft.kv.transactions import Transaction
from huffleraft.kv.watching import Watch
from huffleraft.machine.commands import SessionStamp
from huffleraft.machine.ranges import Range
from huffleraft.machine.results import Registered
from huffleraft.ports import SnapshotCopy


@dataclass(frozen=True, slots=True)
class Readiness:
    """Whether a node may be sent requests, and if not, why.

    It may once a leader is known, all up to the commit index that this leader named first after
    this start is applied, and a row was read.
    """

    ready: bool
    reason: str
    """One sentence; empty where it is ready."""
    lag: int
    """Entries still to be applied before it is ready; 0 where it is, or where nobody knows."""

    def __bool__(self) -> bool:
        return self.ready


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """A node's numbers at one moment, for those who watch it."""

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
    """How many were answered from this node's state machine, by the consistency asked for."""
    messages: Mapping[str, int]
    """How many messages to and from peers met which fate."""
    certificate_expires: float | None = None
    """When the node's certificate ends, in seconds since 1970; None without TLS."""
    failed_handshakes: int = 0
    """How many TLS handshakes at its port have failed since it started."""
    diverged: tuple[NodeId, ...] = ()
    """The members whose state was found to differ from that of the others."""
    state_checks: int = 0
    """How often this node's whole state was compared with another member's since it started."""
    disk_bytes: Mapping[str, int]
    """Sizes by the names of files; empty where nothing is on a disk."""


@dataclass(frozen=True, slots=True)
class TakenSnapshot:
    """A snapshot that a node took when it was asked to."""

    index: LogIndex
    """Of the last entry that it includes."""
    first_index: LogIndex
    """Where the log begins now."""
    bytes_before: int | None
    """What the data directory took; None where nobody knows, as for a disk in memory."""
    bytes_after: int | None


class KeyApi(Protocol):
    """Operations on keys.

    Every operation raises NotLeader where another node leads, NoLeader, Overloaded, Stopping or
    Halted (all definite), and writes OutcomeUnknown, reads ReadTimedOut.  `timeout` is in
    seconds; None is the node's own setting.  Keys and values are checked by the operation, which
    raises InvalidKey and ValueTooLarge.

    `set`, `get`, `delete` and `cas` ask when they are called; what they return has to be awaited.

    A write under a session raises SessionUnknown or SequencePassed where the session does not
    answer for it, or is not its *owner*'s.  One with *changed* raises ConditionFailed unless the
    key's last change is at one of these indexes, or with none of them, unless it exists; and
    LevelTooLow.
    """

    def set(
        self,
        key: str,
        value: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        changed: tuple[LogIndex, ...] | None = None,
    ) -> Awaitable[ApiOutcome[Changed]]:
        """Give *key* the value *value*."""
        ...

    def get(
        self,
        key: str,
        *,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
        max_staleness: float | None = None,
    ) -> Awaitable[ApiOutcome[Found | Missing]]:
        """Read *key* with the *consistency* asked for.

        Raises TooStale where a stale answer could be older than *max_staleness* seconds.
        """
        ...

    def delete(
        self,
        key: str,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        changed: tuple[LogIndex, ...] | None = None,
    ) -> Awaitable[ApiOutcome[Removed]]:
        """Remove *key*; it may be missing."""
        ...

    def cas(
        self,
        key: str,
        old: bytes | None,
        new: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
    ) -> Awaitable[ApiOutcome[Changed | CasMismatch]]:
        """Give *key* the value *new* if it has *old*; None means that it is missing."""
        ...

    async def register_session(
        self,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
        owner: str | None = None,
    ) -> ApiOutcome[Registered]:
        """Begin a session, which belongs to *owner* if one is named."""
        ...

    async def page(
        self,
        prefix: str = "",
        after: str = "",
        *,
        limit: int = PAGE_KEYS,
        values: bool = False,
        timeout: float | None = None,  # noqa: ASYNC109
        consistency: Consistency = "linearizable",
    ) -> ApiOutcome[Page]:
        """Keys in order: of those that begin with *prefix*, at most *limit* behind *after*."""
        ...

    async def transact(
        self,
        transaction: Transaction,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
        session: SessionStamp | None = None,
        owner: str | None = None,
        prefix: str = "",
    ) -> ApiOutcome[Transacted]:
        """Run *transaction*, whole or not at all.

        It may end only leases whose keys begin with *prefix*.  Raises TransactionRefused where a
        step cannot be done, Forbidden and LevelTooLow.
        """
        ...

    async def select(
        self,
        first: bytes,
        end: bytes = b"",
        *,
        limit: int = 0,
        values: bool = True,
        timeout: float | None = None,  # noqa: ASYNC109
        consistency: Consistency = "linearizable",
    ) -> ApiOutcome[Selected]:
        """All keys from *first* on and below *end*, or to the last, of the state at one index.

        Of more than *limit*, if that is given, only the first ones are told.  Raises BadRequest
        where they are more than 16 MiB.
        """
        ...

    async def lease_keys(
        self,
        lease: int,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
    ) -> ApiOutcome[LeaseHeld]:
        """The term of *lease*, and the keys that end with it."""
        ...

    async def lease_outside(
        self,
        leases: tuple[int, ...],
        prefix: str,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
    ) -> int:
        """Return the first of *leases* with a key or a lock outside *prefix*, or 0."""
        ...

    async def leases(
        self,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
    ) -> ApiOutcome[tuple[int, ...]]:
        """All leases that are not over, in the order of their numbers."""
        ...

    async def renew_lease(
        self,
        lease: int,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
    ) -> ApiOutcome[float | None]:
        """Give *lease* its full term again: its seconds; None where it is over."""
        ...

    async def lease_time_left(
        self,
        lease: int,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
    ) -> ApiOutcome[float | None]:
        """The seconds that *lease* has left at least; None where it is over."""
        ...

    async def watch_from(
        self,
        after: LogIndex | None = None,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
    ) -> LogIndex:
        """The index behind which a watch begins: *after*, or that of all acknowledged until now.

        Raises HistoryGone where some changes behind it are lost, LevelTooLow, and as a read does.
        """
        ...


class MethodApi(Protocol):
    """Calls of the methods that a cluster replicates, where it replicates a class."""

    async def call_json(
        self,
        name: str,
        body: bytes,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
        session: SessionStamp | None = None,
        owner: str | None = None,
    ) -> ApiOutcome[bytes]:
        """What the method *name* returns to the arguments in *body*, both in JSON.

        Raises as operations on keys do, and MethodRaised; BadRequest for a method that there is
        not, and for arguments that it does not take.
        """
        ...


class StoreApi(KeyApi, Protocol):
    """One node: its operations for itself alone, and what is to be seen of it."""

    def watching(self, keys: Range, after: LogIndex) -> AbstractContextManager[Watch]:
        """A watch of the changes of *keys* behind the index *after*, while the block runs."""
        ...

    async def wait_for_lock(self, key: str, lease: int, after: LogIndex, seconds: float) -> bool:
        """Wait at most *seconds*, and return whether *lease* should repeat its `Acquire`."""
        ...

    def members(self) -> Roster:
        """Who belongs to the cluster, as this node knows it."""
        ...

    def forwards(self, asked: bool | None) -> bool:
        """Whether a request is forwarded; None is one that does not say what it wants."""
        ...

    def calling(self, *, forward: bool | None) -> MethodApi:
        """Calls of methods, forwarded to a leader that is another node where `forwards` says."""
        ...

    def changing(self, *, forward: bool | None) -> MemberApi:
        """Changes of members, forwarded to a leader that is another node where `forwards` says."""
        ...

    @property
    def node_id(self) -> NodeId:
        """The node's name."""
        ...

    @property
    def term(self) -> Term:
        """The term it is in now."""
        ...

    @property
    def applied(self) -> LogIndex:
        """The index up to which it has applied."""
        ...

    @property
    def forwarding(self) -> KeyApi:
        """The same operations, forwarded to the leader where this node does not lead; one hop."""
        ...

    @property
    def patient(self) -> KeyApi:
        """The same, and what was refused for certain is asked again while there is time."""
        ...

    async def make_backup(
        self,
        *,
        timeout: float | None = None,  # noqa: ASYNC109
    ) -> ApiOutcome[SnapshotCopy]:
        """Copy the state, with all that was acknowledged before, to be read by `read_backup`.

        *timeout* is for the confirmation of the leader.  Raises as a read does, and StorageFull.
        """
        ...

    async def read_backup(self, offset: int, size: int) -> tuple[SnapshotCopy, bytes] | None:
        """The copy made last, and at most *size* bytes of it; None if there is none."""
        ...

    async def drop_backup(self, digest: bytes) -> None:
        """Let go of the copy made last, if it is the one of this *digest*."""
        ...

    async def take_snapshot(self) -> TakenSnapshot:
        """Take a snapshot now, and give the room that it frees back to the file system.

        Raises Stopping, Halted or StorageFull.
        """
        ...

    async def status(
        self,
        *,
        hash: bool = False,  # noqa: A002  # the API's word
        hash_index: LogIndex | None = None,
        timeout: float | None = None,  # noqa: ASYNC109  # the node keeps deadlines, cheaply
    ) -> Mapping[str, object]:
        """What is to be seen of this node, from one `Server` value, ready to be JSON.

        Besides, `disk`: the bytes that its data takes, or null where nobody knows.
        With *hash* also `hash`, in hexadecimal, over all rows and sessions, and `hash_index`, at
        which they stood: the one asked for, if any.  Raises IndexMissed where the node has passed
        that one, or does not reach it soon, and ReadTimedOut.
        """
        ...

    async def ready(
        self, *, noleader: bool = False, max_staleness: float | None = None
    ) -> Readiness:
        """Whether it may be sent requests; with *noleader* also while it knows no leader.

        With *max_staleness* only while its state is not older than so many seconds.
        """
        ...

    def facts(self) -> Facts:
        """What is to be counted of this node, now."""
        ...
