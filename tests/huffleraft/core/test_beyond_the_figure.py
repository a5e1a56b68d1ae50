"""Tests of extensions to basic Raft: PreVote, leader stickiness, CheckQuorum and batching.

A *sticky* follower has recently heard from a leader, and therefore ignores vote requests. With
CheckQuorum, a leader steps down if a quorum stops responding. A *probe* is an AppendEntries request
that looks for the point at which a follower's log matches the leader's.

A prefix in a test's name cites the rule that it checks: `test_9_6_` is section 9.6 of the Raft
dissertation. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    CancelTimer,
    Candidate,
    ClientRequested,
    Effect,
    Follower,
    Halt,
    Leader,
    Limits,
    LogIndex,
    NodeId,
    PreCandidate,
    PreVoteRequest,
    PreVoteResponse,
    Probe,
    ReadRequested,
    Reason,
    Rejected,
    Reminder,
    Replicate,
    Reply,
    ResetTimer,
    Server,
    Timer,
    TimerExpired,
    Vote,
    recover,
)
from huffleraft.core.types import replace
from tests.huffleraft.core.building import (
    append,
    appended,
    ask,
    at,
    candidate,
    durable,
    follower,
    leader,
    receive,
    refused,
    sent,
    take,
    vote,
)


def appends(effects: tuple[Effect, ...], to: NodeId = "n2") -> list[AppendEntriesRequest]:
    """Return the AppendEntries requests to one peer in *effects*."""
    return [one for one in sent(effects, to) if isinstance(one, AppendEntriesRequest)]


def appended_to(effects: tuple[Effect, ...], to: NodeId = "n2") -> list[LogIndex]:
    """Return the indexes of all entries that are sent to one peer."""
    return [entry.index for request in appends(effects, to) for entry in request.entries]


# Elections.


def test_9_6_answering_a_pre_vote_request_does_not_change_the_server() -> None:
    server = follower("1:1", "2:1", term=2)

    same, effects = receive(server, PreVoteRequest("n2", 2, at("2:1")))
    assert sent(effects) == [PreVoteResponse("n1", 2, vote_granted=True)]
    assert same == server

    _, effects = receive(server, PreVoteRequest("n2", 2, at("1:1")))
    assert sent(effects) == [PreVoteResponse("n1", 2, vote_granted=False)]
    _, effects = receive(server, PreVoteRequest("n2", 1, at("9:1")))
    assert sent(effects) == [PreVoteResponse("n1", 2, vote_granted=False)]


def test_9_6_a_pre_candidate_keeps_its_term_until_it_has_a_quorum_of_pre_votes() -> None:
    server, effects = take(follower("1:1", term=2), TimerExpired(Timer.ELECTION))
    assert (server.vote, server.role) == (Vote(2), PreCandidate(frozenset({"n1"})))
    assert [type(one) for one in sent(effects)] == [PreVoteRequest, PreVoteRequest]

    server, _ = receive(server, PreVoteResponse("n2", 2, vote_granted=False))
    assert isinstance(server.role, PreCandidate)
    server, _ = receive(server, PreVoteResponse("n3", 2, vote_granted=True))
    assert isinstance(server.role, Candidate)


def test_9_6_a_pre_candidate_that_grants_a_vote_becomes_a_follower() -> None:
    server, _ = take(follower("1:1", term=2), TimerExpired(Timer.ELECTION))

    server, _ = receive(server, ask("1:1", term=2))

    assert server.role == Follower()


def test_4_2_3_a_follower_that_recently_heard_from_a_leader_ignores_vote_requests() -> None:
    server, effects = receive(follower("1:1", term=2), append("1:1", term=2))
    assert ResetTimer(Timer.STICKINESS) in effects

    for request in (ask("9:9", term=9, source="n3"), PreVoteRequest("n3", 9, at("9:9"))):
        assert receive(server, request) == (server, ())

    server, _ = take(server, TimerExpired(Timer.STICKINESS))
    server, _ = receive(server, ask("9:8", term=9, source="n3"))
    assert server.vote == Vote(9, "n3")


def test_4_2_3_a_leader_ignores_vote_requests() -> None:
    server = leader(term=1)

    assert receive(server, ask("9:9", term=9)) == (server, ())


def test_4_2_3_a_server_ignores_vote_requests_for_a_while_after_a_restart() -> None:
    server = follower("1:1", term=2, sticky=True)

    assert receive(server, ask("9:2", term=3)) == (server, ())


def test_4_2_3_learning_of_a_higher_term_does_not_end_leader_stickiness() -> None:
    server, _ = receive(follower("1:1", term=2), append("1:1", term=2))

    server, _ = receive(server, appended("1:1", 1, term=3))

    assert server.role == Follower(None, sticky=True)
    assert receive(server, ask("9:9", term=4)) == (server, ())


def test_4_1_responses_from_servers_outside_the_configuration_are_not_counted() -> None:
    server = candidate(term=1)

    for stranger in ("n8", "n9"):
        server, _ = receive(server, vote(term=2, source=stranger))
    assert isinstance(server.role, Candidate)

    server = leader("1:1", term=1)
    assert receive(server, appended("1:1", 2, term=2, source="n9")) == (server, ())


def test_4_1_a_server_without_a_configuration_does_not_campaign() -> None:
    empty, _ = recover("n7", 1, Limits(), Vote(), None, at("0:0"), (), 0)

    server, effects = take(empty, TimerExpired(Timer.ELECTION))

    assert server == empty
    assert effects == (ResetTimer(Timer.ELECTION),)


def test_6_2_a_leader_steps_down_if_no_majority_responds_between_two_quorum_checks() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ReadRequested((4,)))

    server, effects = take(server, TimerExpired(Timer.CHECK_QUORUM))
    assert isinstance(server.role, Leader)
    assert ResetTimer(Timer.CHECK_QUORUM) in effects

    server, effects = take(server, TimerExpired(Timer.CHECK_QUORUM))
    assert server.role == Follower()
    assert Reply(4, Rejected(Reason.NOT_LEADER, None)) in effects
    assert CancelTimer(Timer.HEARTBEAT) in effects
    assert ResetTimer(Timer.ELECTION) in effects


# Replication.


def test_10_2_2_a_leader_pipelines_appends_only_after_the_follower_has_accepted_one() -> None:
    server = leader("1:1", term=1, limits=Limits(entries_per_append=1, appends_in_flight=2))
    server, effects = take(server, ClientRequested(((1, b"a"), (2, b"b"), (3, b"c"))))
    assert not sent(effects), "only one probe is in flight"

    server, effects = receive(server, appended("1:1", 2, term=2))
    assert isinstance(server.role, Leader)
    assert dict(server.role.progress)["n2"].mode == Replicate(((3, 1), (4, 1)))
    assert dict(server.role.progress)["n3"].mode == Probe(waiting=True)
    assert [
        [entry.index for entry in one.entries]
        for one in sent(effects, "n2")
        if isinstance(one, AppendEntriesRequest)
    ] == [[3], [4]]

    server, effects = receive(server, appended("2:2", 3, term=2))
    (third,) = sent(effects, "n2")
    assert isinstance(third, AppendEntriesRequest)
    assert [entry.index for entry in third.entries] == [5]


def test_10_2_2_appends_pause_at_the_limit_of_bytes_in_flight() -> None:
    limits = Limits(entries_per_append=1, bytes_in_flight=10)
    server, _ = receive(leader("1:1", term=1, limits=limits), appended("1:1", 2, term=2))
    commands = tuple(enumerate((b"a" * 5, b"b" * 5, b"c" * 5)))

    server, effects = take(server, ClientRequested(commands))
    assert [one.entries[0].index for one in appends(effects)] == [3, 4], "10 bytes, and not 15"

    server, effects = receive(server, appended("2:2", 3, term=2))
    assert [one.entries[0].index for one in appends(effects)] == [5], "5 bytes are still in flight"


def committed_without_n2(limits: Limits) -> Server:
    """Return a leader that has committed up to index 8, while n2 has acknowledged only index 2."""
    server, _ = receive(leader("1:1", term=1, limits=limits), appended("1:1", 2, term=2))
    for ref in range(6):
        server, _ = take(server, ClientRequested(((ref, b"x" * 9),)))
        if ref == 0:
            server, _ = receive(server, appended("1:1", 2, term=2, source="n3"))
    server, _ = receive(durable(server), appended("2:2", 8, term=2, source="n3"))
    assert server.commit_index == 8
    return server


def test_10_2_2_a_peer_that_lacks_committed_entries_catches_up_in_larger_batches() -> None:
    limits = Limits(
        entries_per_append=1, catch_up_entries=4, appends_in_flight=1, bytes_per_append=10
    )
    server = committed_without_n2(limits)

    server, effects = receive(server, appended("2:2", 3, term=2))

    assert [[one.index for one in request.entries] for request in appends(effects)] == [
        [4, 5, 6, 7]
    ]

    few_bytes = replace(limits, catch_up_bytes=20)
    server, effects = receive(committed_without_n2(few_bytes), appended("2:2", 3, term=2))
    assert [[one.index for one in request.entries] for request in appends(effects)] == [[4, 5]]


def test_10_2_2_large_catch_up_batches_are_not_sent_until_the_peer_accepts_an_append() -> None:
    limits = Limits(entries_per_append=1, catch_up_entries=4, appends_in_flight=1)
    server = committed_without_n2(limits)

    _, effects = receive(server, refused("3:2", "2:2", term=2))

    assert [[one.index for one in request.entries] for request in appends(effects)] == [[3]]


def test_10_2_2_large_entries_are_not_resent_to_an_unresponsive_peer() -> None:
    server, effects = take(leader("1:1", term=1), TimerExpired(Timer.HEARTBEAT))
    assert appended_to(effects) == [2], "small entries are resent"
    server, _ = take(server, ClientRequested(((1, bytes(2000)),)))

    for _ in range(3):
        server, effects = take(server, TimerExpired(Timer.HEARTBEAT))
        assert len(appends(effects)) == 1
        assert appended_to(effects) == []
    _, effects = receive(server, appended("1:1", 1, term=2))
    assert appended_to(effects) == [2, 3]


def test_10_2_2_a_batch_that_is_not_full_is_not_sent_while_an_append_is_in_flight() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))

    server, first = take(server, ClientRequested(((1, b"a"),)))
    server, second = take(server, ClientRequested(((2, b"b"),)))
    server, third = take(server, ClientRequested(((3, b"c"),)))
    server, answered = receive(server, appended("2:2", 3, term=2))

    assert len(sent(first, "n2")) == 1
    assert not sent(second, "n2")
    assert not sent(third, "n2")
    (request,) = sent(answered, "n2")
    assert isinstance(request, AppendEntriesRequest)
    assert [entry.payload for entry in request.entries] == [b"b", b"c"]


def test_10_2_2_a_full_batch_is_sent_without_waiting_for_a_response() -> None:
    limits = Limits(entries_per_append=3, bytes_per_append=20, command_bytes=20)
    server, _ = receive(leader("1:1", term=1, limits=limits), appended("1:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b"a"),)))

    server, some = take(server, ClientRequested(((2, b"b"), (3, b"c"))))
    server, many = take(server, ClientRequested(((4, b"d"), (5, b"e"))))
    server, large = take(server, ClientRequested(((6, b"f" * 19),)))

    assert not sent(some, "n2")
    assert [[one.payload for one in request.entries] for request in appends(many)] == [
        [b"b", b"c", b"d"]
    ]
    assert [[one.size for one in request.entries] for request in appends(large)] == [[1, 19]], (
        "the batch has reached the byte limit"
    )


def test_10_2_2_a_batch_exactly_at_the_byte_limit_is_sent_without_waiting() -> None:
    limits = Limits(bytes_per_append=20, command_bytes=20)
    server, _ = receive(leader("1:1", term=1, limits=limits), appended("1:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b""),)))

    server, effects = take(server, ClientRequested(((2, b"x" * 20),)))

    assert [[one.size for one in request.entries] for request in appends(effects)] == [[20]]


def test_10_2_2_committed_entries_count_toward_a_full_batch_for_a_lagging_peer() -> None:
    limits = Limits(bytes_per_append=20, command_bytes=20)
    server, _ = receive(leader("1:1", term=1, limits=limits), appended("1:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b"a"),)))
    server, _ = take(server, ClientRequested(((2, b"b" * 10),)))
    server, _ = receive(durable(server), appended("1:1", 4, term=2, source="n3"))
    assert server.commit_index == 4

    server, effects = take(server, ClientRequested(((3, b"c" * 10),)))

    assert [[one.index for one in request.entries] for request in appends(effects)] == [[4, 5]]


def test_10_2_2_entries_queued_behind_a_lost_response_are_sent_after_the_next_heartbeat() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b"a"),)))  # its response is lost
    server, _ = take(server, ClientRequested(((2, b"b"),)))

    server, beat = take(server, TimerExpired(Timer.HEARTBEAT))
    assert [(one.prev_log_id, one.entries) for one in appends(beat)] == [(at("3:2"), ())]
    server, answered = receive(server, appended("3:2", 3, term=2))

    assert [[one.payload for one in request.entries] for request in appends(answered)] == [[b"b"]]


def test_10_2_2_a_later_response_also_acknowledges_earlier_appends() -> None:
    server = leader("1:1", term=1, limits=Limits(entries_per_append=1, appends_in_flight=2))
    server, _ = receive(server, appended("1:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b"a"), (2, b"b"), (3, b"c"), (4, b"d"))))

    server, effects = receive(server, appended("3:2", 4, term=2))

    assert [[one.index for one in request.entries] for request in appends(effects)] == [[5], [6]]


def test_10_2_2_a_new_commit_index_is_not_sent_to_a_peer_with_an_append_in_flight() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    server, _ = receive(server, appended("1:1", 2, term=2, source="n3"))
    server, _ = take(server, ClientRequested(((1, b"a"),)))

    server, committed = receive(durable(server), appended("2:2", 3, term=2, source="n3"))
    assert server.commit_index == 3
    assert [one.leader_commit for one in appends(committed, "n3")] == [3], "n3 has answered"
    assert not appends(committed, "n2"), "n2 is about to answer"

    _, alone = receive(server, appended("2:2", 3, term=2))
    assert [(one.leader_commit, one.entries) for one in appends(alone)] == [(3, ())]

    server, _ = take(server, ClientRequested(((2, b"b"),)))
    _, together = receive(server, appended("2:2", 3, term=2))
    assert [(one.leader_commit, len(one.entries)) for one in appends(together)] == [(3, 1)]


def test_3_5_a_lost_append_is_detected_by_the_next_heartbeat_and_resent() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b"lost"),)))

    server, beat = take(server, TimerExpired(Timer.HEARTBEAT))
    (request,) = sent(beat, "n2")
    assert isinstance(request, AppendEntriesRequest)
    assert request.prev_log_id == at("3:2"), "one before next_index"

    _, again = receive(server, refused("3:2", "2:2", term=2))
    (request,) = sent(again, "n2")
    assert isinstance(request, AppendEntriesRequest)
    assert [entry.payload for entry in request.entries] == [b"lost"]


def test_3_5_a_conflict_hint_lets_the_leader_and_the_follower_skip_a_whole_term() -> None:
    theirs = follower("1:1", "2:2", "3:2", "4:2", "5:2", term=3)
    _, effects = receive(theirs, append("5:3", term=3))
    (answer,) = sent(effects)
    assert isinstance(answer, AppendEntriesResponse)
    assert answer.conflict == at("5:2")

    _, effects = receive(theirs, append("4:1", term=3))
    (answer,) = sent(effects)
    assert isinstance(answer, AppendEntriesResponse)
    assert answer.conflict == at("1:1"), "no entry of term 2 can precede one of term 1"

    ours = leader("1:1", "2:1", "3:3", "4:3", "5:3", term=3)
    _, effects = receive(ours, refused("5:3", "5:2", term=4))
    (request,) = sent(effects, "n2")
    assert isinstance(request, AppendEntriesRequest)
    assert request.prev_log_id == at("2:1"), "no entry of term 3 can precede one of term 2"


def test_3_5_a_leader_ignores_a_stale_append_entries_rejection() -> None:
    server, _ = receive(leader("1:1", "2:1", term=1), appended("2:1", 3, term=2))

    late, effects = receive(server, refused("2:1", "1:1", term=2))

    assert late == server
    assert [isinstance(message, Reminder) for message in sent(effects)] == [True]


def test_3_5_an_up_to_date_peer_is_sent_the_new_commit_index_immediately() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2, source="n3"))
    assert server.commit_index == 2

    _, effects = receive(server, appended("1:1", 2, term=2, source="n2"))

    assert [
        one.leader_commit for one in sent(effects) if isinstance(one, AppendEntriesRequest)
    ] == [2]


def test_appends_respect_the_byte_limit_and_an_oversized_entry_is_sent_alone() -> None:
    limits = Limits(bytes_per_append=10, command_bytes=50)
    server, _ = receive(leader("1:1", term=1, limits=limits), appended("1:1", 2, term=2))

    commands = (b"x" * 6, b"x" * 4, b"x" * 6, b"x" * 40)
    _, effects = take(server, ClientRequested(tuple(enumerate(commands))))

    assert [
        [entry.size for entry in one.entries]
        for one in sent(effects, "n2")
        if isinstance(one, AppendEntriesRequest)
    ] == [[6, 4], [6], [40]]


def test_proposals_beyond_the_limit_of_uncommitted_bytes_are_rejected_in_order() -> None:
    server = leader("1:1", term=1, limits=Limits(uncommitted_bytes=10, command_bytes=8))

    server, effects = take(
        server, ClientRequested(((1, b"x" * 6), (2, b"x" * 9), (3, b"x" * 6), (4, b"x")))
    )

    assert effects[1:4] == (
        Reply(2, Rejected(Reason.TOO_LARGE, "n1")),
        Reply(3, Rejected(Reason.OVERLOADED, "n1")),
        Reply(4, Rejected(Reason.OVERLOADED, "n1")),
    )
    server, _ = receive(durable(server), appended("1:1", 3, term=2))
    server, effects = take(server, ClientRequested(((5, b"x" * 8),)))
    assert not any(isinstance(one, Reply) for one in effects), "a commit frees capacity"


def test_a_follower_rejects_writes_and_lease_reads_and_names_the_leader() -> None:
    server, _ = receive(follower(term=2), append("1:1", term=2))

    _, writes = take(server, ClientRequested(((1, b"x"),)))
    _, reads = take(server, ReadRequested((2,), lease=True))

    assert writes == (Reply(1, Rejected(Reason.NOT_LEADER, "n2")),)
    assert reads == (Reply(2, Rejected(Reason.NOT_LEADER, "n2")),)


def test_a_follower_halts_if_an_append_conflicts_with_a_committed_entry() -> None:
    server = follower("1:1", "2:1", term=2, commit=2)

    same, effects = receive(server, append("1:1", "2:2", term=2))

    assert same.log == server.log
    assert isinstance(effects[-1], Halt)


def test_a_follower_replies_to_its_pending_reads_before_it_halts_on_a_conflict() -> None:
    server, _ = receive(follower("1:1", "2:1", term=2, commit=2), append("2:1", term=2))
    server, _ = take(server, ReadRequested((7,)))

    _, effects = receive(server, append("1:1", "2:2", term=2, source="n3"))

    assert [one.ref for one in effects if isinstance(one, Reply)] == [7]
    assert isinstance(effects[-1], Halt)


def test_an_empty_batch_of_client_requests_changes_nothing() -> None:
    server = leader(term=1)

    assert take(server, ClientRequested(())) == (server, ())
