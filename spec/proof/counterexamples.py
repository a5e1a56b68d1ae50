"""For each rule of the protocol, a run that violates a theorem if only that rule is left out.

Each run starts in the initial state, with the voters a, b and c unless it names others.
"""

from __future__ import annotations

from collections.abc import Callable

from spec.proof import protocol
from spec.proof.logic import Entry, Statement
from spec.proof.runs import Counterexample, Run, Script
from spec.proof.theorems import (
    commits_never_conflict,
    election_safety,
    leader_completeness,
    leases_are_exclusive,
    log_matching,
    reads_are_fresh,
    state_machine_safety,
)

COUNTEREXAMPLES: dict[str, Counterexample] = {}


def _without(rule: str, theorem: Statement, voters: str = "abc") -> Callable[[Script], Script]:
    def register(script: Script) -> Script:
        COUNTEREXAMPLES[rule] = Counterexample(rule, theorem, voters, script)
        return script

    return register


def _diverge(run: Run) -> tuple[Entry, Entry]:
    """Leave an entry of term 2 on a's disk, while b commits another in term 3. Return both."""
    run.elect("a", 2, "b")
    stale = run.append("a")
    run.sync("a")
    run.elect("b", 3, "c")
    committed = run.commit("b", "bc")
    run.apply("b", committed)
    return stale, committed


def _depose(run: Run) -> Entry:
    """Let b commit in term 3, while a still leads term 2. Return the last entry that a applied."""
    run.elect("a", 2, "b")
    entry = run.commit("a", "ab")
    run.apply("a", entry)
    run.do(protocol.respond, "b")
    run.elect("b", 3, "c")
    run.commit("b", "bc")
    run.do(protocol.begin_read)
    return entry


# Elections.


@_without("terms only increase", election_safety)
def _entering_a_term_again_erases_the_vote(run: Run) -> None:
    run.elect("a", 2, "b")
    run.do(protocol.update_term, "b", 2)
    run.elect("c", 2, "b")


@_without("vote only on request", leader_completeness)
def _a_candidate_loses_its_log_and_keeps_the_votes(run: Run) -> None:
    run.elect("a", 2, "b")
    run.accept("c", "a", run.commit("a", "ab"))
    run.do(protocol.campaign, "c")
    run.vote("b", "c")
    run.do(protocol.restart, "c", run.root)
    run.campaign("c", 3)
    run.do(protocol.become_leader, "c", "bc")


@_without("vote once per term", election_safety)
def _a_server_votes_twice(run: Run) -> None:
    run.elect("a", 2, "b")
    run.elect("c", 2, "b")


@_without("vote only for an up-to-date log", leader_completeness)
def _a_server_without_the_entry_wins(run: Run) -> None:
    run.elect("a", 2, "b")
    run.commit("a", "ab")
    run.elect("c", 3, "b")


@_without("send only a durable vote", election_safety)
def _a_crash_erases_a_vote(run: Run) -> None:
    run.campaign("a", 2)
    run.enter("b", 2)
    run.do(protocol.grant_vote, "b", "a")
    run.do(protocol.send_vote, "b", run.s.issued["b"])
    run.do(protocol.become_leader, "a", "ab")
    run.do(protocol.restart, "b", run.root)
    run.elect("c", 2, "b")


@_without("only a candidate wins", state_machine_safety)
def _a_restarted_leader_resumes_its_term(run: Run) -> None:
    run.elect("a", 2, "b")
    run.apply("b", run.commit("a", "bc"))
    run.do(protocol.restart, "a", run.root)
    run.do(protocol.become_leader, "a", "ab")
    run.append("a")
    run.apply("a", run.commit("a", "ac"))


@_without("win with a quorum", election_safety)
def _a_candidate_wins_alone(run: Run) -> None:
    run.elect("a", 2, "b")
    run.elect("c", 2, "")


@_without("count only votes of this term", election_safety)
def _a_vote_counts_again_in_the_next_term(run: Run) -> None:
    run.elect("a", 2, "b")
    run.elect("c", 3, "b")
    run.campaign("a", 3)
    run.do(protocol.become_leader, "a", "ab")


# Replication and membership changes.


@_without("only a leader acts as one", state_machine_safety)
def _a_follower_appends_and_commits(run: Run) -> None:
    run.elect("a", 2, "b")
    run.apply("a", run.commit("a", "ab"))
    run.enter("c", 2)
    run.append("c")
    run.apply("c", run.commit("c", "bc"))


@_without("the entry extends the log", log_matching)
def _a_leader_overwrites_its_own_entry(run: Run) -> None:
    run.elect("a", 2, "b")
    run.replicate("a", run.append("a"), "b")
    run.do(protocol.append, "a", run.entry(run.root, 2))


@_without("the entry has the leader's term", log_matching)
def _a_leader_appends_with_the_term_of_its_predecessor(run: Run) -> None:
    run.elect("a", 2, "b")
    run.append("a")
    run.elect("b", 3, "c")
    run.do(protocol.append, "b", run.entry(run.root, 2))


@_without("change the configuration only after the last one is committed", leader_completeness)
def _a_leader_leaves_the_joint_configuration_at_once(run: Run) -> None:
    run.elect("a", 2, "b")
    run.append("a", "a", old_voters="abc")
    run.commit("a", "a", run.append("a", "a"))
    run.elect("b", 3, "c")


@_without("the old voters are the voters of the last configuration", leader_completeness)
def _a_leader_skips_the_joint_configuration(run: Run) -> None:
    run.elect("a", 2, "b")
    run.commit("a", "a", run.append("a", "a"))
    run.elect("b", 3, "c")


@_without("accept only in the leader's term", leader_completeness)
def _a_deposed_leader_overwrites_an_entry(run: Run) -> None:
    stale, _ = _diverge(run)
    run.do(protocol.accept, "c", 2, stale)
    run.elect("a", 4, "c")


@_without("accept only the leader's entries", leader_completeness)
def _an_entry_from_elsewhere_overwrites_an_entry(run: Run) -> None:
    stale, _ = _diverge(run)
    run.do(protocol.accept, "c", 3, stale)
    run.elect("a", 4, "c")


@_without("truncate only on a conflict", leader_completeness)
def _a_late_request_shortens_a_log(run: Run) -> None:
    run.elect("a", 2, "b")
    first = run.append("a")
    run.commit("a", "ab")
    run.do(protocol.accept, "b", 2, first)
    run.elect("b", 3, "c")


@_without("acknowledge only written entries", leader_completeness)
def _a_server_acknowledges_an_entry_that_it_lacks(run: Run) -> None:
    run.elect("a", 2, "b")
    entry = run.append("a")
    run.replicate("a", entry, "a")
    run.do(protocol.acknowledge, "b", run.sync("b"), entry)
    run.do(protocol.commit, "a", entry, "ab")
    run.elect("c", 3, "b")


@_without("acknowledge only a durable write", leader_completeness)
def _a_leader_counts_itself_before_its_write(run: Run) -> None:
    run.elect("a", 2, "b")
    entry = run.append("a")
    run.replicate("a", entry, "b")
    run.do(protocol.acknowledge, "a", run.s.issued["a"], entry)
    run.do(protocol.commit, "a", entry, "ab")
    run.do(protocol.restart, "a", run.root)
    run.elect("c", 3, "a")


# Committing and applying.


@_without("commit only an entry in the log", commits_never_conflict)
def _a_follower_commits_past_the_end_of_its_log(run: Run) -> None:
    run.elect("a", 2, "b")
    run.append("a")
    entry = run.commit("a", "ab")
    run.enter("c", 2)
    run.do(protocol.learn_commit, "c", entry)


@_without("the entry is after the commit index", reads_are_fresh)
def _a_late_acknowledgement_lowers_the_commit_index(run: Run) -> None:
    run.elect("a", 2, "b")
    first = run.commit("a", "ab")
    run.apply("a", first)
    run.commit("a", "ab")
    run.commit("a", "ab", first)
    run.do(protocol.begin_read)
    run.confirm("a", first, "ab")
    run.serve("a")


@_without("commit only an entry of this term", leader_completeness)
def _figure_8(run: Run) -> None:
    run.elect("a", 2, "b")
    old = run.append("a")
    run.elect("c", 3, "b")
    run.append("c")
    run.elect("a", 4, "b")
    run.commit("a", "ab", old)
    run.elect("c", 5, "b")


@_without("commit with a quorum", leader_completeness)
def _a_joint_configuration_commits_without_the_old_voters(run: Run) -> None:
    run.elect("a", 2, "b")
    run.commit("a", "ad", run.append("a", "ade", old_voters="abc"))
    run.elect("b", 3, "c")


@_without("count only acknowledgements of this term", leader_completeness)
def _a_leader_counts_a_server_that_has_not_responded(run: Run) -> None:
    run.elect("a", 2, "b")
    entry = run.append("a")
    run.replicate("a", entry, "a")
    run.do(protocol.commit, "a", entry, "ab")
    run.elect("c", 3, "b")


@_without("stay within the leader's commit index", state_machine_safety)
def _a_follower_commits_all_that_it_receives(run: Run) -> None:
    run.elect("a", 2, "b")
    entry = run.append("a")
    run.replicate("a", entry, "b")
    run.apply("b", entry)
    run.do(protocol.restart, "a", run.root)
    run.elect("c", 3, "a")
    run.apply("c", run.commit("c", "ac"))


@_without("commit only entries that match the leader's", state_machine_safety)
def _a_follower_commits_its_stale_entry(run: Run) -> None:
    stale, _ = _diverge(run)
    run.enter("a", 3)
    run.sync("a")
    run.apply("a", stale)


@_without("apply only committed entries", state_machine_safety)
def _a_server_applies_its_stale_entry(run: Run) -> None:
    stale, _ = _diverge(run)
    run.do(protocol.apply, "a", stale)


@_without("apply only durable entries", state_machine_safety)
def _a_crash_restores_a_stale_entry_at_an_applied_index(run: Run) -> None:
    stale, committed = _diverge(run)
    run.enter("a", 3)
    run.sync("a")
    run.accept("a", "b", committed)
    run.apply("a", committed)
    run.do(protocol.restart, "a", stale)


@_without("apply only entries committed by the durable term", state_machine_safety, voters="abcde")
def _a_server_restarts_in_a_term_before_the_commit(run: Run) -> None:
    run.elect("a", 2, "bc")
    entry = run.append("a")
    run.replicate("a", entry, "b")
    run.elect("e", 3, "cd")
    stale = run.append("e")
    run.elect("a", 4, "cd")
    run.commit("a", "acd")
    run.enter("b", 4)
    run.apply("b", entry)
    run.do(protocol.restart, "b", entry)
    run.replicate("e", stale, "b")
    run.do(protocol.restart, "b", stale)


@_without("recover only what was applied", state_machine_safety)
def _a_restarted_server_applies_its_whole_log(run: Run) -> None:
    stale, _ = _diverge(run)
    run.do(protocol.restart, "a", stale)


# ReadIndex.


@_without("read at an entry in the log", reads_are_fresh)
def _a_new_leader_takes_an_inherited_entry_for_its_own(run: Run) -> None:
    run.elect("a", 2, "b")
    run.apply("a", run.commit("a", "ab"))
    run.commit("a", "ab")
    run.elect("b", 3, "c")
    run.do(protocol.begin_read)
    run.confirm("b", run.entry(run.root, 3), "bc")
    run.serve("a")


@_without("read at the commit index or later", reads_are_fresh)
def _the_read_index_is_the_first_entry_of_the_term(run: Run) -> None:
    run.elect("a", 2, "b")
    first = run.commit("a", "ab")
    run.apply("a", first)
    run.commit("a", "ab")
    run.do(protocol.begin_read)
    run.confirm("a", first, "ab")
    run.serve("a")


@_without("read at an entry of this term", reads_are_fresh)
def _a_new_leader_trusts_its_commit_index(run: Run) -> None:
    run.elect("a", 2, "b")
    run.commit("a", "ab")
    run.elect("b", 3, "c")
    run.do(protocol.begin_read)
    run.confirm("b", run.s.committed["b"], "bc")
    run.serve("b")


@_without("the round began in this term", reads_are_fresh)
def _a_reelected_leader_confirms_a_round_of_its_first_term(run: Run) -> None:
    run.do(protocol.start_round, "a", _depose(run))
    run.accept("a", "b", run.s.log("b"))
    run.elect("a", 4, "b")
    run.do(protocol.respond, "a")
    run.do(protocol.respond, "b")
    run.do(protocol.confirm_round, "a", run.s.rounds, "ab")
    run.serve("a")


@_without("confirm with a quorum", reads_are_fresh)
def _a_deposed_leader_confirms_alone(run: Run) -> None:
    run.confirm("a", _depose(run), "a")
    run.serve("a")


@_without("count only responses sent after the reads began", reads_are_fresh)
def _a_deposed_leader_counts_an_old_response(run: Run) -> None:
    run.do(protocol.start_round, "a", _depose(run))
    run.do(protocol.respond, "a")
    run.do(protocol.confirm_round, "a", run.s.rounds, "ab")
    run.serve("a")


@_without("use a round that started after the read", reads_are_fresh)
def _a_read_uses_an_old_round(run: Run) -> None:
    run.elect("a", 2, "b")
    first = run.commit("a", "ab")
    run.apply("a", first)
    run.confirm("a", first, "ab")
    run.commit("a", "ab")
    run.do(protocol.begin_read)
    run.serve("a")


@_without("use a confirmed round", reads_are_fresh)
def _a_deposed_leader_does_not_wait_for_responses(run: Run) -> None:
    run.do(protocol.start_round, "a", _depose(run))
    run.serve("a")


@_without("apply up to the read index first", reads_are_fresh)
def _a_lagging_follower_serves_at_once(run: Run) -> None:
    run.elect("a", 2, "b")
    entry = run.commit("a", "ab")
    run.do(protocol.begin_read)
    run.confirm("a", entry, "ab")
    run.serve("c")


# Leases.


def _lease(run: Run) -> None:
    """Let a lead term 2, with a lease that relies on b's promise."""
    run.elect("a", 2, "b")
    run.commit("a", "abc")
    run.promise("b")


def _read_after_election(run: Run, winner: str, voters: str) -> None:
    """Let the *winner* commit in term 3, and then let a serve a lease read."""
    run.elect(winner, 3, voters)
    run.commit(winner, winner + voters)
    run.read_by_lease("a", "ab")


def _leave_b_alone(run: Run) -> Entry:
    """Let a make b the only voter, during a lease. Return that uncommitted configuration."""
    _lease(run)
    run.commit("a", "ab", run.append("a", "b", old_voters="abc"))
    alone = run.append("a", "b")
    run.replicate("a", alone, "ab")
    return alone


@_without("campaign only after a promise ends", leases_are_exclusive)
def _a_follower_campaigns_during_a_lease(run: Run) -> None:
    _lease(run)
    _read_after_election(run, "b", "c")


@_without("vote only after a promise ends", reads_are_fresh)
def _a_restarted_follower_forgets_its_promise(run: Run) -> None:
    _lease(run)
    run.do(protocol.restart, "b", run.root)
    _read_after_election(run, "c", "b")


@_without("a later term without a leader ends no promise", reads_are_fresh)
def _a_candidates_term_ends_stickiness(run: Run) -> None:
    _lease(run)
    run.enter("b", 3)
    run.do(protocol.learn_of_leader, "b", 3)
    _read_after_election(run, "c", "b")


@_without("use no lease after TimeoutNow", reads_are_fresh)
def _a_lease_outlives_a_transfer(run: Run) -> None:
    _lease(run)
    run.do(protocol.hand_over, "a")
    _read_after_election(run, "c", "b")


@_without("lease with a quorum", reads_are_fresh)
def _a_lease_outlives_its_configuration(run: Run) -> None:
    _lease(run)
    run.commit("a", "acd", run.append("a", "acd", old_voters="abc"))
    run.commit("a", "acd", run.append("a", "acd"))
    _read_after_election(run, "c", "d")


@_without("count only promises that are running", reads_are_fresh)
def _a_leaders_clock_is_too_slow(run: Run) -> None:
    _lease(run)
    run.do(protocol.wait)
    _read_after_election(run, "c", "b")


@_without("rely on no only voter", reads_are_fresh)
def _an_only_voter_campaigns_at_once(run: Run) -> None:
    _leave_b_alone(run)
    _read_after_election(run, "b", "")


@_without("rely on no server that is the only voter at the read index", reads_are_fresh)
def _a_removed_leader_adds_itself_again(run: Run) -> None:
    run.commit("a", "b", _leave_b_alone(run))
    run.append("a", "ab", old_voters="b")
    _read_after_election(run, "b", "")


@_without("skip heartbeats only under a lease", reads_are_fresh)
def _a_deposed_leader_reads_without_a_lease(run: Run) -> None:
    run.do(protocol.start_round, "a", _depose(run))
    run.do(protocol.confirm_by_lease, run.s.rounds)
    run.serve("a")


@_without("commit the read index in the lease's term", leases_are_exclusive, voters="b")
def _a_crash_makes_a_server_the_only_voter_again(run: Run) -> None:
    run.elect("b", 2, "")
    run.accept("a", "b", run.append("b", "ab", old_voters="b"))
    run.do(protocol.restart, "b", run.root)
    run.elect("a", 3, "b")
    run.promise("b")
    run.elect("b", 4, "")
    run.do(protocol.begin_read)
    run.do(protocol.use_lease, "a", run.append("a"), "ab")
    run.do(protocol.confirm_by_lease, run.s.rounds)
