"""The outline of the proof: which facts the solver is given for each step.

The solver is slow and erratic when it is given facts that it does not need. This module therefore
names the facts for each step, and sometimes their arguments. A mistake here can make the proof
fail, but cannot make it succeed: `prover` accepts only axioms, invariants and earlier lemmas.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeAlias

from spec.proof import axioms, lemmas, protocol, theorems
from spec.proof import invariants as inv
from spec.proof import lease_invariants as leases
from spec.proof import read_invariants as reads
from spec.proof.logic import Commit, Entry, Server, Servers, Statement, Term
from spec.proof.state import State

Instance: TypeAlias = tuple[Any, ...]
"""A statement, followed by its arguments. An argument of ``...`` means all values."""


@dataclass(frozen=True)
class Lemma:
    """How to prove a statement from the invariant."""

    facts: tuple[Statement, ...] = ()
    instances: Callable[..., list[Instance]] = lambda *_: []
    """Takes the arguments of the statement, and returns more facts."""
    by_induction: bool = False
    """Whether to use induction on the first parameter, which is a natural number."""


def _configuration_of(log: Entry) -> list[Instance]:
    """Return the axioms about the last two configurations of a log."""
    last = log.configuration
    return [
        (axioms.configuration_is_last, log, ...),
        (axioms.configuration_is_last, last.parent, ...),
        (axioms.parent_is_before, last),
        (axioms.parent_is_next_to_last, last, ...),
    ]


def _elected(s: State, candidate: Server, term: Term, quorum: Servers) -> list[Instance]:
    """Return what is known about a candidate that has a quorum of votes."""
    return [
        (lemmas.elected_candidates_were_requested, candidate, term, quorum),
        (lemmas.votes_were_requested, candidate, term, candidate),
        (lemmas.elected_candidates_have_commits, ..., candidate, term, quorum),
        (inv.previous_configurations_are_committed, s.campaign_log[candidate, term]),
    ]


def _leader(s: State, server: Server) -> list[Instance]:
    """Return what is known about a leader's log."""
    return [
        (inv.leaders_send_their_state, server),
        (inv.writes_hold_appended_entries, server, s.issued[server]),
    ]


def _first_missing(commit: Commit, log: Entry, quorum: Servers) -> list[Instance]:
    """Return what is known about the first commit that a log lacks."""
    return [
        (inv.leaders_commit_their_own_entries, commit),
        (inv.commits_follow_configurations, commit),
        (lemmas.prefixes_were_appended, log, ...),
        (lemmas.quorums_meet_missing_commits, commit, log, quorum),
    ]


ALWAYS: tuple[Statement, ...] = (
    *axioms.TREE,
    inv.writes_are_numbered,
    inv.first_commit_is_the_root,
)
"""The facts that every step is given."""

TRIGGERS: dict[Statement, Callable[..., list[Any]]] = {
    axioms.prefixes_are_transitive: lambda _s, a, b, c: [a.contains(b), b.contains(c)],
    axioms.logs_do_not_branch: lambda _s, a, b, c: [a.contains(b), a.contains(c)],
    axioms.indexes_increase: lambda _s, a, b: [a.contains(b)],
    inv.leaders_only_append: lambda s, term, entry: [s.leader_log[term].contains(entry)],
    inv.only_overruled_entries_are_deleted: lambda s, server, earlier, later, entry: [
        s.written_log[server, earlier].contains(entry),
        s.written_term[server, later],
    ],
    reads.read_indexes_cover_commits: lambda s, round_, read, commit: [
        s.read_index[round_],
        s.commits_before_read[read],
        s.commit_entry[commit],
    ],
    lemmas.commits_are_in_one_log: lambda s, a, b: [s.commit_entry[a], s.commit_entry[b]],
}
"""The terms that make the solver instantiate a fact. For other facts, it chooses them itself."""

LEMMAS: dict[Statement, Lemma] = {
    lemmas.prefixes_were_appended: Lemma((inv.leaders_only_append, inv.leaders_were_elected)),
    lemmas.voters_stay_in_the_term: Lemma(
        (inv.sent_votes_are_durable, inv.writes_keep_term_and_vote)
    ),
    lemmas.votes_were_requested: Lemma((inv.sent_votes_are_durable, inv.votes_follow_campaigns)),
    lemmas.one_vote_is_sent: Lemma((inv.sent_votes_are_durable, inv.writes_keep_term_and_vote)),
    lemmas.committers_stay_in_the_term: Lemma(
        (inv.commits_were_stored, inv.writes_keep_term_and_vote)
    ),
    lemmas.leaders_have_commits: Lemma(
        (theorems.leader_completeness, inv.leaders_commit_their_own_entries)
    ),
    lemmas.commits_are_in_one_log: Lemma(
        (lemmas.leaders_have_commits, inv.leaders_commit_their_own_entries)
    ),
    lemmas.quorums_overlap: Lemma(
        (lemmas.prefixes_were_appended, axioms.majorities_intersect),
        lambda _s, log, _quorum, other, _others: [
            *_configuration_of(log),
            *_configuration_of(other),
            (inv.configurations_share_voters, log.configuration),
            (inv.configurations_share_voters, other.configuration),
        ],
    ),
    lemmas.quorums_meet_missing_commits: Lemma(
        (lemmas.commits_are_in_one_log, inv.leaders_only_append),
        lambda s, commit, log, quorum: [
            *_configuration_of(log),
            (inv.leaders_commit_their_own_entries, commit),
            (inv.previous_configurations_are_committed, log),
            (lemmas.quorums_overlap, log, quorum, s.commit_log[commit], s.commit_quorum[commit]),
        ],
    ),
    lemmas.elected_candidates_were_requested: Lemma(
        (axioms.majorities_intersect, lemmas.votes_were_requested)
    ),
    lemmas.elected_candidates_have_commits: Lemma(
        (
            inv.commits_were_stored,
            inv.sent_votes_are_durable,
            inv.writes_keep_term_and_vote,
            inv.votes_pass_on_entries,
            theorems.leader_completeness,
        ),
        lambda s, commit, candidate, term, quorum: [
            (lemmas.elected_candidates_were_requested, candidate, term, quorum),
            (lemmas.votes_were_requested, candidate, term, candidate),
            *_first_missing(commit, s.campaign_log[candidate, term], quorum),
        ],
        by_induction=True,
    ),
    lemmas.elected_candidates_are_first: Lemma(
        (lemmas.one_vote_is_sent,),
        lambda s, server, quorum: [
            (inv.candidates_are_unchanged, server),
            (inv.leaders_were_elected, term := s.term(server)),
            *_elected(s, server, term, quorum),
            *_elected(s, s.leader[term], term, s.electors[term]),
            (lemmas.quorums_overlap, s.log(server), quorum, ..., s.electors[term]),
        ],
    ),
    lemmas.later_leaders_have_stored_entries: Lemma(
        (
            lemmas.leaders_have_commits,
            inv.leaders_commit_their_own_entries,
            inv.electors_pass_on_entries,
            inv.leaders_only_append,
        ),
        lambda s, term, server, _entry, quorum: [
            *_leader(s, server),
            (inv.previous_configurations_are_committed, s.log(server)),
            (inv.leaders_were_elected, term),
            (lemmas.votes_were_requested, s.leader[term], term, s.leader[term]),
            (
                inv.previous_configurations_are_committed,
                log := s.campaign_log[s.leader[term], term],
            ),
            (lemmas.elected_candidates_have_commits, ..., s.leader[term], term, s.electors[term]),
            (lemmas.quorums_overlap, s.log(server), quorum, log, s.electors[term]),
        ],
        by_induction=True,
    ),
    lemmas.confirmed_leaders_are_current: Lemma(
        (lemmas.leaders_have_commits, reads.responders_saw_no_later_commit),
        lambda s, commit, read, server, quorum: [
            *_leader(s, server),
            (inv.leaders_were_elected, s.term(server)),
            (reads.reads_follow_commits, read),
            *_first_missing(commit, s.log(server), quorum),
        ],
        by_induction=True,
    ),
    leases.read_indexes_have_commits: Lemma(
        (lemmas.leaders_have_commits, lemmas.prefixes_were_appended),
        lambda s, commit, server, _read_index: [
            *_leader(s, server),
            (inv.leaders_commit_their_own_entries, commit),
        ],
    ),
    leases.one_change_follows_a_read_index: Lemma(
        instances=lambda s, server, read_index, entry: [
            *_leader(s, server),
            *_configuration_of(s.log(server)),
            (inv.previous_configurations_are_committed, s.log(server)),
            (leases.read_indexes_have_commits, ..., server, read_index),
            (axioms.configuration_is_last, read_index, ...),
            (axioms.configuration_is_last, entry, ...),
        ],
    ),
    leases.next_leaders_lack_leased_indexes: Lemma(
        (lemmas.voters_stay_in_the_term, lemmas.leaders_have_commits),
        lambda s, term, server, read_index, quorum: [
            *_leader(s, server),
            *_elected(s, s.leader[term], term, s.electors[term]),
            (inv.leaders_were_elected, term),
            (inv.leaders_only_append, term, read_index),
            (
                lemmas.prefixes_were_appended,
                log := s.campaign_log[s.leader[term], term],
                read_index,
            ),
            (inv.leaders_only_append, log.term, log),
            (inv.previous_configurations_are_committed, s.log(server)),
            (lemmas.quorums_overlap, s.log(server), quorum, log, s.electors[term]),
            (leases.electors_keep_promises, term, ..., s.term(server)),
            (leases.one_change_follows_a_read_index, server, read_index, log),
        ],
    ),
    leases.later_leaders_overrule_leases: Lemma(
        instances=lambda s, term, server, read_index, quorum: [
            *_leader(s, server),
            (leases.next_leaders_lack_leased_indexes, term, server, read_index, quorum),
        ],
        by_induction=True,
    ),
    leases.committed_leases_were_current: Lemma(
        (lemmas.leaders_have_commits,),
        lambda s, round_, term: [
            (leases.leased_rounds_have_started, round_),
            (leases.stale_leases_are_overruled, round_, term),
            (inv.leaders_send_committed_entries, s.round_term[round_]),
        ],
    ),
    theorems.log_matching: Lemma((inv.writes_hold_appended_entries, lemmas.prefixes_were_appended)),
    theorems.commits_never_conflict: Lemma(
        (inv.leaders_only_append, lemmas.leaders_have_commits),
        lambda _s, server, _entry: [(inv.commit_indexes_are_committed, server)],
    ),
    theorems.state_machine_safety: Lemma(
        (inv.applied_entries_are_committed, lemmas.commits_are_in_one_log)
    ),
}
"""Each lemma, in the order in which they are proved."""

INVARIANTS: dict[Statement, tuple[Statement, ...]] = {
    inv.first_commit_is_the_root: (),
    inv.writes_are_numbered: (),
    inv.writes_keep_term_and_vote: (),
    inv.writes_hold_appended_entries: (inv.leaders_only_append, lemmas.prefixes_were_appended),
    inv.only_overruled_entries_are_deleted: (
        inv.writes_hold_appended_entries,
        inv.leaders_only_append,
        lemmas.prefixes_were_appended,
    ),
    inv.sent_votes_are_durable: (),
    inv.votes_follow_campaigns: (inv.writes_hold_appended_entries, lemmas.votes_were_requested),
    inv.votes_pass_on_entries: (
        inv.writes_keep_term_and_vote,
        inv.writes_hold_appended_entries,
        inv.only_overruled_entries_are_deleted,
        inv.votes_follow_campaigns,
        inv.leaders_only_append,
        lemmas.prefixes_were_appended,
        lemmas.votes_were_requested,
    ),
    inv.candidates_are_unchanged: (inv.leaders_were_elected,),
    inv.leaders_were_elected: (lemmas.votes_were_requested,),
    inv.winners_are_recorded: (),
    inv.leaders_send_their_state: (),
    inv.leaders_only_append: (inv.leaders_were_elected, lemmas.prefixes_were_appended),
    inv.electors_pass_on_entries: (
        inv.leaders_were_elected,
        inv.sent_votes_are_durable,
        inv.writes_keep_term_and_vote,
        inv.votes_pass_on_entries,
        lemmas.voters_stay_in_the_term,
    ),
    inv.configurations_share_voters: (lemmas.prefixes_were_appended,),
    inv.previous_configurations_are_committed: (
        lemmas.prefixes_were_appended,
        inv.leaders_send_committed_entries,
    ),
    inv.acknowledged_entries_were_stored: (),
    inv.leaders_commit_their_own_entries: (),
    inv.commits_were_stored: (),
    inv.commits_follow_configurations: (),
    inv.leaders_send_committed_entries: (),
    inv.commit_indexes_are_committed: (
        inv.applied_entries_are_durable,
        inv.leaders_send_committed_entries,
        inv.leaders_only_append,
        inv.applied_commits_survive_crashes,
    ),
    inv.earlier_commit_indexes_are_committed: (inv.commit_indexes_are_committed,),
    inv.applied_commits_survive_crashes: (
        inv.writes_keep_term_and_vote,
        inv.applied_entries_are_durable,
    ),
    inv.applied_entries_are_durable: (inv.commit_indexes_are_committed,),
    inv.applied_entries_are_committed: (
        inv.commit_indexes_are_committed,
        inv.applied_entries_are_durable,
    ),
    reads.reads_follow_commits: (),
    reads.responses_follow_reads: (),
    reads.rounds_follow_reads: (),
    reads.served_reads_have_begun: (),
    reads.responders_saw_no_later_commit: (
        reads.reads_follow_commits,
        reads.responses_follow_reads,
        lemmas.committers_stay_in_the_term,
    ),
    reads.read_indexes_cover_commits: (
        reads.reads_follow_commits,
        reads.rounds_follow_reads,
        inv.leaders_commit_their_own_entries,
        lemmas.leaders_have_commits,
        lemmas.prefixes_were_appended,
    ),
    reads.confirmed_rounds_are_current: (reads.reads_follow_commits, reads.rounds_follow_reads),
    leases.known_leaders_exist: (),
    leases.votes_keep_promises: (inv.writes_keep_term_and_vote, leases.known_leaders_exist),
    leases.electors_keep_promises: (
        inv.leaders_were_elected,
        inv.sent_votes_are_durable,
        lemmas.voters_stay_in_the_term,
        leases.votes_keep_promises,
    ),
    leases.wins_follow_reads: (),
    leases.wins_precede_commits: (
        reads.reads_follow_commits,
        inv.leaders_commit_their_own_entries,
        leases.wins_follow_reads,
    ),
    leases.leased_rounds_have_started: (inv.leaders_were_elected,),
    leases.stale_leases_are_overruled: (
        reads.rounds_follow_reads,
        leases.leased_rounds_have_started,
    ),
    theorems.leases_are_exclusive: (reads.rounds_follow_reads, leases.leased_rounds_have_started),
    theorems.election_safety: (inv.winners_are_recorded,),
    theorems.leader_completeness: (inv.leaders_were_elected,),
    theorems.reads_are_fresh: (
        reads.reads_follow_commits,
        reads.served_reads_have_begun,
        reads.read_indexes_cover_commits,
        reads.confirmed_rounds_are_current,
        lemmas.commits_are_in_one_log,
    ),
}
"""Each part of the invariant, and the other facts that are needed to preserve it."""

ACTION_FACTS: dict[Callable[..., None], Callable[..., list[Instance]]] = {
    protocol.campaign: lambda _s, server: [(lemmas.voters_stay_in_the_term, server, ..., ...)],
    protocol.become_leader: lambda s, server, quorum: [
        (inv.candidates_are_unchanged, server),
        (inv.leaders_only_append, s.term(server), ...),
        (lemmas.elected_candidates_were_requested, server, s.term(server), quorum),
        (lemmas.votes_were_requested, server, s.term(server), server),
        (lemmas.elected_candidates_have_commits, ..., server, s.term(server), quorum),
        (lemmas.elected_candidates_are_first, server, quorum),
        (inv.commit_indexes_are_committed, server),
    ],
    protocol.append: lambda s, server, entry: [
        *_leader(s, server),
        (inv.leaders_were_elected, s.term(server)),
        (axioms.parent_is_before, entry),
        (axioms.parent_is_next_to_last, entry, ...),
    ],
    protocol.accept: lambda _s, server, _term, entry: [
        (inv.commit_indexes_are_committed, server),
        (theorems.commits_never_conflict, server, entry),
    ],
    protocol.apply: lambda s, server, _entry: [
        (inv.commit_indexes_are_committed, server),
        (inv.writes_hold_appended_entries, server, s.durable[server]),
        (inv.earlier_commit_indexes_are_committed, server, s.durable_term(server)),
    ],
    protocol.commit: lambda s, server, entry, quorum: [
        *_leader(s, server),
        (inv.commit_indexes_are_committed, server),
        (inv.acknowledged_entries_were_stored, ..., s.term(server)),
        (inv.previous_configurations_are_committed, s.log(server)),
        (lemmas.later_leaders_have_stored_entries, ..., server, entry, quorum),
    ],
    protocol.start_round: lambda s, server, _read_index: _leader(s, server),
    protocol.confirm_round: lambda _s, server, _round, quorum: [
        (lemmas.confirmed_leaders_are_current, ..., ..., server, quorum)
    ],
    protocol.serve_read: lambda _s, server, _read, _round: [
        (inv.commit_indexes_are_committed, server)
    ],
    protocol.use_lease: lambda s, server, read_index, quorum: [
        *_leader(s, server),
        (leases.later_leaders_overrule_leases, ..., server, read_index, quorum),
    ],
    protocol.confirm_by_lease: lambda _s, round_: [
        (inv.leaders_commit_their_own_entries, ...),
        (leases.wins_precede_commits, ..., ...),
        (leases.leased_rounds_have_started, round_),
        (leases.committed_leases_were_current, round_, ...),
    ],
}
"""More facts for all steps about an action. Each function takes the action's arguments."""
