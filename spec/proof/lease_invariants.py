"""The part of the inductive invariant that is about leases, and its lemmas.  §6.4.1"""

from __future__ import annotations

from spec.proof.formulas import And, Exists, Implies, Int, Not, Or
from spec.proof.invariants import between, is_overruled
from spec.proof.logic import Bool, Commit, Entry, Read, Round, Server, Servers, Term, Write
from spec.proof.read_invariants import precedes_reads
from spec.proof.state import LEADER, State
from spec.proof.symbolic import is_member

# Definitions.


def is_succeeded(s: State, term: Term, last: Term) -> Bool:
    """Whether some term after *term*, and up to *last*, has a leader."""
    later = Int("some later term")
    return Exists(later, And(term < later, later <= last, s.has_leader(later)))


def campaigned_alone(s: State, server: Server, term: Term) -> Bool:
    """Whether the server was the only voter when it campaigned in the term."""
    return s.is_only_voter(server, s.campaign_log[server, term])


def is_read_index(s: State, server: Server, entry: Entry) -> Bool:
    """Whether the server is a leader that may start a round with this read index."""
    return And(
        s.role[server] == LEADER,
        s.log(server).contains(entry),
        entry.contains(s.committed[server]),
        entry.term == s.term(server),
    )


def has_lease(s: State, server: Server, read_index: Entry, quorum: Servers) -> Bool:
    """Whether the conditions of `protocol.use_lease` hold."""
    log = s.log(server)

    def waits(voter: Server) -> Bool:
        is_alone = Or(s.is_only_voter(voter, log), s.is_only_voter(voter, read_index))
        return Or(voter == server, And(s.is_bound(voter, s.term(server)), Not(is_alone)))

    return And(
        is_read_index(s, server, read_index),
        s.is_quorum(quorum, log),
        s.logic.every_server(quorum, waits),
    )


# The invariant.


def known_leaders_exist(s: State, server: Server) -> Bool:
    """A leader that a server knows of was elected, in the server's term or before."""
    term = s.known_leader_term[server]
    return Or(term == 1, And(s.has_leader(term), term <= s.term(server)))


def votes_keep_promises(s: State, server: Server, write: Write, earlier: Term) -> Bool:
    """A server votes despite a promise only if that leader has a successor, or as an only voter."""
    term, vote = s.written_term[server, write], s.written_vote[server, write]
    return Implies(
        And(
            s.has_issued(server, write),
            vote != s.logic.nobody,
            between(1, earlier, term - 1),
            s.is_bound(server, earlier),
        ),
        Or(is_succeeded(s, earlier, term), And(vote == server, campaigned_alone(s, server, term))),
    )


def electors_keep_promises(s: State, term: Term, server: Server, earlier: Term) -> Bool:
    """No server that is bound to a leader has elected the next one, except as an only voter."""
    return Implies(
        And(
            s.has_leader(term),
            is_member(server, s.electors[term]),
            between(1, earlier, term - 1),
            s.is_bound(server, earlier),
        ),
        Or(
            is_succeeded(s, earlier, term - 1),
            And(s.leader[term] == server, campaigned_alone(s, server, term)),
        ),
    )


def wins_follow_reads(s: State, term: Term) -> Bool:
    """The reads before an election have begun."""
    return s.reads_before_win[term] <= s.reads


def wins_precede_commits(s: State, read: Read, commit: Commit) -> Bool:
    """A leader that committed before a read began was also elected before it."""
    return Implies(
        And(precedes_reads(s, commit, read, s.reads), commit >= 1),
        s.reads_before_win[s.commit_term[commit]] < read,
    )


def leased_rounds_have_started(s: State, round_: Round) -> Bool:
    """A leader started each round that uses a lease, with a read index of its own term."""
    term = s.round_term[round_]
    return Implies(
        Or(s.leased[round_], s.confirmed_by_lease[round_]),
        And(round_ <= s.rounds, term > 1, s.has_leader(term), s.read_index[round_].term == term),
    )


def stale_leases_are_overruled(s: State, round_: Round, term: Term) -> Bool:
    """If a later leader was elected before a lease read, some later leader lacks its read index."""
    return Implies(
        And(
            s.leased[round_],
            s.has_leader(term),
            term > s.round_term[round_],
            s.reads_before_win[term] < s.reads_before_round[round_],
        ),
        is_overruled(s, s.read_index[round_], term),
    )


# Lemmas.


def read_indexes_have_commits(s: State, commit: Commit, server: Server, read_index: Entry) -> Bool:
    """A read index covers every commit of the leader's term or before."""
    return Implies(
        And(
            is_read_index(s, server, read_index),
            between(0, commit, s.commits),
            s.commit_term[commit] <= s.term(server),
        ),
        read_index.contains(s.commit_entry[commit]),
    )


def one_change_follows_a_read_index(
    s: State, server: Server, read_index: Entry, entry: Entry
) -> Bool:
    """A leader's log has at most one configuration after its read index."""
    log, configuration = s.log(server), entry.configuration
    return Implies(
        And(is_read_index(s, server, read_index), log.contains(entry), entry.contains(read_index)),
        Or(configuration == log.configuration, configuration == read_index.configuration),
    )


def next_leaders_lack_leased_indexes(
    s: State, term: Term, server: Server, read_index: Entry, quorum: Servers
) -> Bool:
    """If the next leader has been elected despite a lease, it lacks the read index.

    Otherwise it campaigned with a prefix of the holder's log, so the two quorums overlap. The
    common server is bound by its promise, so it campaigned as the only voter of that prefix. But
    the lease relies on no such server.
    """
    return Implies(
        And(
            has_lease(s, server, read_index, quorum),
            s.has_leader(term),
            term > s.term(server),
            Not(is_succeeded(s, s.term(server), term - 1)),
        ),
        Not(s.leader_log[term].contains(read_index)),
    )


def later_leaders_overrule_leases(
    s: State, term: Term, server: Server, read_index: Entry, quorum: Servers
) -> Bool:
    """If any later leader has been elected despite a lease, the read index is overruled."""
    return Implies(
        And(has_lease(s, server, read_index, quorum), s.has_leader(term), term > s.term(server)),
        is_overruled(s, read_index, term),
    )


def committed_leases_were_current(s: State, round_: Round, term: Term) -> Bool:
    """If a leader commits the read index of a lease read, no later leader preceded that read.

    By Leader Completeness, the read index is not overruled.
    """
    ours = s.round_term[round_]
    is_committed = s.leader_commit[ours].contains(s.read_index[round_])
    return Implies(
        And(s.leased[round_], is_committed, s.has_leader(term), term > ours),
        s.reads_before_win[term] >= s.reads_before_round[round_],
    )
