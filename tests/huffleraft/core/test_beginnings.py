"""Tests of recovery, new leaders, new configurations, and quorums in clusters of any size.

A prefix in a test's name cites the rule that it checks: `test_4_2_3_` is section 4.2.3 of the Raft
dissertation. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

import pytest

from huffleraft.core import (
    NOBODY,
    Apply,
    CancelTimer,
    Candidate,
    ClientRequested,
    Configuration,
    ConfigurationChanged,
    Entry,
    Leader,
    Limits,
    LogIndex,
    PreVoteResponse,
    ReadReady,
    ReadRequested,
    Reason,
    Rejected,
    Reply,
    RequestVoteResponse,
    ResetTimer,
    Restore,
    Send,
    Snapshot,
    Timer,
    TimerExpired,
    Vote,
    recover,
)
from huffleraft.core.in_force import may_campaign
from huffleraft.core.quorum import is_majority, majority, reached_by_majority
from tests.huffleraft.core.building import (
    FIRST,
    THREE,
    append,
    appended,
    ask,
    at,
    candidate,
    durable,
    entries,
    follower,
    leader,
    persisted,
    receive,
    sent,
    take,
    vote,
)


def test_4_2_3_a_restarted_server_starts_its_leader_stickiness_and_election_timers() -> None:
    _, effects = recover("n1", 2, Limits(), Vote(1), None, at("0:0"), (FIRST,), 1)

    assert effects == (
        ResetTimer(Timer.STICKINESS),
        ResetTimer(Timer.ELECTION),
        ConfigurationChanged(THREE),
    )


OTHERS = Configuration.of({"n1": "n1:1", "n4": "n4:1"})


@pytest.mark.parametrize(
    "vote,snapshot,base,held,applied,why",
    [
        (Vote(1), None, "0:0", ("1:1", "2:2"), 0, "ends in term 2, after the stored term 1"),
        (Vote(1), Snapshot(3, 2, THREE), "3:2", (), 3, "ends in term 2, after the stored term 1"),
        (Vote(0, "n2"), None, "0:0", (), 0, "the stored vote is for n2 in term 0"),
        (Vote(-1), None, "0:0", (), 0, "in term -1; terms begin at 1"),
        (Vote(2), None, "0:0", ("2:1",), 0, "entry 2:1 does not follow 0:0"),
        (Vote(2), None, "0:0", ("1:1", "3:1"), 0, "entry 3:1 does not follow 1:1"),
        (Vote(2), None, "0:0", ("1:1", "1:1"), 0, "entry 1:1 does not follow 1:1"),
        (Vote(2), None, "0:0", ("1:1", "2:2", "3:1"), 0, "entry 3:1 does not follow 2:2"),
        (Vote(2), Snapshot(3, 2, THREE), "3:2", ("4:1",), 3, "entry 4:1 does not follow 3:2"),
        (Vote(2), Snapshot(3, 2, THREE), "3:2", ("5:2",), 3, "entry 5:2 does not follow 3:2"),
        (Vote(2), Snapshot(3, 0, THREE), "3:0", (), 3, "invalid log base 3:0"),
        (Vote(2), Snapshot(0, 2, THREE), "0:2", (), 0, "invalid log base 0:2"),
        (Vote(2), None, "3:2", ("4:2",), 3, "there is no snapshot, but the log holds 4..4"),
        (Vote(2), Snapshot(3, 2, THREE), "0:0", ("1:1",), 1, "up to 3, but the log holds 1..1"),
        (Vote(2), Snapshot(3, 2, THREE), "4:2", ("5:2",), 4, "up to 3, but the log holds 5..5"),
        (Vote(2), Snapshot(2, 2, THREE), "0:0", ("1:1", "2:1"), 2, "of term 2, but the log has"),
        (Vote(2), Snapshot(2, 1, OTHERS), "0:0", ("1:1", "2:1"), 2, "snapshot has .*n4.*, but the"),
        (Vote(2), None, "0:0", ("1:1",), 5, "has applied up to 5, but the log holds 1..1"),
        (Vote(2), None, "0:0", ("1:1",), -1, "has applied up to -1"),
    ],
)
def test_3_8_recovery_rejects_inconsistent_stored_state_and_names_the_problem(
    vote: Vote,
    snapshot: Snapshot | None,
    base: str,
    held: tuple[str, ...],
    applied: LogIndex,
    why: str,
) -> None:
    with pytest.raises(ValueError, match=why):
        recover("n1", 1, Limits(), vote, snapshot, at(base), entries(*held), applied)


def test_3_8_recovery_accepts_a_state_machine_or_log_that_starts_before_the_snapshot() -> None:
    included = Snapshot(3, 2, THREE)

    alone, restored = recover("n1", 1, Limits(), Vote(2, "n2"), included, at("3:2"), (), 0)
    trailing, _ = recover(
        "n1", 1, Limits(), Vote(2), included, at("0:0"), entries("1:1", "2:1", "3:2", "4:2"), 4
    )

    assert restored[0] == Restore(included)
    assert (alone.last_applied, trailing.last_applied) == (3, 4)


def test_3_3_a_message_from_an_earlier_term_changes_nothing() -> None:
    old = (
        ask("9:2", term=2),
        append("2:2", "3:2", term=2),
        vote(term=2),
        appended("2:2", 2, term=2),
    )
    for server in (follower("1:1", term=3), candidate("1:1", term=2), leader("1:1", term=2)):
        for message in old:
            after, effects = receive(server, message)

            assert after == server
            assert all(answer.term == 3 for answer in sent(effects))


def test_3_4_a_new_leader_cancels_its_election_timer_and_starts_its_periodic_timers() -> None:
    server, effects = receive(candidate("1:1", term=1), vote(term=2))

    assert isinstance(server.role, Leader)
    assert {
        CancelTimer(Timer.ELECTION),
        ResetTimer(Timer.HEARTBEAT),
        ResetTimer(Timer.CHECK_QUORUM),
    } <= set(effects)


def test_entries_from_earlier_terms_count_against_the_limit_on_uncommitted_bytes() -> None:
    limits = Limits(uncommitted_bytes=10, command_bytes=5)
    server = leader("1:1", "2:1", "3:1", term=1, commit=2, limits=limits)
    assert server.log[3].size == 3

    server, effects = take(server, ClientRequested(((1, b"x" * 5), (2, b"x" * 3))))

    assert Reply(2, Rejected(Reason.OVERLOADED, "n1")) in effects
    assert Reply(1, Rejected(Reason.OVERLOADED, "n1")) not in effects
    server, _ = receive(durable(server), appended("4:2", 5, term=2))
    assert isinstance(server.role, Leader)
    assert server.role.uncommitted_bytes == 0


def test_3_6_1_a_candidate_that_lacks_a_committed_entry_is_denied_votes() -> None:
    holders = [follower("1:1", "2:2", term=2, commit=2), follower("1:1", "2:2", term=2)]

    for lacking in ("1:1", "2:1", "9:1"):
        for holder in holders:
            _, effects = receive(holder, ask(lacking, term=3, source="n3"))
            assert sent(effects) == [RequestVoteResponse("n1", 3, vote_granted=False)], lacking


def test_3_6_2_the_no_op_of_a_new_leader_commits_the_entries_of_earlier_terms() -> None:
    server = leader("1:1", "2:1", term=1)

    server, effects = receive(server, appended("2:1", 3, term=2))

    assert server.commit_index == 3
    assert [one.payload for one in server.log.between(3, 3)] == [None]
    assert Apply((*entries("1:1", "2:1"), Entry(2, 3, None))) in effects


def test_10_2_1_a_leader_replicates_an_entry_in_parallel_with_writing_it() -> None:
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))

    server, effects = take(server, ClientRequested(((1, b"x"),)))

    write = persisted(effects)
    assert write is not None
    carried = [one for one in effects if isinstance(one, Send) and one.to == "n2"]
    assert [(one.message.entries, one.after) for one in carried] == [(write.entries, None)]  # type: ignore[union-attr]
    assert server.disk.outstanding, "and it is not durable yet"


def test_4_2_3_a_follower_still_knows_its_leader_after_leader_stickiness_expires() -> None:
    server, _ = receive(follower("1:1", term=2), append("1:1", term=2))

    server, _ = take(server, TimerExpired(Timer.STICKINESS))

    assert (server.leader, server.is_sticky) == ("n2", False)


def test_4_1_a_configuration_takes_effect_when_appended_and_is_undone_when_truncated() -> None:
    empty, _ = recover("n1", 1, Limits(), Vote(), None, at("0:0"), (), 0)
    assert (empty.configuration, may_campaign(empty)) == (NOBODY, False)

    founded, effects = receive(empty, append("0:0", "1:1", term=1))
    assert founded.configuration == THREE
    assert ConfigurationChanged(THREE) in effects

    request = append("0:0", term=2, source="n3")
    other = type(request)("n3", 2, at("0:0"), (Entry(2, 1, b"x"),), 0)
    again, effects = receive(founded, other)
    assert again.configuration == NOBODY
    assert ConfigurationChanged(NOBODY) in effects


def test_3_6_1_a_majority_is_more_than_half_of_the_voters() -> None:
    assert [majority(voters) for voters in range(1, 8)] == [1, 2, 2, 3, 3, 4, 4]
    assert not is_majority((), {"n1"})
    marks = {"a": 1, "b": 9, "c": 4, "d": 7}
    assert reached_by_majority(("a", "b", "c", "d"), marks.__getitem__) == 4


@pytest.mark.parametrize("size", [2, 4])
def test_3_6_1_half_of_an_even_sized_cluster_is_not_a_quorum(size: int) -> None:
    nodes = [f"n{number}" for number in range(1, size + 1)]
    founding = Entry(1, 1, Configuration.of({node: f"{node}:1" for node in nodes}))
    half, one_more = nodes[1 : size // 2], nodes[size // 2]
    server, _ = recover("n1", 1, Limits(), Vote(1), None, at("0:0"), (founding,), 0)

    server, _ = take(server, TimerExpired(Timer.ELECTION))
    for peer in (*half, one_more):
        assert server.current_term == 1
        server, _ = receive(server, PreVoteResponse(peer, 1, vote_granted=True))
    server = durable(server)
    for peer in (*half, one_more):
        assert isinstance(server.role, Candidate)
        server, _ = receive(server, vote(term=2, source=peer))
    server, effects = take(durable(server), ReadRequested((1,)))
    assert isinstance(server.role, Leader)
    for peer in (*half, one_more):
        assert server.commit_index == 0
        server, effects = receive(server, appended("1:1", 2, term=2, source=peer, round_=1))
    assert server.commit_index == 2
    assert ReadReady(1) in effects


def test_the_entries_helper_puts_the_initial_configuration_at_index_1() -> None:
    assert entries("1:1") == (FIRST,)
