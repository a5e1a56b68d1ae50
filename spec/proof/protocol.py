"""The abstract protocol: Raft with crashes, asynchronous writes, joint consensus, reads and leases.

Each function in `ACTIONS` is one atomic step of one server. It states its conditions first, and
then changes the state *s*. A run is any sequence of actions whose conditions hold.

The protocol leaves out whatever only restricts when an action happens: election timeouts, PreVote,
CheckQuorum and flow control. A learner is a server that is in no set of voters. Compaction
changes nothing here, because a snapshot represents the log that it replaces.
"""

from __future__ import annotations

from collections.abc import Callable

from spec.proof.logic import Bool, Entry, Read, Round, Server, Servers, Term, Time, Write
from spec.proof.state import CANDIDATE, FOLLOWER, LEADER, State

# Writes and crashes.  §3.8, §10.2.1


def _write(s: State, server: Server, term: Term, vote: Server, log: Entry) -> None:
    """Change the server's memory, and issue a write with the new values."""
    write = s.issued[server] + 1
    s.written_term[server, write] = term
    s.written_vote[server, write] = vote
    s.written_log[server, write] = log
    s.issued[server] = write


def persist(s: State, server: Server, write: Write) -> None:
    """Make a write durable, together with all earlier ones."""
    s.logic.given(
        "the write is in flight", (write > s.durable[server]) & (write <= s.issued[server])
    )
    s.durable[server] = write


def restart(s: State, server: Server, applied: Entry) -> None:
    """Crash and restart. The writes in flight are lost, and the state machine may fall back.

    The state machine stores only an index. *applied* is the entry at that index on the disk.
    """
    disk = s.written_log[server, s.durable[server]]
    s.logic.given("the entry is on the disk", disk.contains(applied))
    s.logic.rule("recover only what was applied", applied.index <= s.applied[server].index)
    s.issued[server] = s.durable[server]
    s.role[server] = FOLLOWER
    s.committed[server] = s.applied[server] = applied
    s.known_leader_term[server] = 1
    s.was_applied[applied] = True


# Elections.  §3.3, §3.4, §3.6.1


def _enter_term(s: State, server: Server, term: Term, vote: Server) -> None:
    s.committed_in[server, s.term(server)] = s.committed[server]
    _write(s, server, term, vote, s.log(server))


def update_term(s: State, server: Server, term: Term) -> None:
    """Move to a later term, as a follower that has not voted."""
    s.logic.rule("terms only increase", term > s.term(server))
    _enter_term(s, server, term, s.logic.nobody)
    s.role[server] = FOLLOWER


def _is_free(s: State, server: Server, term: Term) -> Bool:
    """Whether no promise keeps the server from voting in *term*. See `promise`."""
    first = s.known_leader_term[server]
    return s.logic.every_term(first, term - 1, lambda one: s.logic.negate(s.is_bound(server, one)))


def campaign(s: State, server: Server) -> None:
    """Start the next term as a candidate that votes for itself. An only voter need not wait."""
    term, log = s.term(server) + 1, s.log(server)
    s.logic.rule(
        "campaign only after a promise ends",
        _is_free(s, server, term) | s.is_only_voter(server, log),
    )
    _enter_term(s, server, term, server)
    s.role[server] = CANDIDATE
    s.campaign_log[server, term] = log


def grant_vote(s: State, server: Server, candidate: Server) -> None:
    """Vote for a candidate in the current term. The vote is only in memory so far."""
    term, vote, ours = s.term(server), s.vote(server), s.log(server)
    theirs = s.campaign_log[candidate, term]
    s.logic.rule("vote only on request", s.voted[candidate, term, candidate])
    s.logic.rule("vote once per term", (vote == s.logic.nobody) | (vote == candidate))
    s.logic.rule(
        "vote only for an up-to-date log",
        (theirs.term > ours.term) | ((theirs.term == ours.term) & (theirs.index >= ours.index)),
    )
    s.logic.rule("vote only after a promise ends", _is_free(s, server, term))
    _write(s, server, term, candidate, ours)


def send_vote(s: State, server: Server, write: Write) -> None:
    """Send the vote that a write holds. A candidate's vote for itself is its request for votes."""
    term, vote = s.written_term[server, write], s.written_vote[server, write]
    s.logic.given("the write holds a vote", s.has_issued(server, write) & (vote != s.logic.nobody))
    s.logic.rule("send only a durable vote", write <= s.durable[server])
    s.voted[server, term, vote] = True


def become_leader(s: State, server: Server, quorum: Servers) -> None:
    """Win an election. The candidate's own vote counts like any other, once it is durable."""
    term, log = s.term(server), s.log(server)
    s.logic.rule("only a candidate wins", s.role[server] == CANDIDATE)
    s.logic.rule("win with a quorum", s.is_quorum(quorum, log))
    s.logic.rule(
        "count only votes of this term",
        s.logic.every_server(quorum, lambda voter: s.voted[voter, term, server]),
    )
    s.role[server] = LEADER
    s.leader_log[term] = log
    s.leader_commit[term] = s.committed[server]
    s.won[server, term] = True
    s.leader[term] = server
    s.electors[term] = quorum
    s.reads_before_win[term] = s.reads


# Replication and membership changes.  §3.5, §4.1, §4.3, §5.1


def _require_leader(s: State, server: Server) -> None:
    s.logic.rule("only a leader acts as one", s.role[server] == LEADER)


def append(s: State, server: Server, entry: Entry) -> None:
    """Append an entry to the leader's log. Followers may accept it before the leader stores it.

    A configuration that is not joint has the same old and new voters. The rule about old voters
    therefore allows each step of joint consensus: from A to A, from A to the joint configuration
    of A and B, and from there to B. It does not allow a step from A to B.
    """
    term, log = s.term(server), s.log(server)
    is_configuration = entry.configuration == entry
    _require_leader(s, server)
    s.logic.rule("the entry extends the log", entry.parent == log)
    s.logic.rule("the entry has the leader's term", entry.term == term)
    s.logic.rule(
        "change the configuration only after the last one is committed",
        s.logic.implies(is_configuration, s.committed[server].contains(log.configuration)),
    )
    s.logic.rule(
        "the old voters are the voters of the last configuration",
        s.logic.implies(is_configuration, entry.old_voters == log.configuration.voters),
    )
    _write(s, server, term, s.vote(server), entry)
    s.leader_log[term] = entry


def accept(s: State, server: Server, term: Term, entry: Entry) -> None:
    """Take the log of the leader of *term* up to *entry*, from AppendEntries or a snapshot.

    Any entries that conflict with that log are deleted.
    """
    s.logic.rule("accept only in the leader's term", term == s.term(server))
    s.logic.rule("accept only the leader's entries", s.leader_log[term].contains(entry))
    s.logic.rule("truncate only on a conflict", s.logic.negate(s.log(server).contains(entry)))
    _write(s, server, s.term(server), s.vote(server), entry)
    s.role[server] = FOLLOWER


def acknowledge(s: State, server: Server, write: Write, entry: Entry) -> None:
    """Acknowledge the log up to *entry*, in the term of a write. A leader does this too."""
    term = s.written_term[server, write]
    s.logic.given("the write exists", s.has_issued(server, write))
    s.logic.rule("acknowledge only written entries", s.written_log[server, write].contains(entry))
    s.logic.rule("acknowledge only a durable write", write <= s.durable[server])
    before = s.acknowledged[server, term]
    s.acknowledged[server, term] = s.logic.choose(entry.index > before.index, entry, before)


# Committing and applying.  §3.5, §3.6.2


def _require_uncommitted(s: State, server: Server, entry: Entry) -> None:
    s.logic.rule("commit only an entry in the log", s.log(server).contains(entry))
    s.logic.rule("the entry is after the commit index", entry.index > s.committed[server].index)


def commit(s: State, server: Server, entry: Entry, quorum: Servers) -> None:
    """Advance the leader's commit index to *entry*."""
    term, log = s.term(server), s.log(server)
    _require_uncommitted(s, server, entry)
    _require_leader(s, server)
    s.logic.rule("commit only an entry of this term", entry.term == term)
    s.logic.rule("commit with a quorum", s.is_quorum(quorum, log))
    s.logic.rule(
        "count only acknowledgements of this term",
        s.logic.every_server(quorum, lambda voter: s.acknowledged[voter, term].contains(entry)),
    )
    s.committed[server] = s.leader_commit[term] = entry
    s.commits = s.commits + 1
    s.commit_entry[s.commits] = entry
    s.commit_term[s.commits] = term
    s.commit_log[s.commits] = log
    s.commit_quorum[s.commits] = quorum


def learn_commit(s: State, server: Server, entry: Entry) -> None:
    """Advance a follower's commit index to *entry*."""
    term = s.term(server)
    _require_uncommitted(s, server, entry)
    s.logic.rule(
        "stay within the leader's commit index", entry.index <= s.leader_commit[term].index
    )
    s.logic.rule("commit only entries that match the leader's", s.leader_log[term].contains(entry))
    s.committed[server] = entry
    s.role[server] = FOLLOWER


def apply(s: State, server: Server, entry: Entry) -> None:
    """Apply the log up to *entry*, or restore a snapshot that ends there.

    An entry on the disk does not count as durable if a write in flight deletes it.

    The core applies nothing until its current term is durable. The rule about the term is weaker,
    so that it also allows a snapshot that is on the disk when the server crashes.
    """
    term = s.durable_term(server)
    s.logic.rule("apply only committed entries", s.committed[server].contains(entry))
    s.logic.rule(
        "apply only entries committed by the durable term",
        (term == s.term(server)) | s.committed_in[server, term].contains(entry),
    )
    s.logic.rule(
        "apply only durable entries",
        s.logic.every_write(
            s.durable[server],
            s.issued[server],
            lambda write: s.written_log[server, write].contains(entry),
        ),
    )
    s.applied[server] = entry
    s.was_applied[entry] = True


# ReadIndex.  §6.4


def begin_read(s: State) -> None:
    """Begin a client's read, on any server. Its number is the new value of ``s.reads``."""
    s.reads = s.reads + 1
    s.commits_before_read[s.reads] = s.commits


def start_round(s: State, server: Server, read_index: Entry) -> None:
    """Start a round of heartbeats. Its number is the new value of ``s.rounds``."""
    term = s.term(server)
    _require_leader(s, server)
    s.logic.rule("read at an entry in the log", s.log(server).contains(read_index))
    s.logic.rule("read at the commit index or later", read_index.contains(s.committed[server]))
    s.logic.rule("read at an entry of this term", read_index.term == term)
    s.rounds = s.rounds + 1
    s.round_term[s.rounds] = term
    s.read_index[s.rounds] = read_index
    s.reads_before_round[s.rounds] = s.reads


def respond(s: State, server: Server) -> None:
    """Respond to a heartbeat in the current term. A leader does this too."""
    s.responded[server, s.term(server)] = s.reads


def confirm_round(s: State, server: Server, round_: Round, quorum: Servers) -> None:
    """End a round, because a quorum was still in the leader's term after its reads had begun."""
    term, reads = s.term(server), s.reads_before_round[round_]
    s.logic.given("the round has begun", (round_ >= 1) & (round_ <= s.rounds))
    _require_leader(s, server)
    s.logic.rule("the round began in this term", s.round_term[round_] == term)
    s.logic.rule("confirm with a quorum", s.is_quorum(quorum, s.log(server)))
    s.logic.rule(
        "count only responses sent after the reads began",
        s.logic.every_server(quorum, lambda voter: s.responded[voter, term] >= reads),
    )
    s.confirmed[round_] = True


def serve_read(s: State, server: Server, read: Read, round_: Round) -> None:
    """Serve a read from the state machine of any server, leader or not."""
    applied = s.applied[server]
    s.logic.given("the read has begun", (read >= 1) & (read <= s.reads))
    s.logic.rule("use a round that started after the read", read <= s.reads_before_round[round_])
    s.logic.rule("use a confirmed round", s.confirmed[round_])
    s.logic.rule("apply up to the read index first", applied.index >= s.read_index[round_].index)
    s.served[read, applied] = True


# Leases.  §3.10, §4.2.3, §6.4.1


def wait(s: State) -> None:
    """Let one unit of time pass. The unit may be as small as you like."""
    s.now = s.now + 1


def promise(s: State, server: Server, until: Time) -> None:
    """Promise the current term's leader not to vote in a later term before the time *until*.

    This is leader stickiness. Each promise may have another length, but shortens no earlier one.
    """
    before = s.promised[server, s.term(server)]
    s.promised[server, s.term(server)] = s.logic.choose(until > before, until, before)


def hand_over(s: State, server: Server) -> None:
    """Send TimeoutNow, which waives all promises to this leader."""
    _require_leader(s, server)
    s.handed_over[s.term(server)] = True


def learn_of_leader(s: State, server: Server, term: Term) -> None:
    """Learn that *term* has had a leader, which frees the server from promises to earlier ones."""
    s.logic.given("the server has reached the term", term <= s.term(server))
    s.logic.rule("a later term without a leader ends no promise", s.has_leader(term))
    s.known_leader_term[server] = term


def use_lease(s: State, server: Server, read_index: Entry, quorum: Servers) -> None:
    """Start a round that needs no heartbeats, because a quorum has promised not to vote."""
    term, log = s.term(server), s.log(server)

    def every_peer(holds: Callable[[Server], Bool]) -> Bool:
        return s.logic.every_server(quorum, lambda voter: (voter == server) | holds(voter))

    s.logic.rule("use no lease after TimeoutNow", s.logic.negate(s.handed_over[term]))
    s.logic.rule("lease with a quorum", s.is_quorum(quorum, log))
    s.logic.rule(
        "count only promises that are running",
        every_peer(lambda peer: s.promised[peer, term] > s.now),
    )
    s.logic.rule(
        "rely on no only voter",
        every_peer(lambda peer: s.logic.negate(s.is_only_voter(peer, log))),
    )
    s.logic.rule(
        "rely on no server that is the only voter at the read index",
        every_peer(lambda peer: s.logic.negate(s.is_only_voter(peer, read_index))),
    )
    start_round(s, server, read_index)
    s.leased[s.rounds] = True


def confirm_by_lease(s: State, round_: Round) -> None:
    """End a round that started under a lease. The lease may have expired since then."""
    s.logic.rule("skip heartbeats only under a lease", s.leased[round_])
    s.logic.rule(
        "commit the read index in the lease's term",
        s.leader_commit[s.round_term[round_]].contains(s.read_index[round_]),
    )
    s.confirmed[round_] = s.confirmed_by_lease[round_] = True


ACTIONS: tuple[Callable[..., None], ...] = (
    persist,
    restart,
    update_term,
    campaign,
    grant_vote,
    send_vote,
    become_leader,
    append,
    accept,
    acknowledge,
    commit,
    learn_commit,
    apply,
    begin_read,
    start_round,
    respond,
    confirm_round,
    serve_read,
    wait,
    promise,
    hand_over,
    learn_of_leader,
    use_lease,
    confirm_by_lease,
)
