"""The variables of the abstract protocol, and their initial values."""

from __future__ import annotations

from spec.proof.logic import (
    Bool,
    Commit,
    Entry,
    Logic,
    Read,
    Role,
    Round,
    Server,
    Servers,
    Term,
    Time,
    Write,
)

FOLLOWER, CANDIDATE, LEADER = range(3)


class State:
    """The state of all servers, the messages that they have sent, and a record of the run.

    Every server starts in term 1 with the initial configuration as its log. A joining server really
    starts with an empty log. It is represented in the same way, because the first entry that it
    receives is always the initial configuration.
    """

    def __init__(self, logic: Logic) -> None:
        self.logic = logic
        table, root, nobody = logic.table, logic.root, logic.nobody

        # Each server numbers its writes, and each write holds a term, a vote and a log. The last
        # issued write is the server's memory, and the last durable write is its disk. The writes
        # between them are in flight.
        self.written_term = table("written_term", (Server, Write), Term, 1)
        self.written_vote = table("written_vote", (Server, Write), Server, nobody)
        self.written_log = table("written_log", (Server, Write), Entry, root)
        self.issued = table("issued", (Server,), Write, 0)
        self.durable = table("durable", (Server,), Write, 0)

        # A server's volatile state: its role, and the entries at commitIndex and lastApplied.
        self.role = table("role", (Server,), Role, FOLLOWER)
        self.committed = table("committed", (Server,), Entry, root)
        self.applied = table("applied", (Server,), Entry, root)
        # Its commit index when it left each earlier term.
        self.committed_in = table("committed_in", (Server, Term), Entry, root)

        # Messages. They are never removed, so each can arrive late, repeatedly or not at all.
        # RequestVote: a candidate's last entry, and who has sent a vote for whom in which term.
        self.campaign_log = table("campaign_log", (Server, Term), Entry, root)
        self.voted = table("voted", (Server, Term, Server), Bool, False)
        # AppendEntries and InstallSnapshot: each term's leader, its log and its commit index,
        # and the last entry that each server has acknowledged to that leader.
        self.leader = table("leader", (Term,), Server, nobody)
        self.leader_log = table("leader_log", (Term,), Entry, root)
        self.leader_commit = table("leader_commit", (Term,), Entry, root)
        self.acknowledged = table("acknowledged", (Server, Term), Entry, root)
        # Heartbeats: how many reads had begun when a server last responded in a term.
        self.responded = table("responded", (Server, Term), Read, 0)

        # Reads and rounds of heartbeats are numbered from 1 across the cluster.
        self.reads = logic.counter("reads")
        self.rounds = logic.counter("rounds")
        self.round_term = table("round_term", (Round,), Term, 1)
        self.read_index = table("read_index", (Round,), Entry, root)
        self.reads_before_round = table("reads_before_round", (Round,), Read, 0)
        self.confirmed = table("confirmed", (Round,), Bool, False)

        # Leases. `now` is the true time. A server's promise to the leader of a term has a deadline,
        # which a crash does not change. A term is handed over once its leader has sent TimeoutNow.
        self.now = logic.counter("now")
        self.promised = table("promised", (Server, Term), Time, 0)
        self.handed_over = table("handed_over", (Term,), Bool, False)
        self.leased = table("leased", (Round,), Bool, False)
        # A term that the server knows to have had a leader, or else 1. This is volatile.
        self.known_leader_term = table("known_leader_term", (Server,), Term, 1)

        # The record of the run. The theorems and the proof refer to it, but no rule does.
        self.won = table("won", (Server, Term), Bool, False)
        self.reads_before_win = table("reads_before_win", (Term,), Read, 0)
        self.electors = table("electors", (Term,), Servers, logic.no_servers)
        self.was_applied = table("was_applied", (Entry,), Bool, False)
        self.served = table("served", (Read, Entry), Bool, False)
        self.confirmed_by_lease = table("confirmed_by_lease", (Round,), Bool, False)
        # Commits are numbered from 1 across the cluster. Commit 0 is the initial configuration.
        self.commits = logic.counter("commits")
        self.commit_entry = table("commit_entry", (Commit,), Entry, root)
        self.commit_term = table("commit_term", (Commit,), Term, 1)
        self.commit_log = table("commit_log", (Commit,), Entry, root)
        self.commit_quorum = table("commit_quorum", (Commit,), Servers, logic.no_servers)
        self.commits_before_read = table("commits_before_read", (Read,), Commit, 0)

    def term(self, server: Server) -> Term:
        """Return the term in the server's memory."""
        return self.written_term[server, self.issued[server]]

    def durable_term(self, server: Server) -> Term:
        """Return the term on the server's disk."""
        return self.written_term[server, self.durable[server]]

    def vote(self, server: Server) -> Server:
        """Return the vote in the server's memory."""
        return self.written_vote[server, self.issued[server]]

    def log(self, server: Server) -> Entry:
        """Return the log in the server's memory."""
        log: Entry = self.written_log[server, self.issued[server]]
        return log

    def holds(self, server: Server, entry: Entry) -> Bool:
        """Whether the entry is in the log in the server's memory, or in the log on its disk."""
        disk = self.written_log[server, self.durable[server]]
        return self.log(server).contains(entry) | disk.contains(entry)

    def has_issued(self, server: Server, write: Write) -> Bool:
        """Whether the server has issued the write, and has not lost it in a crash."""
        return (write >= 0) & (write <= self.issued[server])

    def has_leader(self, term: Term) -> Bool:
        """Whether a server has won the term."""
        return self.leader[term] != self.logic.nobody

    def was_appended(self, entry: Entry) -> Bool:
        """Whether the entry is the root, or the leader of its term has appended it."""
        return self.leader_log[entry.term].contains(entry)

    def is_quorum(self, servers: Servers, log: Entry) -> Bool:
        """Whether *servers* are a quorum of the last configuration in *log*.  §4.1, §4.3"""
        configuration, is_majority = log.configuration, self.logic.is_majority
        return is_majority(servers, configuration.old_voters) & is_majority(
            servers, configuration.voters
        )

    def is_only_voter(self, server: Server, log: Entry) -> Bool:
        """Whether the last configuration in *log* has no other voter, old or new."""
        configuration, every_server = log.configuration, self.logic.every_server
        is_only_old = every_server(configuration.old_voters, lambda voter: voter == server)
        return is_only_old & every_server(configuration.voters, lambda voter: voter == server)

    def is_bound(self, server: Server, term: Term) -> Bool:
        """Whether the server's promise in the term is running, and no transfer has waived it."""
        return (self.promised[server, term] > self.now) & self.logic.negate(self.handed_over[term])
