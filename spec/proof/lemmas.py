"""Consequences of the invariant. The actions need them to preserve the invariant.

`outline` lists what each lemma follows from.
"""

from __future__ import annotations

from spec.proof.formulas import And, Exists, Implies, Not, Or
from spec.proof.invariants import between, has_stored, has_votes, previous_configuration
from spec.proof.logic import Bool, Commit, Entry, Read, Server, Servers, Term
from spec.proof.state import CANDIDATE, LEADER, State
from spec.proof.symbolic import constant, is_member


def overlap(one: Servers, other: Servers) -> Bool:
    """Whether the two sets have a server in common."""
    server = constant("some server", Server)
    return Exists(server, And(is_member(server, one), is_member(server, other)))


# Simple consequences.


def prefixes_were_appended(s: State, log: Entry, entry: Entry) -> Bool:
    """Every entry of a log was appended by a leader, and the terms in a log never decrease."""
    return Implies(
        And(s.was_appended(log), log.contains(entry)),
        And(s.was_appended(entry), between(1, entry.term, log.term)),
    )


def voters_stay_in_the_term(s: State, server: Server, term: Term, candidate: Server) -> Bool:
    """A server that has sent a vote never returns to an earlier term."""
    return Implies(s.voted[server, term, candidate], term <= s.term(server))


def votes_were_requested(s: State, server: Server, term: Term, candidate: Server) -> Bool:
    """A vote that was sent is for a server that requested it, with a log from an earlier term."""
    log = s.campaign_log[candidate, term]
    return Implies(
        s.voted[server, term, candidate],
        And(
            s.voted[candidate, term, candidate],
            s.was_appended(log),
            between(1, log.term, term - 1),
        ),
    )


def one_vote_is_sent(s: State, server: Server, term: Term, one: Server, other: Server) -> Bool:
    """A server sends votes to only one candidate in each term."""
    return Implies(And(s.voted[server, term, one], s.voted[server, term, other]), one == other)


def committers_stay_in_the_term(s: State, commit: Commit, server: Server) -> Bool:
    """A server in the quorum of a commit never returns to an earlier term."""
    return Implies(
        And(between(1, commit, s.commits), is_member(server, s.commit_quorum[commit])),
        s.commit_term[commit] <= s.term(server),
    )


def leaders_have_commits(s: State, commit: Commit, term: Term) -> Bool:
    """A leader has every entry that was committed in its own term or before."""
    return Implies(
        And(between(0, commit, s.commits), s.has_leader(term), s.commit_term[commit] <= term),
        s.leader_log[term].contains(s.commit_entry[commit]),
    )


def commits_are_in_one_log(s: State, one: Commit, other: Commit) -> Bool:
    """Of two committed entries, one comes before the other."""
    first, second = s.commit_entry[one], s.commit_entry[other]
    return Implies(
        And(between(0, one, s.commits), between(0, other, s.commits)),
        Or(first.contains(second), second.contains(first)),
    )


# Quorums overlap.


def quorums_overlap(s: State, log: Entry, quorum: Servers, other: Entry, others: Servers) -> Bool:
    """If each of two logs contains the other's previous configuration, their quorums overlap.

    The last configurations are then equal, or one follows the other, or both follow the same one.
    In each case there is a set of voters of which both need a majority.
    """
    return Implies(
        And(
            s.was_appended(log),
            s.was_appended(other),
            log.contains(previous_configuration(other)),
            other.contains(previous_configuration(log)),
            s.is_quorum(quorum, log),
            s.is_quorum(others, other),
        ),
        overlap(quorum, others),
    )


def quorums_meet_missing_commits(s: State, commit: Commit, log: Entry, quorum: Servers) -> Bool:
    """A quorum of a log overlaps the quorum of the first commit that the log lacks.

    It is enough that the log has the previous configuration of the leader that committed.
    """
    return Implies(
        And(
            between(1, commit, s.commits),
            s.was_appended(log),
            s.is_quorum(quorum, log),
            log.contains(previous_configuration(s.commit_log[commit])),
            Not(log.contains(s.commit_entry[commit])),
        ),
        overlap(quorum, s.commit_quorum[commit]),
    )


# Elections.


def elected_candidates_were_requested(
    s: State, candidate: Server, term: Term, quorum: Servers
) -> Bool:
    """A quorum is not empty, so a candidate that has its votes has requested them."""
    return Implies(has_votes(s, candidate, term, quorum), s.voted[candidate, term, candidate])


def elected_candidates_have_commits(
    s: State, commit: Commit, candidate: Server, term: Term, quorum: Servers
) -> Bool:
    """A candidate with a quorum of votes has every entry that was committed in an earlier term.

    Take the first commit that it lacks. Some server stored that entry and then voted for the
    candidate. No leader has overruled the entry, so the vote passed it on.
    """
    return Implies(
        And(
            has_votes(s, candidate, term, quorum),
            between(0, commit, s.commits),
            s.commit_term[commit] < term,
        ),
        s.campaign_log[candidate, term].contains(s.commit_entry[commit]),
    )


def elected_candidates_are_first(s: State, server: Server, quorum: Servers) -> Bool:
    """If a candidate has a quorum of votes, its term has no leader yet.

    A leader would also have all commits of earlier terms, so the two quorums would overlap.
    """
    term = s.term(server)
    return Implies(
        And(s.role[server] == CANDIDATE, has_votes(s, server, term, quorum)),
        Not(s.has_leader(term)),
    )


# Commits and reads.


def later_leaders_have_stored_entries(
    s: State, term: Term, server: Server, entry: Entry, quorum: Servers
) -> Bool:
    """If a quorum has stored an entry in its leader's term, all later leaders have the entry.

    Take the first leader that lacks it. No leader in between has committed anything, or that commit
    would include the entry. So the two quorums overlap, and an elector passed the entry on.
    """
    log = s.log(server)
    return Implies(
        And(
            s.role[server] == LEADER,
            log.contains(entry),
            entry.term == s.term(server),
            s.is_quorum(quorum, log),
            s.logic.every_server(quorum, lambda voter: has_stored(s, voter, entry.term, entry)),
            s.has_leader(term),
            term > entry.term,
        ),
        s.leader_log[term].contains(entry),
    )


def confirmed_leaders_are_current(
    s: State, commit: Commit, read: Read, server: Server, quorum: Servers
) -> Bool:
    """If a quorum responds to a leader after a read began, no later term had committed by then.

    Take the first commit of a later term. Some server helped with it, and so could no longer
    respond in the leader's term.
    """
    term = s.term(server)
    return Implies(
        And(
            s.role[server] == LEADER,
            s.is_quorum(quorum, s.log(server)),
            s.logic.every_server(quorum, lambda voter: s.responded[voter, term] >= read),
            read >= 1,
            between(0, commit, s.commits_before_read[read]),
        ),
        s.commit_term[commit] <= term,
    )
