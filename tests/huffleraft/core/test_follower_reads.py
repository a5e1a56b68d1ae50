"""Tests of linearizable reads on a follower, which asks its leader for the read index. §6.4

A prefix in a test's name cites the rule that it checks: `test_w15_` is rule W15 of this project's
contract for durability and reads. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

from huffleraft.core import (
    ORIGIN,
    Apply,
    Event,
    Follower,
    Halt,
    Limits,
    NodeId,
    Persisted,
    ReadIndexRequest,
    ReadIndexResponse,
    ReadReady,
    ReadRequested,
    Reason,
    Received,
    Rejected,
    Reply,
    Send,
    Server,
    StorageFailed,
    Term,
    TimeoutNow,
    Timer,
    TimerExpired,
    Vote,
    recover,
)
from huffleraft.core.forwarded_reads import REPEATS
from tests.huffleraft.core.building import (
    append,
    appended,
    follower,
    leader,
    receive,
    refused,
    sent,
    take,
)


def following(*log: str) -> Server:
    """Return n1 following n2 in term 2, with *log* committed and applied."""
    log = log or ("1:1", "2:2")
    server = follower(*log, term=2)
    return receive(server, append(log[-1], term=2, commit=len(log)))[0]


def request(
    number: int, *, source: NodeId = "n1", boot: int = 1, term: Term = 2
) -> ReadIndexRequest:
    """Return a ReadIndex request. *number* is its sequence number.

    *boot* counts how many times the sender has started.
    """
    return ReadIndexRequest(source, term, boot, number)


def response(
    number: int, index: int, *, source: NodeId = "n2", boot: int = 1, term: Term = 2
) -> ReadIndexResponse:
    """Return the leader's response to a read index request."""
    return ReadIndexResponse(source, term, boot, number, index)


# On the follower.


def test_w15_a_follower_requests_the_read_index_and_serves_the_read_itself() -> None:
    server, effects = take(following(), ReadRequested((1, 2)))
    assert effects == (Send("n2", request(1)),)

    server, effects = receive(server, response(1, 2))
    assert effects == (ReadReady(1), ReadReady(2))


def test_w15_a_follower_serves_a_read_only_after_applying_up_to_the_read_index() -> None:
    server, _ = take(following(), ReadRequested((1,)))
    server, effects = receive(server, response(1, 3))
    assert effects == ()

    server, _ = receive(server, append("2:2", "3:2", term=2, commit=3))
    _, effects = take(server, Persisted(1))
    assert [type(one) for one in effects] == [Apply, ReadReady]


def test_w15_serving_one_read_keeps_a_read_with_a_later_index_waiting() -> None:
    log = ("1:1", "2:2", "3:2", "4:2")
    server, _ = receive(follower(*log, term=2), append("4:2", term=2, commit=2))
    reads = ((1, 3), (2, 4))
    for ref, index in reads:
        server, _ = take(server, ReadRequested((ref,)))
        server, _ = receive(server, response(ref, index))

    for ref, index in reads:
        server, effects = receive(server, append("4:2", term=2, commit=index))
        assert [one for one in effects if isinstance(one, ReadReady)] == [ReadReady(ref)]


def test_w15_only_one_read_index_request_is_in_flight_and_later_reads_wait() -> None:
    server, _ = take(following(), ReadRequested((1,)))
    server, effects = take(server, ReadRequested((2,)))
    assert effects == ()

    server, effects = receive(server, response(1, 2))
    assert effects == (ReadReady(1), Send("n2", request(2)))
    _, effects = receive(server, response(2, 2))
    assert effects == (ReadReady(2),)


def test_w15_a_read_index_request_is_resent_with_the_same_number_at_each_heartbeat() -> None:
    server, _ = take(following(), ReadRequested((1,)))

    for _ in range(2):
        server, effects = receive(server, append("2:2", term=2, commit=2))
        assert request(1) in sent(effects, "n2")
    _, effects = receive(server, append("2:2", "3:2", term=2, commit=2))
    assert request(1) not in sent(effects), (
        "appends with entries are too frequent to cause a resend"
    )


def test_w15_a_read_index_request_is_not_resent_on_the_first_heartbeat_of_a_new_round() -> None:
    server, _ = take(following(), ReadRequested((1,)))

    server, effects = receive(server, append("2:2", term=2, commit=2, round_=1))
    assert request(1) not in sent(effects, "n2")
    server, effects = receive(server, append("2:2", term=2, commit=2, round_=1))
    assert request(1) in sent(effects, "n2"), "the heartbeat after it"


def test_w15_a_read_index_request_is_not_resent_on_an_append_that_advances_the_commit_index() -> (
    None
):
    server, _ = receive(following(), append("2:2", "3:2", term=2, commit=2))
    server, _ = take(server, ReadRequested((1,)))

    _, effects = receive(server, append("3:2", term=2, commit=3))

    assert request(1) not in sent(effects, "n2")


def test_w15_a_busy_follower_resends_its_request_at_every_fourth_append() -> None:
    for load in ("entries", "commits", "rounds"):
        log = [f"{index}:2" for index in range(2, 103)]
        server, _ = receive(following(), append(*log[: 1 if load == "entries" else None], term=2))
        server, _ = take(server, ReadRequested((1,)))
        resent = []

        for number in range(1, 101):
            busy = {
                "entries": append(log[number - 1], log[number], term=2),
                "commits": append(log[-1], term=2, commit=2 + number),
                "rounds": append(log[-1], term=2, round_=number),
            }
            server, effects = receive(server, busy[load])
            resent += [number] * sent(effects).count(request(1))

        assert resent == list(range(4, 101, 4))


def test_w15_a_follower_eventually_rejects_reads_if_its_leader_never_responds() -> None:
    for beat in [("2:2",), ("1:1", "2:2")]:  # a heartbeat, and a repeated probe
        server, refs, replies = following(), count(1), []
        for _ in range(10 * REPEATS):
            server, _ = take(server, ReadRequested((next(refs),)))
            server, effects = receive(server, append(*beat, term=2, commit=2))
            replies += [one for one in effects if isinstance(one, Reply)]
            assert isinstance(server.role, Follower)
            assert len(server.role.reads.refs()) <= REPEATS + 1

        refusal = Rejected(Reason.NOT_LEADER, "n2")
        assert replies == [Reply(ref, refusal) for ref in range(1, len(replies) + 1)]
        assert len(replies) > 8 * REPEATS


def test_w15_each_read_index_request_gets_the_same_number_of_retries() -> None:
    server = following()
    for number in (1, 2):
        server, _ = take(server, ReadRequested((number,)))
        for _ in range(REPEATS):
            server, effects = receive(server, append("2:2", term=2, commit=2))
            assert request(number) in sent(effects, "n2")
        server, effects = receive(server, response(number, 2))
        assert effects == (ReadReady(number),)


def test_w15_a_read_index_response_that_does_not_match_the_request_is_ignored() -> None:
    server, _ = take(following(), ReadRequested((1,)))

    for other in (
        response(2, 2),
        response(1, 2, boot=2),
        response(1, 2, source="n3"),
        response(1, 2, term=1),
    ):
        assert receive(server, other) == (server, ())
    assert ReadReady(1) in receive(server, response(1, 2))[1]


def test_w15_read_index_request_numbers_are_not_reused_under_a_new_leader() -> None:
    server, _ = take(following(), ReadRequested((1,)))
    server, _ = receive(server, append("2:2", term=3, source="n3"))

    server, effects = take(server, ReadRequested((2,)))

    assert request(2, term=3) in sent(effects, "n3")
    assert ReadReady(2) not in receive(server, response(1, 2, source="n3", term=3))[1]


def test_w15_all_pending_reads_are_rejected_when_the_leader_is_lost() -> None:
    def losses() -> Iterator[tuple[Event, Rejected]]:
        yield TimerExpired(Timer.ELECTION), Rejected(Reason.NOT_LEADER, None)
        another = append("2:2", term=3, source="n3")
        yield Received(another), Rejected(Reason.NOT_LEADER, "n3")
        yield Received(TimeoutNow("n2", 2)), Rejected(Reason.NOT_LEADER, None)
        yield StorageFailed("no such disk"), Rejected(Reason.HALTED, None)

    waiting, _ = take(following(), ReadRequested((1,)))
    waiting, _ = receive(waiting, response(1, 9))  # which is not applied yet
    waiting, _ = take(waiting, ReadRequested((2,)))
    waiting, _ = take(waiting, ReadRequested((3,)))
    for event, refusal in losses():
        _, effects = take(waiting, event)
        replies = [one for one in effects if isinstance(one, Reply)]
        assert replies == [Reply(ref, refusal) for ref in (1, 2, 3)]
        assert isinstance(effects[-1], Halt) == isinstance(event, StorageFailed)


def test_w15_a_non_voter_also_rejects_pending_reads_at_an_election_timeout() -> None:
    joining, _ = recover("n1", 1, Limits(), Vote(), None, ORIGIN, (), 0)
    server, _ = receive(joining, append("0:0", term=2))
    server, effects = take(server, ReadRequested((1,)))
    assert sent(effects) == [request(1)]

    server, effects = take(server, TimerExpired(Timer.ELECTION))

    assert Reply(1, Rejected(Reason.NOT_LEADER, None)) in effects
    assert server.leader is None


def test_w15_a_follower_without_a_leader_rejects_reads() -> None:
    _, effects = take(follower(term=2), ReadRequested((1,)))
    assert effects == (Reply(1, Rejected(Reason.NOT_LEADER, None)),)


# On the leader.


def test_w15_the_leader_returns_a_read_index_only_after_a_new_heartbeat_round() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ReadRequested((1,)))
    server, effects = receive(server, request(7, source="n3"))
    assert effects == (), "it waits for the next round"

    server, effects = receive(server, appended("2:2", 2, term=2, round_=1))
    assert ReadReady(1) in effects
    assert not [one for one in sent(effects) if isinstance(one, ReadIndexResponse)]
    server, effects = receive(server, appended("2:2", 2, term=2, round_=2))
    assert sent(effects, "n3") == [response(7, 2, source="n1")]


def test_w15_a_duplicate_read_index_request_does_not_start_another_heartbeat_round() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, effects = receive(server, request(7, source="n3"))
    assert len(sent(effects)) == 2, "the round that it opens"

    assert receive(server, request(7, source="n3")) == (server, ())
    server, _ = receive(server, request(1, source="n2"))
    assert receive(server, request(1, source="n2")) == (server, ())


def test_w15_the_leader_keeps_only_the_latest_read_index_request_of_each_server() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ReadRequested((1,)))
    for late, boot in ((7, 1), (1, 2), (9, 1)):  # the last one is from an earlier boot
        server, _ = receive(server, request(late, source="n3", boot=boot))

    server, _ = receive(server, appended("2:2", 2, term=2, round_=1))
    server, effects = receive(server, appended("2:2", 2, term=2, round_=2))

    assert sent(effects, "n3") == [response(1, 2, source="n1", boot=2)]


def test_w15_a_read_index_request_waits_for_the_first_commit_of_the_current_term() -> None:
    server, _ = receive(leader("1:1", "2:1", term=1), request(7, source="n3"))

    server, effects = receive(server, refused("2:1", "1:1", term=2, round_=1))
    assert not [one for one in sent(effects) if isinstance(one, ReadIndexResponse)]
    _, effects = receive(server, appended("1:1", 3, term=2, round_=1))
    assert response(7, 3, source="n1") in sent(effects, "n3")


def test_w15_a_new_read_index_request_replaces_one_that_waits_for_a_commit() -> None:
    server = leader("1:1", "2:1", term=1)
    for number in (1, 2):
        server, _ = receive(server, request(number, source="n3"))
        server, _ = receive(server, refused("2:1", "1:1", term=2, round_=number))

    _, effects = receive(server, appended("1:1", 3, term=2, round_=2))

    assert [one.number for one in sent(effects) if isinstance(one, ReadIndexResponse)] == [2]


def test_w15_a_follower_ignores_read_index_requests() -> None:
    assert receive(following(), request(7, source="n3"))[1] == ()


def test_w15_a_read_index_request_from_a_non_member_in_an_earlier_term_is_answered() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, _ = receive(server, request(7, source="n9", term=1))
    _, effects = receive(server, appended("2:2", 2, term=2, round_=1))
    assert response(7, 2, source="n1") in sent(effects, "n9")
