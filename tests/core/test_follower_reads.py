"""Linearizable reads that a follower serves: its leader says what it must have applied.  §6.4"""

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
from tests.core.building import (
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
    """n1 in term 2, of the leader n2, with *log* committed and applied."""
    log = log or ("1:1", "2:2")
    server = follower(*log, term=2)
    return receive(server, append(log[-1], term=2, commit=len(log)))[0]


def asked(number: int, *, source: NodeId = "n1", boot: int = 1, term: Term = 2) -> ReadIndexRequest:
    """Question *number* of a boot."""
    return ReadIndexRequest(source, term, boot, number)


def answer(
    number: int, index: int, *, source: NodeId = "n2", boot: int = 1, term: Term = 2
) -> ReadIndexResponse:
    """The leader's answer to it."""
    return ReadIndexResponse(source, term, boot, number, index)


# On the follower.


def test_w15_a_follower_asks_its_leader_and_serves_from_its_own_machine() -> None:
    server, effects = take(following(), ReadRequested((1, 2)))
    assert effects == (Send("n2", asked(1)),)

    server, effects = receive(server, answer(1, 2))
    assert effects == (ReadReady(1), ReadReady(2))


def test_w15_a_follower_serves_once_it_has_applied_what_the_leader_said() -> None:
    server, _ = take(following(), ReadRequested((1,)))
    server, effects = receive(server, answer(1, 3))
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
        server, _ = receive(server, answer(ref, index))

    for ref, index in reads:
        server, effects = receive(server, append("4:2", term=2, commit=index))
        assert [one for one in effects if isinstance(one, ReadReady)] == [ReadReady(ref)]


def test_w15_one_question_is_open_and_what_comes_meanwhile_waits_for_the_next() -> None:
    server, _ = take(following(), ReadRequested((1,)))
    server, effects = take(server, ReadRequested((2,)))
    assert effects == ()

    server, effects = receive(server, answer(1, 2))
    assert effects == (ReadReady(1), Send("n2", asked(2)))
    _, effects = receive(server, answer(2, 2))
    assert effects == (ReadReady(2),)


def test_w15_a_question_is_asked_again_at_each_heartbeat_under_its_name() -> None:
    server, _ = take(following(), ReadRequested((1,)))

    for _ in range(2):
        server, effects = receive(server, append("2:2", term=2, commit=2))
        assert asked(1) in sent(effects, "n2")
    _, effects = receive(server, append("2:2", "3:2", term=2, commit=2))
    assert asked(1) not in sent(effects), "entries come too often"


def test_w15_the_round_that_a_question_begins_is_no_reason_to_ask_again() -> None:
    server, _ = take(following(), ReadRequested((1,)))

    server, effects = receive(server, append("2:2", term=2, commit=2, round_=1))
    assert asked(1) not in sent(effects, "n2")
    server, effects = receive(server, append("2:2", term=2, commit=2, round_=1))
    assert asked(1) in sent(effects, "n2"), "the heartbeat after it"


def test_w15_the_word_of_a_commit_is_no_reason_to_ask_again() -> None:
    server, _ = receive(following(), append("2:2", "3:2", term=2, commit=2))
    server, _ = take(server, ReadRequested((1,)))

    _, effects = receive(server, append("3:2", term=2, commit=3))

    assert asked(1) not in sent(effects, "n2")


def test_w15_who_hears_its_leader_and_is_not_heard_refuses_reads_at_last() -> None:
    server, refs, told = following(), count(1), []
    for _ in range(10 * REPEATS):
        server, _ = take(server, ReadRequested((next(refs),)))
        server, effects = receive(server, append("2:2", term=2, commit=2))
        told += [one for one in effects if isinstance(one, Reply)]
        assert isinstance(server.role, Follower)
        assert len(server.role.reads.refs()) <= REPEATS + 1

    refusal = Rejected(Reason.NOT_LEADER, "n2")
    assert told == [Reply(ref, refusal) for ref in range(1, len(told) + 1)]
    assert len(told) > 8 * REPEATS


def test_w15_an_answer_to_another_question_serves_nothing() -> None:
    server, _ = take(following(), ReadRequested((1,)))

    for other in (
        answer(2, 2),
        answer(0, 2),
        answer(1, 2, boot=2),
        answer(1, 2, source="n3"),
        answer(1, 2, term=1),
    ):
        assert receive(server, other) == (server, ())
    assert ReadReady(1) in receive(server, answer(1, 2))[1]


def test_w15_a_number_is_never_used_again_under_another_leader_either() -> None:
    server, _ = take(following(), ReadRequested((1,)))
    server, _ = receive(server, append("2:2", term=3, source="n3"))

    server, effects = take(server, ReadRequested((2,)))

    assert asked(2, term=3) in sent(effects, "n3")
    assert ReadReady(2) not in receive(server, answer(1, 2, source="n3", term=3))[1]


def test_w15_all_unanswered_reads_are_refused_when_the_leader_is_lost() -> None:
    def losses() -> Iterator[tuple[Event, Rejected]]:
        yield TimerExpired(Timer.ELECTION), Rejected(Reason.NOT_LEADER, None)
        another = append("2:2", term=3, source="n3")
        yield Received(another), Rejected(Reason.NOT_LEADER, "n3")
        yield Received(TimeoutNow("n2", 2)), Rejected(Reason.NOT_LEADER, None)
        yield StorageFailed("no such disk"), Rejected(Reason.HALTED, None)

    waiting, _ = take(following(), ReadRequested((1,)))
    waiting, _ = receive(waiting, answer(1, 9))  # which is not applied yet
    waiting, _ = take(waiting, ReadRequested((2,)))
    waiting, _ = take(waiting, ReadRequested((3,)))
    for event, refusal in losses():
        _, effects = take(waiting, event)
        told = [one for one in effects if isinstance(one, Reply)]
        assert told == [Reply(ref, refusal) for ref in (1, 2, 3)]
        assert isinstance(effects[-1], Halt) == isinstance(event, StorageFailed)


def test_w15_who_may_not_campaign_refuses_reads_too_when_its_leader_is_silent() -> None:
    newcomer, _ = recover("n1", 1, Limits(), Vote(), None, ORIGIN, (), 0)
    server, _ = receive(newcomer, append("0:0", term=2))
    server, effects = take(server, ReadRequested((1,)))
    assert sent(effects) == [asked(1)]

    server, effects = take(server, TimerExpired(Timer.ELECTION))

    assert Reply(1, Rejected(Reason.NOT_LEADER, None)) in effects
    assert server.leader is None


def test_w15_without_a_leader_a_read_is_refused() -> None:
    _, effects = take(follower(term=2), ReadRequested((1,)))
    assert effects == (Reply(1, Rejected(Reason.NOT_LEADER, None)),)


# On the leader.


def test_w15_a_question_is_answered_after_a_round_begun_since() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ReadRequested((1,)))
    server, effects = receive(server, asked(7, source="n3"))
    assert effects == (), "it waits for the next round"

    server, effects = receive(server, appended("2:2", 2, term=2, round_=1))
    assert ReadReady(1) in effects
    assert not [one for one in sent(effects) if isinstance(one, ReadIndexResponse)]
    server, effects = receive(server, appended("2:2", 2, term=2, round_=2))
    assert sent(effects, "n3") == [answer(7, 2, source="n1")]


def test_w15_a_repeated_question_opens_no_other_round() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, effects = receive(server, asked(7, source="n3"))
    assert len(sent(effects)) == 2, "the round that it opens"

    assert receive(server, asked(7, source="n3")) == (server, ())
    server, _ = receive(server, asked(1, source="n2"))
    assert receive(server, asked(1, source="n2")) == (server, ())


def test_w15_of_one_node_the_latest_question_waits() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, _ = take(server, ReadRequested((1,)))
    for late, boot in ((7, 1), (1, 2), (9, 1)):  # the last one is of a boot that is over
        server, _ = receive(server, asked(late, source="n3", boot=boot))

    server, _ = receive(server, appended("2:2", 2, term=2, round_=1))
    server, effects = receive(server, appended("2:2", 2, term=2, round_=2))

    assert sent(effects, "n3") == [answer(1, 2, source="n1", boot=2)]


def test_w15_a_question_waits_for_the_first_commit_of_the_leaders_own_term() -> None:
    server, _ = receive(leader("1:1", "2:1", term=1), asked(7, source="n3"))

    server, effects = receive(server, refused("2:1", "1:1", term=2, round_=1))
    assert not [one for one in sent(effects) if isinstance(one, ReadIndexResponse)]
    _, effects = receive(server, appended("1:1", 3, term=2, round_=1))
    assert answer(7, 3, source="n1") in sent(effects, "n3")


def test_w15_who_does_not_lead_answers_no_question() -> None:
    assert receive(following(), asked(7, source="n3"))[1] == ()


def test_w15_a_question_of_an_earlier_term_and_of_a_stranger_is_answered_like_any_other() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, _ = receive(server, asked(7, source="n9", term=1))
    _, effects = receive(server, appended("2:2", 2, term=2, round_=1))
    assert answer(7, 2, source="n1") in sent(effects, "n9")
