"""The state of one server: the "State" box of Figure 3.1, as an immutable value.

State that belongs to one role is stored in that role's value, so a vote tally or a table of match
indexes cannot outlive the role.  Nothing here is ever mutated.  Handlers create new values.

Read `Server`, and then the four roles, from `Follower` to `Leader`. Look up the rest when you meet
it. Skip the fields that are notes of the policies: the rules never use them (see `policies.notes`).
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, TypeAlias

from huffleraft.core.configuration import Configuration
from huffleraft.core.effects import Effect
from huffleraft.core.log import Log, Snapshot
from huffleraft.core.queue import EMPTY, Waiting
from huffleraft.core.types import (
    Limits,
    LogIndex,
    NodeId,
    Ref,
    Term,
    Vote,
    WriteNumber,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """The complete state of one server. Two servers with equal state behave identically.

    - ``last_applied`` is normally at or above the log's base. It is lower while a snapshot from the
      leader is being written to the disk, because the state machine is restored only afterwards.
    - ``reads_asked`` counts the ReadIndex requests sent since the server started, so that their
      numbers are never reused (W15).
    - ``streams`` lists the recipient of each unfinished `SendSnapshot`, including those that began
      in an earlier term.
    """

    id: NodeId
    boot: int
    limits: Limits

    # Persistent state, as in Figure 3.1. `disk` tracks how much of it is already durable.
    vote: Vote
    snapshot: Snapshot | None
    log: Log
    disk: Disk

    # Volatile state, which can safely be lost in a crash.
    membership: Membership
    role: Role
    commit_index: LogIndex
    last_applied: LogIndex
    reads_asked: int = 0
    streams: tuple[NodeId, ...] = ()

    @property
    def current_term(self) -> Term:
        """The latest term this server has seen.  Figure 3.1"""
        return self.vote.current_term

    @property
    def leader(self) -> NodeId | None:
        """The leader of the current term, if this server knows it."""
        match self.role:
            case Leader():
                return self.id
            case Follower(leader=leader):
                return leader
            case _:
                return None

    @property
    def configuration(self) -> Configuration:
        """The configuration in effect: the last one in the log, committed or not.  §4.1"""
        return self.membership.configuration

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other servers that a leader replicates to, sorted: members and departing servers."""
        leaving = {node for node, _ in self.membership.leaving}
        return tuple(sorted(leaving.union(self.configuration.members) - {self.id}))

    @property
    def is_sticky(self) -> bool:
        """Whether leader stickiness makes this server ignore vote requests. §4.2.3

        That is the case if it is the leader, or has recently started or heard from a leader.
        """
        match self.role:
            case Leader():
                return True
            case Follower(sticky=sticky):
                return sticky
            case _:
                return False


Transition: TypeAlias = tuple[Server, tuple[Effect, ...]]
"""The result of a handler: the server's new state, and the effects to carry out."""


# How a leader replicates to one peer.


@dataclass(frozen=True, slots=True)
class Probe:
    """The leader is searching for the point where the logs match, one request at a time.

    ``waiting`` is set while a request is in flight. If there is no response by the next heartbeat,
    the leader retries. ``repeats`` marks such a retry.
    """

    waiting: bool = False
    repeats: bool = field(default=False, repr=False)


@dataclass(frozen=True, slots=True)
class Replicate:
    """The logs match, so requests are sent without waiting for responses (pipelining, §10.2.2).

    ``in_flight`` holds (last index, bytes of commands) for each unacknowledged request that carried
    entries.
    """

    in_flight: tuple[tuple[LogIndex, int], ...] = ()

    @property
    def bytes_in_flight(self) -> int:
        """The total size of the commands in flight."""
        return sum(size for _, size in self.in_flight)


@dataclass(frozen=True, slots=True)
class Installing:
    """The peer needs entries that have been compacted, so it is being sent a snapshot. §5.1

    Meanwhile the leader sends it heartbeats but no entries. Replication resumes when the snapshot
    has arrived, or when a response shows that the peer already has the last compacted entry. If
    sending the snapshot fails, the leader tries again at a later heartbeat, provided that the peer
    is responding.
    """

    last_included_index: LogIndex


@dataclass(frozen=True, slots=True)
class Progress:
    """The leader's view of one peer. Figure 3.1, volatile state on leaders

    - ``match_index``: the peer's log durably matches ours up to this index. It never decreases.
    - ``next_index``: the next entry to send, which is always above ``match_index``.
    - ``commit_sent``: the highest commit index sent to the peer.
    - ``read_round``: the latest round that the peer has acknowledged (§6.4).
    - ``recently_active``: whether the peer has responded since the last quorum check.
    - ``active_before``: whether the peer responded between the last two quorum checks, or voted for
      this leader.
    - ``is_new``: whether it is too early to call the peer silent, because it did not vote for this
      leader and no quorum check has covered it yet. ``active_before`` is then false.
    """

    next_index: LogIndex
    match_index: LogIndex = 0
    mode: Probe | Replicate | Installing = Probe()
    commit_sent: LogIndex = 0
    read_round: int = 0
    recently_active: bool = False
    active_before: bool = True
    is_new: bool = field(default=False, kw_only=True)
    # Notes of the policies. Two are `Any`, because the rules must not import their types.
    retention: Any = field(default=None, repr=False)  # a `policies.retention.Retention`
    stalled_checks: int = field(default=0, repr=False)  # how long this peer has stored nothing
    pace: Any = field(default=None, repr=False)  # a `policies.pace.Pace`
    doubted_checks: int = field(default=0, repr=False)

    @property
    def is_heard(self) -> bool:
        """Whether the peer has responded recently.  False if that is not known yet."""
        return self.recently_active or self.active_before


# Pending reads, leases and leadership transfers.


@dataclass(frozen=True, slots=True)
class ReadAsk:
    """The unique id of a peer's ReadIndex request (W15)."""

    node: NodeId
    boot: int
    number: int


@dataclass(frozen=True, slots=True)
class ReadRound:
    """Reads that are served together once a quorum has acknowledged one round of heartbeats. §6.4

    The state machine must reach ``read_index`` before the reads are served. ``read_index`` is the
    higher of two indexes: the commit index when the round began, and the index of the first entry
    of the leader's term. ``asks`` holds the peers' ReadIndex requests that the leader will answer
    with ``read_index``.
    """

    number: int
    read_index: LogIndex
    refs: tuple[Ref, ...]
    asks: tuple[ReadAsk, ...] = ()


@dataclass(frozen=True, slots=True)
class Reads:
    """A leader's pending reads, grouped by the round of heartbeats that confirms them.

    ``begun`` counts the rounds that this leader has started in its term. ``open`` is the round in
    flight, if any. Requests that arrive during that round wait for the next one, which starts when
    the open round ends. Local reads wait in ``waiting``, and peers' ReadIndex requests wait in
    ``asks``.
    """

    begun: int = 0
    open: ReadRound | None = None
    waiting: Waiting[Ref] = EMPTY
    asks: tuple[ReadAsk, ...] = ()
    confirmed: tuple[ReadRound, ...] = ()

    def refs(self) -> tuple[Ref, ...]:
        """Return all reads that have not been answered yet."""
        rounds = (*self.confirmed, self.open) if self.open else self.confirmed
        return (*(ref for round_ in rounds for ref in round_.refs), *self.waiting)


@dataclass(frozen=True, slots=True)
class AskedReads:
    """A follower's pending reads, grouped by the state of their ReadIndex request. W15

    At most one request is outstanding.

    - ``number``: the id of the outstanding request.
    - ``open``: the reads that the outstanding request covers.
    - ``waiting``: the reads that arrived later, and wait for the next request.
    - ``confirmed``: the reads that have received their read index.
    - ``repeats``: how many times the outstanding request has been resent at an idle heartbeat.
    - ``appends``: how many other appends have arrived since they last caused a resend.
    - ``round``: the leader's latest round of heartbeats that this follower has seen.
    """

    number: int | None = None
    open: tuple[Ref, ...] = ()
    waiting: Waiting[Ref] = EMPTY
    confirmed: tuple[ReadRound, ...] = ()
    repeats: int = field(default=0, repr=False)
    round: int = field(default=0, repr=False)
    appends: int = field(default=0, repr=False)

    def refs(self) -> tuple[Ref, ...]:
        """Return all reads that have not been answered yet."""
        return (
            *(ref for round_ in self.confirmed for ref in round_.refs),
            *self.open,
            *self.waiting,
        )


@dataclass(frozen=True, slots=True)
class Lease:
    """A leader's lease. Its timer was started before the heartbeats of ``round`` were sent. §6.4.1

    ``held`` is set once a quorum has acknowledged that round or a later one. Each server in that
    quorum ignores vote requests for longer than the timer runs (O5), so no other leader can be
    elected before the timer expires.
    """

    round: int
    held: bool = False


@dataclass(frozen=True, slots=True)
class Transfer:
    """A leadership transfer that is in progress. §3.10

    The field ``ref`` identifies the client's request, and the field ``to`` is the id of the voter
    that should become leader. The flag ``told`` is set once TimeoutNow has been sent. From then on
    the voter may campaign at any time.
    """

    ref: Ref
    to: NodeId
    told: bool = False


# The roles (Figure 3.3), plus the pre-candidate role of PreVote (§9.6).


@dataclass(frozen=True, slots=True)
class Follower:
    """The follower role. ``leader`` is None until the server has heard from a leader.

    ``sticky`` is set for a minimum election timeout after the server starts or hears from a leader.
    A sticky server ignores vote requests, so that it does not help to depose a working leader
    (§4.2.3). ``reads`` holds the pending reads, which the follower serves using a read index from
    its leader.
    """

    leader: NodeId | None = None
    sticky: bool = False
    reads: AskedReads = AskedReads()
    skips: int = field(default=0, repr=False)  # a note of the policies


@dataclass(frozen=True, slots=True)
class PreCandidate:
    """The role of a server that checks whether it could win before it starts a new term. §9.6"""

    votes_granted: frozenset[NodeId]


@dataclass(frozen=True, slots=True)
class Candidate:
    """The role of a server that has started a new term and is requesting votes. §3.4"""

    votes_granted: frozenset[NodeId]


@dataclass(frozen=True, slots=True, kw_only=True)
class Leader:
    """The leader role, with all the state that only a leader has. §3.5

    - ``progress``: one record per peer, sorted by id. At the start of its term, the leader
      knows nothing about its peers' logs.
    - ``term_start``: the index of this term's no-op, which is the first entry that the leader may
      commit by counting replicas (§3.6.2).
    - ``proposals``: (index, ref) for each client request that awaits a reply, in ascending order.
    - ``uncommitted_bytes``: the total size of the commands after the commit index.
    - ``transfer``: the leadership transfer in progress (§3.10), during which nothing is appended.
    - ``lease``: the lease that the leader holds or is acquiring.
    - ``may_lease``: whether the leader may acquire a lease. It is false for the rest of the term
      once TimeoutNow has been sent, because that message can start an election at any later time
      (W16).
    """

    progress: tuple[tuple[NodeId, Progress], ...]
    term_start: LogIndex
    proposals: Waiting[tuple[LogIndex, Ref]] = EMPTY
    reads: Reads = Reads()
    uncommitted_bytes: int = 0
    disk_witness: WriteNumber | None = None  # a note of the policies
    transfer: Transfer | None = None
    lease: Lease | None = None
    may_lease: bool = True
    # A note of the policies: how long the leader's own disk has been busy with `disk_witness`.
    stalled_checks: int = field(default=0, repr=False)


Role: TypeAlias = Follower | PreCandidate | Candidate | Leader


# Durable state and outstanding writes.


@dataclass(frozen=True, slots=True)
class OutstandingWrite:
    """The state that the disk will hold once this write is durable.

    If the log is truncated after this write is issued, ``last_index`` is lowered to match (W6).
    Truncated entries are therefore never reported as durable. ``snapshot_index`` is 0 until the
    first snapshot.
    """

    number: WriteNumber
    vote: Vote
    last_index: LogIndex
    snapshot_index: LogIndex = 0


@dataclass(frozen=True, slots=True)
class Disk:
    """What is durable on the server's disk, and which writes are still in flight.

    - ``issued``: the number of the latest write since the server started, or 0 before the first.
    - ``vote``, ``last_index`` and ``snapshot_index``: the state that is durable now. A truncation
      lowers ``last_index`` (W6).
    - ``outstanding``: the writes that have been issued but are not yet durable, oldest first.
    """

    vote: Vote
    last_index: LogIndex
    snapshot_index: LogIndex = 0
    issued: WriteNumber = 0
    outstanding: Waiting[OutstandingWrite] = EMPTY


# Cluster membership.


@dataclass(frozen=True, slots=True)
class Membership:
    """The current configuration and the departing servers, cached to avoid scanning the log.

    - ``configuration`` is the last configuration in the log, committed or not (§4.1). If the log
      has none, it is the snapshot's configuration.
    - ``index`` is the log index of that configuration, or the snapshot's last index if the
      configuration comes from the snapshot. Once ``index`` is committed, the configuration stays in
      effect until another is appended.
    - ``leaving`` holds (node id, address) for removed servers that must still be contacted. A
      removed server is listed until the configuration that removes it is committed. A leader keeps
      listing the server until it has also notified the server of that commit.
    """

    configuration: Configuration
    index: LogIndex
    leaving: tuple[tuple[NodeId, str], ...] = ()
