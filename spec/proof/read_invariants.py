"""The part of the inductive invariant that is about ReadIndex.  §6.4"""

from __future__ import annotations

from spec.proof.formulas import And, Implies
from spec.proof.invariants import between
from spec.proof.logic import Bool, Commit, Entry, Read, Round, Server, Term
from spec.proof.state import State
from spec.proof.symbolic import is_member


def precedes_reads(s: State, commit: Commit, read: Read, last: Read) -> Bool:
    """Whether the commit happened before the read began, and the read is not after *last*."""
    return And(between(1, read, last), between(0, commit, s.commits_before_read[read]))


def reads_follow_commits(s: State, read: Read) -> Bool:
    """The commits before a read have happened."""
    return s.commits_before_read[read] <= s.commits


def responses_follow_reads(s: State, server: Server, term: Term) -> Bool:
    """The reads before a response have begun."""
    return s.responded[server, term] <= s.reads


def rounds_follow_reads(s: State, round_: Round) -> Bool:
    """The reads before a round have begun, and a confirmed round has started."""
    return And(
        s.reads_before_round[round_] <= s.reads, Implies(s.confirmed[round_], round_ <= s.rounds)
    )


def served_reads_have_begun(s: State, read: Read, applied: Entry) -> Bool:
    """A read that was served has begun."""
    return Implies(s.served[read, applied], read <= s.reads)


def responders_saw_no_later_commit(
    s: State, server: Server, term: Term, read: Read, commit: Commit
) -> Bool:
    """A server that helped to commit before a read does not respond to it in an earlier term."""
    return Implies(
        And(
            precedes_reads(s, commit, read, s.responded[server, term]),
            commit >= 1,
            is_member(server, s.commit_quorum[commit]),
        ),
        s.commit_term[commit] <= term,
    )


def read_indexes_cover_commits(s: State, round_: Round, read: Read, commit: Commit) -> Bool:
    """A round's read index covers each commit before its reads, except those of later terms."""
    return Implies(
        And(
            precedes_reads(s, commit, read, s.reads_before_round[round_]),
            s.commit_term[commit] <= s.round_term[round_],
        ),
        s.read_index[round_].contains(s.commit_entry[commit]),
    )


def confirmed_rounds_are_current(s: State, round_: Round, read: Read, commit: Commit) -> Bool:
    """No leader of a later term had committed before the reads of a confirmed round began."""
    return Implies(
        And(s.confirmed[round_], precedes_reads(s, commit, read, s.reads_before_round[round_])),
        s.commit_term[commit] <= s.round_term[round_],
    )
