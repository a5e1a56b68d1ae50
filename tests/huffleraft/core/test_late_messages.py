"""Tests of messages that arrive late, twice or out of order.

A prefix in a test's name cites the rule that it checks: `test_9_6_` is section 9.6 of the Raft
dissertation, and `test_w14_` is rule W14 of this project's contract for durability and reads.
docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from dataclasses import replace

from huffleraft.core import (
    AppendEntriesRequest,
    CancelTimer,
    Candidate,
    ClientRequested,
    EntryId,
    Halt,
    HaltCause,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Leader,
    PreCandidate,
    PreVoteResponse,
    Probe,
    Progress,
    ReadReady,
    ReadRequested,
    Reason,
    Rejected,
    Reply,
    Server,
    Snapshot,
    Timer,
    TimerExpired,
    Unknown,
)
from huffleraft.core.progress import refused as after_refusal
from tests.huffleraft.core.building import (
    append,
    appended,
    at,
    candidate,
    durable,
    follower,
    leader,
    receive,
    refused,
    sent,
    take,
)


def progress_of(server: Server, peer: str) -> Progress:
    """Return the leader's progress record for *peer*."""
    assert isinstance(server.role, Leader)
    return dict(server.role.progress)[peer]


def test_9_6_a_pre_vote_from_an_earlier_term_is_not_counted() -> None:
    server, _ = take(follower("1:1", term=3), TimerExpired(Timer.ELECTION))

    server, effects = receive(server, PreVoteResponse("n2", 2, vote_granted=True))

    assert (server.role, effects) == (PreCandidate(frozenset({"n1"})), ())


def test_9_6_a_candidate_ignores_a_late_pre_vote() -> None:
    server = candidate("1:1", term=1)

    server, effects = receive(server, PreVoteResponse("n3", 2, vote_granted=True))

    assert (server.role, effects) == (Candidate(frozenset({"n1"})), ())
    assert server.current_term == 2


def test_3_5_an_append_response_from_an_earlier_term_is_ignored() -> None:
    server = leader("1:1", "2:1", "3:1", term=3)

    same, effects = receive(server, appended("2:1", 3, term=2))

    assert (same, effects) == (server, ())


def test_3_5_a_leader_ignores_the_rejection_of_an_append_that_it_has_already_retried() -> None:
    server = leader("1:1", "2:1", "3:1", term=3)
    server, _ = receive(server, refused("3:1", "2:1", term=4))
    assert progress_of(server, "n2").next_index == 3

    server, effects = receive(server, refused("3:1", "1:1", term=4))

    assert progress_of(server, "n2").next_index == 3
    assert progress_of(server, "n2").mode == Probe(waiting=True)
    assert not effects


def test_3_5_a_stale_rejection_does_not_move_next_index_back_past_match_index() -> None:
    server, _ = receive(leader("1:1", "2:1", term=1), appended("2:1", 2, term=2))
    server, _ = take(server, ClientRequested(((1, b"x"),)))

    server, effects = receive(server, refused("3:2", "0:0", term=2))

    _reminder, request = sent(effects, "n2")
    assert getattr(request, "prev_log_id", None) == at("2:1")


def test_3_5_a_rejection_without_a_conflict_hint_still_lowers_next_index() -> None:
    log = leader("1:1", "2:1", "3:1", term=1).log
    refusal = replace(refused("3:1", "0:0", term=2), conflict=None)

    assert after_refusal(Progress(next_index=4), refusal, log).next_index == 3


def test_6_4_a_late_response_does_not_undo_the_confirmation_of_a_newer_heartbeat_round() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2, round_=0))
    server, _ = take(server, ReadRequested((1,)))
    server, _ = receive(server, appended("2:2", 2, term=2, round_=1))
    assert progress_of(server, "n2").read_round == 1

    server, _ = receive(server, appended("1:1", 2, term=2, round_=0))

    assert progress_of(server, "n2").read_round == 1


def test_6_4_a_rejected_append_also_confirms_leadership_for_a_read() -> None:
    theirs = follower("1:1", term=2)
    _, effects = receive(theirs, append("7:2", term=2, round_=5))
    assert [getattr(one, "read_round", 0) for one in sent(effects)] == [5]

    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2, source="n3"))
    server, _ = take(server, ReadRequested((1,)))
    _, effects = receive(server, refused("1:1", "0:0", term=2, round_=1))
    assert ReadReady(1) in effects


def test_a_leader_halts_on_an_append_from_another_leader_of_its_term() -> None:
    server, _ = take(leader("1:1", term=1), ClientRequested(((1, b"x"),)))

    _, effects = receive(server, append("1:1", term=2, source="n3"))

    assert Reply(1, Unknown(None)) in effects
    assert effects[-1] == Halt("n3 is also the leader of term 2")
    assert effects[-1].cause is HaltCause.CONTRADICTION


def test_w14_a_deposed_leader_names_the_new_leader_if_it_is_known() -> None:
    server, _ = take(leader("1:1", term=1), ReadRequested((1,)))

    deposed, effects = receive(server, append("1:1", term=3, source="n3"))
    assert Reply(1, Rejected(Reason.NOT_LEADER, "n3")) in effects
    assert {CancelTimer(Timer.HEARTBEAT), CancelTimer(Timer.CHECK_QUORUM)} <= set(effects)
    assert deposed.leader == "n3"

    deposed, effects = receive(durable(server), appended("1:1", 1, term=3, source="n3"))
    assert Reply(1, Rejected(Reason.NOT_LEADER, None)) in effects
    assert deposed.leader is None


def test_w15_a_response_for_a_heartbeat_round_that_has_not_started_is_ignored() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    forged = (
        appended("2:2", 2, term=2, round_=7),
        InstallSnapshotResponse("n2", 2, 2, 7),
    )
    for answer in forged:
        assert receive(server, answer) == (server, ())

    server, _ = take(server, ReadRequested((1,)))
    _, effects = receive(server, appended("2:2", 2, term=2, round_=0))
    assert ReadReady(1) not in effects


def test_w15_the_rejection_of_an_append_from_an_earlier_term_does_not_confirm_leadership() -> None:
    server, _ = receive(leader("1:1", term=2), appended("1:1", 2, term=3))
    server, _ = take(server, ReadRequested((1,)))
    # n1 also led term 2, and sent these requests in its round 1 of that term.
    delayed = (
        AppendEntriesRequest("n1", 2, EntryId(1, 1), (), 1, read_round=1),
        InstallSnapshotRequest("n1", 2, Snapshot(1, 1, server.configuration), read_round=1),
    )
    for request in delayed:
        _, (rejection,) = receive(replace(follower("1:1", term=3), id="n2"), request)
        _, effects = receive(server, rejection.message)
        assert ReadReady(1) not in effects

    _, effects = receive(server, appended("2:3", 2, term=3, round_=1))
    assert ReadReady(1) in effects
