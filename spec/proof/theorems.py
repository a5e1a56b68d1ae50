"""The theorems. Each holds in every reachable state, for all values of its parameters.

The first four are from Figure 3.2.
"""

from __future__ import annotations

from spec.proof.logic import Bool, Commit, Entry, Read, Round, Server, Statement, Term
from spec.proof.state import State


def election_safety(s: State, one: Server, other: Server, term: Term) -> Bool:
    """At most one server wins each term."""
    return s.logic.implies(s.won[one, term] & s.won[other, term], one == other)


def log_matching(s: State, server: Server, ours: Entry, peer: Server, theirs: Entry) -> Bool:
    """If two servers' logs have an entry with the same index and term, they are equal up to it.

    An entry represents the log that ends with it, so equal entries have equal logs before them.
    """
    are_held = s.holds(server, ours) & s.holds(peer, theirs)
    same_position = (ours.index == theirs.index) & (ours.term == theirs.term)
    return s.logic.implies(are_held & same_position, ours == theirs)


def leader_completeness(s: State, commit: Commit, term: Term) -> Bool:
    """A committed entry is in the log of the leader of every later term."""
    is_later = s.has_leader(term) & (s.commit_term[commit] < term)
    return s.logic.implies(
        (commit >= 0) & (commit <= s.commits) & is_later,
        s.leader_log[term].contains(s.commit_entry[commit]),
    )


def state_machine_safety(s: State, one: Entry, other: Entry) -> Bool:
    """Of any two logs that servers have ever applied, one is a prefix of the other."""
    return s.logic.implies(
        s.was_applied[one] & s.was_applied[other], one.contains(other) | other.contains(one)
    )


def commits_never_conflict(s: State, server: Server, entry: Entry) -> Bool:
    """New entries from the current leader never conflict with a server's committed entries.

    The core halts on such a conflict, so this shows that a correct cluster never causes one.
    """
    is_new = s.logic.negate(s.log(server).contains(entry))
    return s.logic.implies(
        s.leader_log[s.term(server)].contains(entry) & is_new, entry.contains(s.committed[server])
    )


def reads_are_fresh(s: State, read: Read, applied: Entry, commit: Commit) -> Bool:
    """A read, with or without a lease, sees every entry that was committed before it began."""
    return s.logic.implies(
        s.served[read, applied] & (commit >= 0) & (commit <= s.commits_before_read[read]),
        applied.contains(s.commit_entry[commit]),
    )


def leases_are_exclusive(s: State, round_: Round, term: Term) -> Bool:
    """If a lease confirms a read, no later term had a leader when the read began."""
    return s.logic.implies(
        s.confirmed_by_lease[round_] & s.has_leader(term) & (term > s.round_term[round_]),
        s.reads_before_win[term] >= s.reads_before_round[round_],
    )


THEOREMS: tuple[Statement, ...] = (
    election_safety,
    log_matching,
    leader_completeness,
    state_machine_safety,
    commits_never_conflict,
    reads_are_fresh,
    leases_are_exclusive,
)
