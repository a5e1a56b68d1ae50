"""The inductive invariant: statements that hold at the start, and that every action preserves.

`read_invariants` and `lease_invariants` have more parts, and four of the theorems are parts too.
`outline` lists them all.
"""

from __future__ import annotations

from spec.proof.formulas import And, Exists, Implies, Int, Not, Or
from spec.proof.logic import Bool, Commit, Entry, Server, Servers, Term, Write
from spec.proof.state import CANDIDATE, LEADER, State
from spec.proof.symbolic import is_member

# Definitions.


def between(first: int, number: int, last: int) -> Bool:
    """Whether *number* is in the range from *first* to *last*, inclusive."""
    return And(first <= number, number <= last)


def previous_configuration(log: Entry) -> Entry:
    """Return the configuration before the last one in the log, or the root if there is none."""
    return log.configuration.parent.configuration


def has_votes(s: State, candidate: Server, term: Term, quorum: Servers) -> Bool:
    """Whether a quorum of the candidate's configuration has sent it votes."""
    return And(
        s.is_quorum(quorum, s.campaign_log[candidate, term]),
        s.logic.every_server(quorum, lambda voter: s.voted[voter, term, candidate]),
    )


def has_stored(s: State, server: Server, term: Term, entry: Entry) -> Bool:
    """Whether the entry was on the server's disk at some time during the term."""
    write = Int("some write")
    holds = And(s.written_term[server, write] == term, s.written_log[server, write].contains(entry))
    return Exists(write, And(between(0, write, s.durable[server]), holds))


def is_committed(s: State, entry: Entry, last: Commit, *limits: Term) -> Bool:
    """Whether a commit up to *last* covers the entry. Its term is at most each of the *limits*."""
    commit = Int("some commit")
    covers = And(between(0, commit, last), s.commit_entry[commit].contains(entry))
    return Exists(commit, And(covers, *(s.commit_term[commit] <= term for term in limits)))


def is_overruled(s: State, entry: Entry, last: Term) -> Bool:
    """Whether the leader of some term after the entry's, and up to *last*, lacks the entry."""
    term = Int("some term")
    lacks = And(s.has_leader(term), Not(s.leader_log[term].contains(entry)))
    return Exists(term, And(entry.term < term, term <= last, lacks))


# Writes.


def writes_are_numbered(s: State, server: Server) -> Bool:
    """Only an issued write is durable."""
    return between(0, s.durable[server], s.issued[server])


def writes_keep_term_and_vote(s: State, server: Server, earlier: Write, later: Write) -> Bool:
    """From one write to a later one, the term rises, or it stays and any vote stays too."""
    term, later_term = s.written_term[server, earlier], s.written_term[server, later]
    vote, later_vote = s.written_vote[server, earlier], s.written_vote[server, later]
    keeps_vote = Or(vote == s.logic.nobody, vote == later_vote)
    return Implies(
        And(between(0, earlier, later), later <= s.issued[server]),
        Or(term < later_term, And(term == later_term, keeps_vote)),
    )


def writes_hold_appended_entries(s: State, server: Server, write: Write) -> Bool:
    """A written log ends in an entry that a leader appended, in the write's term or before."""
    log = s.written_log[server, write]
    return Implies(
        s.has_issued(server, write),
        And(s.was_appended(log), between(1, log.term, s.written_term[server, write])),
    )


def only_overruled_entries_are_deleted(
    s: State, server: Server, earlier: Write, later: Write, entry: Entry
) -> Bool:
    """A server keeps an entry unless a later leader lacks it."""
    return Implies(
        And(
            between(0, earlier, later),
            later <= s.issued[server],
            s.written_log[server, earlier].contains(entry),
        ),
        Or(
            s.written_log[server, later].contains(entry),
            is_overruled(s, entry, s.written_term[server, later]),
        ),
    )


# Votes.


def sent_votes_are_durable(s: State, server: Server, term: Term, candidate: Server) -> Bool:
    """A vote that was sent is in a durable write."""
    write = Int("some write")
    holds = And(s.written_term[server, write] == term, s.written_vote[server, write] == candidate)
    return Implies(
        s.voted[server, term, candidate],
        And(
            candidate != s.logic.nobody,
            Exists(write, And(between(0, write, s.durable[server]), holds)),
        ),
    )


def votes_follow_campaigns(s: State, server: Server, write: Write) -> Bool:
    """A vote is for a server that has campaigned with a log from an earlier term."""
    term, candidate = s.written_term[server, write], s.written_vote[server, write]
    log = s.campaign_log[candidate, term]
    return Implies(
        And(s.has_issued(server, write), candidate != s.logic.nobody),
        And(
            Or(candidate == server, s.voted[candidate, term, candidate]),
            s.was_appended(log),
            between(1, log.term, term - 1),
        ),
    )


def votes_pass_on_entries(
    s: State, server: Server, earlier: Write, later: Write, entry: Entry
) -> Bool:
    """A candidate has each entry that its voter had in an earlier term, unless it is overruled."""
    term, candidate = s.written_term[server, later], s.written_vote[server, later]
    return Implies(
        And(
            between(0, earlier, later),
            later <= s.issued[server],
            s.written_term[server, earlier] < term,
            s.written_log[server, earlier].contains(entry),
            candidate != s.logic.nobody,
        ),
        Or(s.campaign_log[candidate, term].contains(entry), is_overruled(s, entry, term)),
    )


def candidates_are_unchanged(s: State, server: Server) -> Bool:
    """A candidate has not won yet, and has the log that it started with."""
    term = s.term(server)
    return Implies(
        s.role[server] == CANDIDATE,
        And(
            server != s.logic.nobody,
            s.vote(server) == server,
            s.leader[term] != server,
            s.campaign_log[server, term] == s.log(server),
        ),
    )


# Leaders.


def leaders_were_elected(s: State, term: Term) -> Bool:
    """A leader had the votes of a quorum, and keeps the log that it campaigned with."""
    leader = s.leader[term]
    return Implies(
        s.has_leader(term),
        And(
            term > 1,
            s.voted[leader, term, leader],
            has_votes(s, leader, term, s.electors[term]),
            s.leader_log[term].contains(s.campaign_log[leader, term]),
        ),
    )


def winners_are_recorded(s: State, server: Server, term: Term) -> Bool:
    """A term that a server has won has a leader."""
    return Implies(s.won[server, term], s.has_leader(term))


def leaders_send_their_state(s: State, server: Server) -> Bool:
    """The messages of a term show the log and the commit index of its leader."""
    term = s.term(server)
    return Implies(
        s.role[server] == LEADER,
        And(
            s.has_leader(term),
            s.leader[term] == server,
            s.leader_log[term] == s.log(server),
            s.leader_commit[term] == s.committed[server],
        ),
    )


def leaders_only_append(s: State, term: Term, entry: Entry) -> Bool:
    """An entry in a leader's log is from its own term, or was there when it campaigned."""
    inherited = And(entry.term < term, s.campaign_log[s.leader[term], term].contains(entry))
    return Implies(
        And(s.leader_log[term].contains(entry), entry != s.logic.root),
        And(s.has_leader(term), s.was_appended(entry), Or(entry.term == term, inherited)),
    )


def electors_pass_on_entries(
    s: State, term: Term, server: Server, write: Write, entry: Entry
) -> Bool:
    """A leader has each entry that an elector had, unless an earlier leader overruled it."""
    return Implies(
        And(
            s.has_leader(term),
            is_member(server, s.electors[term]),
            s.has_issued(server, write),
            s.written_term[server, write] < term,
            s.written_log[server, write].contains(entry),
        ),
        Or(s.leader_log[term].contains(entry), is_overruled(s, entry, term - 1)),
    )


# Configurations.


def configurations_share_voters(s: State, entry: Entry) -> Bool:
    """The old voters of a configuration are the voters of the one before it."""
    return Implies(
        And(s.was_appended(entry), entry.configuration == entry, entry != s.logic.root),
        entry.old_voters == entry.parent.configuration.voters,
    )


def previous_configurations_are_committed(s: State, log: Entry) -> Bool:
    """Only the last configuration in a log can be uncommitted."""
    return Implies(
        s.was_appended(log), is_committed(s, previous_configuration(log), s.commits, log.term)
    )


# Commits.


def first_commit_is_the_root(s: State) -> Bool:
    """Commit 0 is the initial configuration."""
    return And(s.commits >= 0, s.commit_entry[0] == s.logic.root, s.commit_term[0] == 1)


def acknowledged_entries_were_stored(s: State, server: Server, term: Term) -> Bool:
    """An entry that a server acknowledged was on its disk in that term."""
    entry = s.acknowledged[server, term]
    return Or(entry == s.logic.root, has_stored(s, server, term, entry))


def leaders_commit_their_own_entries(s: State, commit: Commit) -> Bool:
    """A commit is of an entry of the leader's term, with a quorum of the leader's log."""
    entry, term, log = s.commit_entry[commit], s.commit_term[commit], s.commit_log[commit]
    return Implies(
        between(1, commit, s.commits),
        And(
            s.has_leader(term),
            entry.term == term,
            log.contains(entry),
            s.leader_log[term].contains(log),
            s.leader_commit[term].contains(entry),
            s.is_quorum(s.commit_quorum[commit], log),
        ),
    )


def commits_were_stored(s: State, commit: Commit, server: Server) -> Bool:
    """Each server in the quorum of a commit had the entry on its disk in that term."""
    return Implies(
        And(between(1, commit, s.commits), is_member(server, s.commit_quorum[commit])),
        has_stored(s, server, s.commit_term[commit], s.commit_entry[commit]),
    )


def commits_follow_configurations(s: State, commit: Commit) -> Bool:
    """When a leader commits, the previous configuration in its log is already committed."""
    previous = previous_configuration(s.commit_log[commit])
    return Implies(
        between(1, commit, s.commits), is_committed(s, previous, commit - 1, s.commit_term[commit])
    )


def leaders_send_committed_entries(s: State, term: Term) -> Bool:
    """A leader's commit index is in its log, and was committed in its term or before."""
    entry = s.leader_commit[term]
    return And(
        s.leader_log[term].contains(entry),
        Implies(s.has_leader(term), is_committed(s, entry, s.commits, term)),
    )


def commit_indexes_are_committed(s: State, server: Server) -> Bool:
    """A server's commit index is in its log, and was committed in its term or before."""
    entry = s.committed[server]
    return And(
        s.log(server).contains(entry),
        entry.contains(s.applied[server]),
        is_committed(s, entry, s.commits, s.term(server)),
    )


def earlier_commit_indexes_are_committed(s: State, server: Server, term: Term) -> Bool:
    """The commit index with which a server left a term was committed in that term or before."""
    return Implies(term >= 1, is_committed(s, s.committed_in[server, term], s.commits, term))


def applied_commits_survive_crashes(s: State, server: Server) -> Bool:
    """A server's applied entries were committed in the term on its disk, or before."""
    return is_committed(s, s.applied[server], s.commits, s.durable_term(server))


def applied_entries_are_durable(s: State, server: Server, write: Write) -> Bool:
    """A server's applied entries are on its disk and in every write in flight."""
    return Implies(
        between(s.durable[server], write, s.issued[server]),
        s.written_log[server, write].contains(s.applied[server]),
    )


def applied_entries_are_committed(s: State, entry: Entry) -> Bool:
    """Every entry that was ever applied is committed."""
    return Implies(s.was_applied[entry], is_committed(s, entry, s.commits))
