"""Raft as values and functions: ``step(server, event) -> (server, effects)``.

**Theory of operation.**  A `Server` is the whole state of one server, as an immutable value.  An
event is something that happened to it: a message arrived, a timer expired, clients made requests,
or a write became durable.  `step` returns the server's state after the event and a tuple of
effects, which say what to write, send, apply and reply, and which timers to start.  Nothing in this
package uses a clock, random numbers, a disk, a socket or a log file, so a server can be stored,
compared, copied, replayed and explored.  The program that calls `step` and carries out the effects
is called the embedder.

A result depends only on values.  Where the code tests two values with ``is``, that only saves time.

*Elections.*  A follower that has not heard from a leader for an election timeout first asks its
peers whether it could win (PreVote).  If a quorum agrees, it starts a new term and requests votes.
With a quorum of votes it becomes leader and appends a no-op.  A server votes once per term, and
only for a candidate whose log is at least as up-to-date as its own.  Since any two quorums overlap,
a term has at most one leader, and that leader holds every entry that was ever committed.

*Replication.*  The leader appends commands to its log and sends them to its peers, along with the
id of the preceding entry.  A peer that does not hold that entry rejects the request, with a hint
about where the logs may still match.  An entry from the leader's current term is committed once a
quorum has stored it durably, and this commits all earlier entries too.  When an entry is both
committed and durable locally, it is applied and its client gets a reply.

*Durability.*  A server issues numbered writes and continues without waiting for them.  Some
messages, such as a granted vote, depend on a write surviving a crash.  Such a message is tagged
with the write's number, and must not be sent until that write is durable.  These rules are all in
`durability`, and the event handlers do not know about them.

*Snapshots.*  Entries that have been applied and are durable in the state machine can be dropped
from the log, because a snapshot replaces them.  A peer that needs dropped entries is sent the
snapshot instead.

*Membership.*  The set of voters is changed by configuration entries in the log, each of which takes
effect as soon as it is appended.  To move from one set of voters to another, the cluster goes
through a joint configuration that requires a majority of both, so the two sets can never make
decisions independently.  A new server catches up as a learner before it becomes a voter.

*Reads.*  A read waits for two things.  First, a quorum must acknowledge a round of heartbeats that
began after the read arrived.  Second, the state machine must reach the commit index as of that
round.  A follower asks its leader for that index and then serves the read from its own state
machine.  If clock drift is known to be small, a leader may hold a lease, and reads then skip the
heartbeat round.  This is safe because of leader stickiness: while the lease lasts, the quorum that
acknowledged the leader refuses to elect another server.

*Transfer.*  A leader transfers leadership by bringing another voter's log up to date and asking it
to campaign immediately.  During the transfer it accepts no new proposals, but it still replies to
those it had already accepted.

*Policies.*  Raft leaves some choices open, such as how much to send at once, or when a leader with
a slow disk should step down.  The package `policies` makes them, and passes them to the rules as
`Decisions`.  The rules import no policy and are safe for any decisions, so you can skip it.

**The embedder's obligations.**  There are exactly seven:

- O1  Run one step at a time, and carry out its effects in order.  `Apply`, `Restore`, `Reply` and
  `ReadReady` form a single queue.
- O2  Make writes durable in order, and each one atomically.  Consecutive writes may be merged.
- O3  Do not carry out a `Send` until the write named by its `after` is durable.  From then on, the
  network may do anything with the message.
- O4  Deliver every timer that has already expired before any other event, unless it has been reset
  or cancelled since it expired.  Use a clock that keeps running while the machine is suspended.
- O5  Make the stickiness timer on all nodes at least as long as on the leader, even across a
  restart, and the election timeout at least that long.  Make the lease shorter by more than any two
  clocks can drift apart in that time.  If the leader is known not to use leases, the stickiness and
  election timers may expire earlier.
- O6  Give each outstanding request a distinct `ref`.  Durably increment `boot` before each call to
  `recover`.  A node id belongs to one disk and one cluster, and is never reused once that disk is
  lost.
- O7  Deliver no events after `Halt`.

**Reading order.**

1. The outline of a step: the function `rules.apply_rules`.
2. Figure 3.1: `state`, `election`, `roles`, `follower`, `replication`, `progress`, `commit`,
   `durability` and the rest of `rules`, then `recovery`.  Look up their values in `types`, `log`,
   `messages`, `events` and `effects` as you meet them.
3. The rest of the dissertation: `quorum_check`, `transfer`, `snapshot`, then `quorum`,
   `configuration`, `in_force` and `membership`, then `reads`, `forwarded_reads` and `lease`.
4. What must always hold: `invariants`.
5. Beyond the dissertation: `decisions`, `batches`, `step`, `policies`, `possible`, `lost_entries`,
   `identities` and `queue`.

Section marks (§) refer to the Raft dissertation.  Rule ids such as AE.3 number the lines of its
Figure 3.1, and IS.1 to IS.8 number those of its Figure 5.3.  W numbers refer to the durability
rules (see `durability`), and O numbers to the list above.
"""

from huffleraft.core.configuration import NOBODY, Configuration
from huffleraft.core.effects import (
    Apply,
    CancelTimer,
    Committed,
    ConfigurationChanged,
    Effect,
    Halt,
    HaltCause,
    HandedOver,
    Outcome,
    Persist,
    ReadReady,
    Reason,
    Rejected,
    Reply,
    ResetTimer,
    Restore,
    Send,
    SendSnapshot,
    Unknown,
)
from huffleraft.core.events import (
    ClientRequested,
    ConfigurationRequested,
    Event,
    Persisted,
    ReadRequested,
    Received,
    SnapshotSent,
    SnapshotTaken,
    StopRequested,
    StorageFailed,
    TimerExpired,
    TransferRequested,
)
from huffleraft.core.log import Entry, Log, Payload, Snapshot
from huffleraft.core.messages import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Message,
    PreVoteRequest,
    PreVoteResponse,
    ReadIndexRequest,
    ReadIndexResponse,
    Reminder,
    RequestVoteRequest,
    RequestVoteResponse,
    TimeoutNow,
)
from huffleraft.core.policies.pace import Pace
from huffleraft.core.policies.retention import Retention, explain_outrun, outrun_peers
from huffleraft.core.recovery import recover
from huffleraft.core.state import (
    AskedReads,
    Candidate,
    Disk,
    Follower,
    Installing,
    Leader,
    Lease,
    Membership,
    OutstandingWrite,
    PreCandidate,
    Probe,
    Progress,
    ReadAsk,
    ReadRound,
    Reads,
    Replicate,
    Role,
    Server,
    Transfer,
)
from huffleraft.core.step import step
from huffleraft.core.types import (
    ORIGIN,
    EntryId,
    Limits,
    LogIndex,
    NodeId,
    Ref,
    Term,
    Timer,
    Vote,
    WriteNumber,
)

__all__ = [
    "NOBODY",
    "ORIGIN",
    "AppendEntriesRequest",
    "AppendEntriesResponse",
    "Apply",
    "AskedReads",
    "CancelTimer",
    "Candidate",
    "ClientRequested",
    "Committed",
    "Configuration",
    "ConfigurationChanged",
    "ConfigurationRequested",
    "Disk",
    "Effect",
    "Entry",
    "EntryId",
    "Event",
    "Follower",
    "Halt",
    "HaltCause",
    "HandedOver",
    "InstallSnapshotRequest",
    "InstallSnapshotResponse",
    "Installing",
    "Leader",
    "Lease",
    "Limits",
    "Log",
    "LogIndex",
    "Membership",
    "Message",
    "NodeId",
    "Outcome",
    "OutstandingWrite",
    "Pace",
    "Payload",
    "Persist",
    "Persisted",
    "PreCandidate",
    "PreVoteRequest",
    "PreVoteResponse",
    "Probe",
    "Progress",
    "ReadAsk",
    "ReadIndexRequest",
    "ReadIndexResponse",
    "ReadReady",
    "ReadRequested",
    "ReadRound",
    "Reads",
    "Reason",
    "Received",
    "Ref",
    "Rejected",
    "Reminder",
    "Replicate",
    "Reply",
    "RequestVoteRequest",
    "RequestVoteResponse",
    "ResetTimer",
    "Restore",
    "Retention",
    "Role",
    "Send",
    "SendSnapshot",
    "Server",
    "Snapshot",
    "SnapshotSent",
    "SnapshotTaken",
    "StopRequested",
    "StorageFailed",
    "Term",
    "TimeoutNow",
    "Timer",
    "TimerExpired",
    "Transfer",
    "TransferRequested",
    "Unknown",
    "Vote",
    "WriteNumber",
    "explain_outrun",
    "outrun_peers",
    "recover",
    "step",
]
