"""Tests of leadership transfer.

Unless a test says otherwise, n1 is the leader of n1, n2 and n3 in term 2, and its no-op is at index
2. The *target* is the server that is meant to become leader.

A prefix in a test's name cites the rule that it checks: `test_3_10_` is section 3.10 of the Raft
dissertation. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from huffleraft.core import (
    CancelTimer,
    Candidate,
    ClientRequested,
    Committed,
    Effect,
    Entry,
    Follower,
    HandedOver,
    Leader,
    Limits,
    NodeId,
    Outcome,
    PreVoteRequest,
    PreVoteResponse,
    ReadReady,
    ReadRequested,
    Reason,
    Rejected,
    Reply,
    RequestVoteRequest,
    RequestVoteResponse,
    ResetTimer,
    Send,
    Server,
    SnapshotTaken,
    StorageFailed,
    TimeoutNow,
    Timer,
    TimerExpired,
    Transfer,
    TransferRequested,
    Unknown,
    Vote,
)
from tests.huffleraft.core.building import (
    append,
    appended,
    ask,
    at,
    candidate,
    durable,
    entries,
    follower,
    leader,
    receive,
    refused,
    sent,
    take,
)
from tests.huffleraft.core.test_membership import (
    acked,
    ask_for,
    group,
    ready,
    restarted,
    with_learner,
)


def transfer_to(to: NodeId | None = None, *, ref: int = 9) -> TransferRequested:
    """Return a request to transfer leadership to *to*."""
    return TransferRequested(ref, to)


def outcomes(effects: tuple[Effect, ...], ref: int = 9) -> list[Outcome]:
    """Return the outcomes that *effects* report for the client request with the id *ref*."""
    return [one.outcome for one in effects if isinstance(one, Reply) and one.ref == ref]


def timeout_nows(effects: tuple[Effect, ...], to: NodeId | None = None) -> int:
    """Count the TimeoutNow messages in *effects*, optionally only those to one peer."""
    return sum(isinstance(message, TimeoutNow) for message in sent(effects, to))


def transfer(server: Server) -> Transfer | None:
    """Return the leader's pending transfer."""
    assert isinstance(server.role, Leader)
    return server.role.transfer


def with_proposal() -> Server:
    """Return the leader n1 with an unreplicated command at index 3, whose request id is 1."""
    return durable(take(ready(), ClientRequested(((1, b"x"),)))[0])


def transferring() -> Server:
    """Return n1 after it has sent TimeoutNow to n2."""
    return take(ready(), transfer_to("n2"))[0]


# Choosing the target.


def test_3_10_an_up_to_date_transfer_target_is_sent_timeout_now_immediately() -> None:
    server, effects = take(ready(), transfer_to("n3"))

    assert sent(effects) == [TimeoutNow("n1", 2)]
    assert timeout_nows(effects, "n3") == 1
    assert ResetTimer(Timer.TRANSFER) in effects
    assert transfer(server) == Transfer(9, "n3", told=True)
    assert outcomes(effects) == []


def test_3_10_a_lagging_transfer_target_is_sent_timeout_now_once_it_has_caught_up() -> None:
    server, effects = take(with_proposal(), transfer_to("n3"))
    assert timeout_nows(effects) == 0

    server, effects = acked(server, 3, "n2")
    assert (timeout_nows(effects), outcomes(effects, 1)) == (0, [Committed(3, 2)])

    server, effects = acked(server, 3, "n3")
    assert timeout_nows(effects, "n3") == 1


def test_3_10_timeout_now_is_delayed_until_every_pending_command_is_answered() -> None:
    server, _ = take(ready(), ClientRequested(((1, b"x"),)))
    server, _ = take(server, transfer_to("n2"))

    server, effects = acked(server, 3, "n2")  # a quorum of two needs our own disk
    assert (timeout_nows(effects), outcomes(effects, 1)) == (0, [])

    other, effects = acked(server, 3, "n3")  # committed, and not applied here
    assert other.commit_index == 3
    assert (timeout_nows(effects), outcomes(effects, 1)) == (0, [])

    server = durable(server)
    assert transfer(server) == Transfer(9, "n2", told=True)


def test_3_10_a_leader_replies_to_its_clients_before_it_sends_timeout_now() -> None:
    _, effects = acked(take(with_proposal(), transfer_to("n2"))[0], 3, "n2")

    kinds = [type(one).__name__ for one in effects]
    assert kinds.index("Reply") < max(i for i, kind in enumerate(kinds) if kind == "Send")
    assert timeout_nows(effects) == 1


def test_3_10_timeout_now_is_sent_only_once() -> None:
    server, effects = acked(transferring(), 2, "n2", "n2", "n3")
    assert timeout_nows(effects) == 0

    server, effects = take(server, TimerExpired(Timer.HEARTBEAT))
    assert timeout_nows(effects) == 0
    assert transfer(server) == Transfer(9, "n2", told=True)


def test_3_10_by_default_leadership_is_transferred_to_the_voter_with_the_longest_log() -> None:
    for ahead in ("n2", "n3"):
        server, _ = acked(with_proposal(), 3, ahead)

        server, effects = take(server, transfer_to())

        assert transfer(server) == Transfer(9, ahead, told=True)
        assert timeout_nows(effects, ahead) == 1


def test_3_10_leadership_is_never_transferred_to_an_unresponsive_peer() -> None:
    server = ready()
    for _ in range(2):
        server, _ = acked(server, 2, "n3")
        server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))

    assert transfer(take(server, transfer_to())[0]) == Transfer(9, "n3", told=True)
    _, effects = take(server, transfer_to("n2"))
    assert outcomes(effects) == [Rejected(Reason.TARGET_BEHIND, "n1")]


def test_3_10_leadership_can_be_transferred_to_a_peer_that_has_not_had_time_to_respond() -> None:
    server, _ = take(ready(), TimerExpired(Timer.CHECK_QUORUM))

    assert transfer(take(server, transfer_to("n2"))[0]) == Transfer(9, "n2", told=True)


def test_3_10_a_new_leader_does_not_transfer_to_a_peer_that_it_has_not_heard_from() -> None:
    server, _ = acked(leader("1:1", term=1), 2, "n2")

    assert outcomes(take(server, transfer_to("n3"))[1]) == [Rejected(Reason.TARGET_BEHIND, "n1")]
    assert transfer(take(server, transfer_to())[0]) == Transfer(9, "n2", told=True)


def test_3_10_a_leadership_transfer_to_a_peer_that_lags_too_far_is_rejected() -> None:
    server = ready(Limits(promotion_lag=1))
    for ref, index in ((1, 3), (2, 4)):
        server = durable(take(server, ClientRequested(((ref, b"x"),)))[0])
        server, _ = acked(server, index, "n3")

    _, effects = take(server, transfer_to("n2"))
    assert outcomes(effects) == [Rejected(Reason.TARGET_BEHIND, "n1")]

    server, _ = acked(server, 3, "n2")
    assert transfer(take(server, transfer_to("n2"))[0]) == Transfer(9, "n2")


def test_3_10_a_leadership_transfer_to_a_peer_that_is_receiving_a_snapshot_is_rejected() -> None:
    server = leader("1:1", "2:1", "3:1", term=1, commit=3, limits=Limits(trailing_entries=0))
    server, _ = acked(server, 4, "n3")
    server, _ = take(server, SnapshotTaken(4))
    server, _ = receive(server, refused("3:1", "1:1", term=2))

    _, effects = take(server, transfer_to("n2"))

    assert outcomes(effects) == [Rejected(Reason.TARGET_BEHIND, "n1")]
    assert transfer(take(server, transfer_to())[0]) == Transfer(9, "n3", told=True)


def test_3_10_leadership_cannot_be_transferred_to_a_learner_a_non_member_or_the_leader() -> None:
    for server, to in ((with_learner(), "n4"), (ready(), "n9"), (ready(), "n1")):
        _, effects = take(server, transfer_to(to))

        assert outcomes(effects) == [Rejected(Reason.TARGET_INVALID, "n1")]


def test_3_10_a_single_voter_cannot_transfer_leadership() -> None:
    server, _ = take(ready(), ask_for(1, "n1"))
    server, _ = acked(durable(server), 3, "n2", "n3")
    server = durable(server)
    assert server.configuration.voters == ("n1",)

    _, effects = take(server, transfer_to())

    assert outcomes(effects) == [Rejected(Reason.TARGET_INVALID, "n1")]


def test_3_10_only_a_leader_accepts_a_transfer_request() -> None:
    heard, _ = receive(follower("1:1", term=2), append("1:1", term=2))

    for server, who in ((heard, "n2"), (candidate("1:1"), None)):
        new, effects = take(server, transfer_to("n3"))

        assert (new, outcomes(effects)) == (server, [Rejected(Reason.NOT_LEADER, who)])


def test_3_10_a_transfer_is_rejected_until_the_leader_has_committed_an_entry() -> None:
    _, effects = take(leader("1:1", term=1), transfer_to("n2"))

    assert outcomes(effects) == [Rejected(Reason.NOT_READY, "n1")]


def test_3_10_a_transfer_is_rejected_during_a_membership_change() -> None:
    joint, _ = take(ready(), ask_for(1, "n1 n2"))
    final, _ = acked(durable(joint), 3, "n2")
    learning, _ = take(ready(), ask_for(1, "n1 n2 n3", "n4"))

    for server in (joint, final, learning):
        _, effects = take(server, transfer_to("n2"))

        assert outcomes(effects) == [Rejected(Reason.CHANGE_PENDING, "n1")]


# During a transfer.


def test_3_10_commands_are_rejected_during_a_transfer() -> None:
    for server in (transferring(), take(with_proposal(), transfer_to("n2"))[0]):
        new, effects = take(server, ClientRequested(((2, b"y"), (3, b"z"))))

        refusal = Rejected(Reason.TRANSFER_PENDING, "n1")
        assert [outcomes(effects, ref) for ref in (2, 3)] == [[refusal], [refusal]]
        assert new == server


def test_3_10_membership_changes_are_rejected_during_a_transfer() -> None:
    server, effects = take(transferring(), ask_for(2, "n1 n3"))

    assert outcomes(effects, 2) == [Rejected(Reason.TRANSFER_PENDING, "n1")]
    assert server == transferring()


def test_3_10_a_second_transfer_is_rejected_while_one_is_pending() -> None:
    server, effects = take(transferring(), transfer_to("n3", ref=10))

    assert outcomes(effects, 10) == [Rejected(Reason.TRANSFER_PENDING, "n1")]
    assert server == transferring()


def test_3_10_reads_are_served_during_a_transfer() -> None:
    server, _ = take(transferring(), ReadRequested((2,)))

    _, effects = receive(server, appended("2:2", 2, term=2, round_=1))

    assert ReadReady(2) in effects


# How it ends.


def test_3_10_a_transfer_is_reported_as_done_when_the_leader_sees_the_next_term() -> None:
    server, effects = receive(transferring(), targets_request(term=3))

    assert outcomes(effects) == [HandedOver("n2")]
    assert CancelTimer(Timer.TRANSFER) in effects
    assert server.vote == Vote(3, "n2")
    assert [type(one) for one in sent(effects)] == [RequestVoteResponse]


def test_3_10_a_transfer_fails_if_the_leader_is_deposed_before_sending_timeout_now() -> None:
    server, _ = take(with_proposal(), transfer_to("n2"))

    _, effects = receive(server, append("2:2", term=3, source="n3"))

    assert outcomes(effects) == [Rejected(Reason.NOT_LEADER, "n3")]
    assert outcomes(effects, 1) == [Unknown("n3")]


def test_3_10_a_leader_keeps_leading_if_its_leadership_transfer_times_out() -> None:
    waiting, _ = take(with_proposal(), transfer_to("n2"))

    server, effects = take(waiting, TimerExpired(Timer.TRANSFER))

    assert outcomes(effects) == [Rejected(Reason.TARGET_BEHIND, "n1")]
    assert server == with_proposal()
    _, effects = acked(server, 3, "n2")
    assert timeout_nows(effects) == 0


def test_3_10_a_transfer_that_expires_after_timeout_now_has_an_unknown_outcome() -> None:
    server, effects = take(transferring(), TimerExpired(Timer.TRANSFER))

    assert outcomes(effects) == [Unknown("n1")]
    assert server == ready()
    server, effects = take(server, ClientRequested(((2, b"y"),)))
    assert outcomes(effects, 2) == []
    _, effects = receive(server, targets_request(term=3))
    assert outcomes(effects, 2) == [Unknown(None)]


def test_3_10_losing_the_quorum_after_timeout_now_leaves_the_transfer_outcome_unknown() -> None:
    def deposed(server: Server) -> list[Outcome]:
        server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
        server, effects = take(server, TimerExpired(Timer.CHECK_QUORUM))
        assert isinstance(server.role, Follower)
        return outcomes(effects)

    assert deposed(transferring()) == [Unknown(None)]
    assert deposed(take(with_proposal(), transfer_to("n2"))[0]) == [
        Rejected(Reason.NOT_LEADER, None)
    ]


def test_3_10_a_leader_that_halts_answers_its_pending_transfer_request() -> None:
    failed = StorageFailed("no such disk")

    assert outcomes(take(transferring(), failed)[1]) == [Unknown(None)]
    waiting, _ = take(with_proposal(), transfer_to("n2"))
    assert outcomes(take(waiting, failed)[1]) == [Rejected(Reason.HALTED, None)]


def test_3_10_a_stale_transfer_timer_is_ignored() -> None:
    for server in (ready(), follower("1:1"), candidate("1:1")):
        assert take(server, TimerExpired(Timer.TRANSFER)) == (server, ())


# On the target.


def targets_request(*, term: int, source: NodeId = "n2") -> RequestVoteRequest:
    """Return the vote request that a server sends after it has received TimeoutNow."""
    return RequestVoteRequest(source, term, at("2:2"), leadership_transfer=True)


def following() -> Server:
    """Return n1 just after an AppendEntries from n2, the leader of term 2."""
    return durable(receive(follower("1:1", term=1), append("1:1", "2:2", term=2))[0])


def test_3_10_timeout_now_starts_an_election_without_a_pre_vote() -> None:
    server, effects = receive(following(), TimeoutNow("n2", 2))

    assert isinstance(server.role, Candidate)
    assert server.vote == Vote(3, "n1")
    wanted = RequestVoteRequest("n1", 3, at("2:2"), leadership_transfer=True)
    assert sent(effects) == [wanted, wanted]
    assert ResetTimer(Timer.ELECTION) in effects


def test_3_10_a_pre_candidate_becomes_a_candidate_on_timeout_now() -> None:
    server, _ = take(following(), TimerExpired(Timer.STICKINESS))
    server, _ = take(server, TimerExpired(Timer.ELECTION))

    server, _ = receive(server, TimeoutNow("n2", 2))

    assert isinstance(server.role, Candidate)


def test_3_10_a_duplicate_timeout_now_is_ignored() -> None:
    server, _ = receive(following(), TimeoutNow("n2", 2))

    assert receive(server, TimeoutNow("n2", 2)) == (server, ())


def test_3_10_a_timeout_now_from_an_earlier_term_is_ignored() -> None:
    server, _ = receive(following(), append("2:2", term=3, source="n3"))

    assert receive(server, TimeoutNow("n2", 2)) == (server, ())


def test_3_10_a_leader_ignores_a_stale_timeout_now() -> None:
    assert receive(ready(), TimeoutNow("n2", 1)) == (ready(), ())


def test_3_10_a_timeout_now_from_a_higher_term_also_starts_an_election() -> None:
    server, effects = receive(following(), TimeoutNow("n3", 5))

    assert server.vote == Vote(6, "n1")
    assert all(one.term == 6 for one in sent(effects))


def test_3_10_a_non_voter_ignores_timeout_now() -> None:
    log = (*entries("1:1", "2:2"), Entry(2, 3, group("n1 n2 n3", "n4")))
    learner = restarted(*log, node="n4")
    stranger = restarted(*log, node="n9")

    for server in (learner, stranger):
        assert receive(server, TimeoutNow("n1", 2)) == (server, ())


def test_3_10_a_transfer_target_that_loses_its_election_retries_with_a_pre_vote() -> None:
    server = durable(receive(following(), TimeoutNow("n2", 2))[0])

    server, effects = take(server, TimerExpired(Timer.ELECTION))
    assert sent(effects) == [PreVoteRequest("n1", 3, at("2:2"))] * 2

    _, effects = receive(server, PreVoteResponse("n3", 3, vote_granted=True))
    assert sent(effects) == [RequestVoteRequest("n1", 4, at("2:2"))] * 2


# On the other servers.


def test_3_10_a_follower_with_a_live_leader_still_votes_for_a_transfer_target() -> None:
    for server in (following(), follower("1:1", "2:2", term=2, sticky=True)):
        new, effects = receive(server, targets_request(term=3, source="n3"))

        assert sent(effects) == [RequestVoteResponse("n1", 3, vote_granted=True)]
        assert new.vote == Vote(3, "n3")


def test_3_10_a_follower_with_a_live_leader_ignores_vote_requests_outside_a_transfer() -> None:
    server = following()

    assert receive(server, ask("9:2", term=3, source="n3")) == (server, ())
    assert receive(server, PreVoteRequest("n3", 2, at("9:2"))) == (server, ())


def test_3_10_the_usual_voting_rules_apply_to_the_target_of_a_transfer() -> None:
    longer, _ = receive(following(), append("2:2", "3:2", term=2))
    _, effects = receive(longer, targets_request(term=3, source="n3"))
    assert sent(effects) == [RequestVoteResponse("n1", 3, vote_granted=False)]

    voted, _ = receive(following(), targets_request(term=3, source="n3"))
    _, effects = receive(voted, targets_request(term=3, source="n2"))
    assert sent(effects) == [RequestVoteResponse("n1", 3, vote_granted=False)]


def test_3_10_a_transfer_vote_request_from_an_earlier_term_is_rejected() -> None:
    later, _ = receive(following(), append("2:2", term=5, source="n3"))

    new, effects = receive(later, targets_request(term=3, source="n2"))

    assert new == later
    assert sent(effects) == [RequestVoteResponse("n1", 5, vote_granted=False)]


def test_3_10_a_transfer_target_requests_votes_only_after_its_own_vote_is_durable() -> None:
    _, effects = receive(following(), TimeoutNow("n2", 2))

    assert [one.after for one in effects if isinstance(one, Send)] == [2, 2]


def test_3_10_a_transfer_does_not_wait_for_the_leader_to_store_its_no_op() -> None:
    server, _ = receive(durable(candidate()), RequestVoteResponse("n2", 2, vote_granted=True))
    for peer in ("n2", "n3"):
        server, _ = receive(server, appended("1:1", 2, term=2, source=peer))

    server, effects = take(server, transfer_to("n2"))

    assert server.last_applied < server.log.last_index
    assert sent(effects) == [TimeoutNow("n1", 2)]
