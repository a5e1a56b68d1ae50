"""Tests of the durability contract: what is written, and what waits for a write. §3.8, §10.2.1

A prefix in a test's name cites the rule that it checks: `test_w1_` is rule W1 of this project's
contract for durability and reads. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from dataclasses import replace

from huffleraft.core import (
    AppendEntriesRequest,
    AppendEntriesResponse,
    Apply,
    ClientRequested,
    ConfigurationRequested,
    Follower,
    Halt,
    Leader,
    Persist,
    Persisted,
    PreVoteResponse,
    ReadReady,
    ReadRequested,
    Reason,
    Received,
    Rejected,
    Reply,
    RequestVoteRequest,
    RequestVoteResponse,
    ResetTimer,
    Send,
    Server,
    SnapshotTaken,
    StorageFailed,
    Timer,
    TimerExpired,
    Unknown,
    Vote,
    recover,
    step,
)
from huffleraft.driver import DiskImage
from huffleraft.scripts.cluster import addressed
from tests.huffleraft.core.building import (
    FIRST,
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
    refused,
    take,
    vote,
)


def sends(effects: tuple[object, ...], kind: type) -> list[Send]:
    """Return the `Send` effects whose message is of type *kind*."""
    return [one for one in effects if isinstance(one, Send) and isinstance(one.message, kind)]


def test_w1_a_vote_is_sent_only_after_it_is_durable() -> None:
    server, effects = receive(follower("1:1", term=2), ask("1:1", term=2))

    assert persisted(effects) == Persist(1, vote=Vote(2, "n2"))
    assert [one.after for one in sends(effects, RequestVoteResponse)] == [1]

    _, again = receive(server, ask("1:1", term=2))
    assert [one.after for one in sends(again, RequestVoteResponse)] == [1], (
        "the repeated grant waits for the earlier step's write"
    )


def test_w2_a_candidate_requests_votes_only_after_its_own_vote_is_durable() -> None:
    server, _ = take(follower("1:1", term=2), TimerExpired(Timer.ELECTION))

    server, effects = receive(server, PreVoteResponse("n2", 2, vote_granted=True))

    assert persisted(effects) == Persist(1, vote=Vote(3, "n1"))
    assert [one.after for one in sends(effects, RequestVoteRequest)] == [1, 1]


def test_w3_a_follower_acknowledges_entries_only_after_they_are_written_to_disk() -> None:
    server, first = receive(follower("1:1", term=2), append("1:1", "2:2", term=2))
    server, second = receive(server, append("2:2", "3:2", term=2))
    server, repeated = receive(server, append("1:1", "2:2", term=2))

    answers = [sends(one, AppendEntriesResponse)[0] for one in (first, second, repeated)]
    assert [one.after for one in answers] == [1, 2, 1]
    assert [getattr(one.message, "match", None) for one in answers] == [2, 3, 2]


def test_w3_a_follower_does_not_acknowledge_entries_beyond_the_end_of_the_request() -> None:
    server = follower("1:1", "2:1", "3:1", term=2)

    _, effects = receive(server, append("1:1", term=2))

    (answer,) = sends(effects, AppendEntriesResponse)
    assert getattr(answer.message, "match", None) == 1


def test_w4_a_leader_sends_appends_before_its_own_entries_are_durable() -> None:
    server, elected = receive(candidate("1:1", term=1), vote(term=2))
    server, offered = take(server, ClientRequested(((1, b"x"),)))
    server, fed = receive(server, appended("1:1", 2, term=2))

    assert [one.after for one in sends(elected, AppendEntriesRequest)] == [None, None]
    assert persisted(offered) is not None
    assert [one.after for one in sends(fed, AppendEntriesRequest)] == [None]


def test_w5_a_leader_counts_toward_a_quorum_only_up_to_its_durable_index() -> None:
    server, _ = receive(candidate("1:1", term=1), vote(term=2))

    server, acknowledged = receive(server, appended("1:1", 2, term=2))
    assert server.commit_index == 0, "its own copy of 2:2 is not durable yet"
    assert not any(isinstance(one, Apply) for one in acknowledged)

    server = durable(server)
    assert server.commit_index == 2


def test_w5_a_single_voter_also_commits_only_after_its_write_is_durable() -> None:
    alone = replace(FIRST, payload=type(FIRST.payload).of({"n1": "n1:1"}))  # type: ignore[union-attr]
    server, _ = recover("n1", 1, follower().limits, Vote(1), None, at("0:0"), (alone,), 0)

    server, elected = take(server, TimerExpired(Timer.ELECTION))
    assert isinstance(server.role, Leader)
    write = persisted(elected)
    assert write is not None
    assert (write.vote, [one.index for one in write.entries]) == (Vote(2, "n1"), [2])
    assert server.commit_index == 0

    server, done = take(server, Persisted(1))
    assert [type(one) for one in done if isinstance(one, Apply)] == [Apply]
    assert server.last_applied == 2


def test_w6_truncating_the_log_immediately_lowers_the_last_durable_index() -> None:
    server = follower("1:1", "2:1", "3:1", term=2)

    server, effects = receive(server, append("1:1", "2:2", "3:2", term=2, commit=3))

    assert server.disk.last_index == 1
    assert server.commit_index == 3
    applied = [one.entries for one in effects if isinstance(one, Apply)]
    assert applied == [entries("1:1")], (
        "the new entries are not durable, although the old ones were"
    )


def test_w7_a_completed_write_of_truncated_entries_does_not_make_their_replacements_durable() -> (
    None
):
    server, _ = receive(follower("1:1", term=2), append("1:1", "2:2", "3:2", term=2))
    server, _ = receive(server, append("1:1", "2:3", "3:3", term=3, source="n3"))

    server, _ = take(server, Persisted(1))
    assert server.disk.last_index == 1

    server, _ = take(server, Persisted(2))
    assert server.disk.last_index == 3


def test_w7_a_duplicate_write_completion_is_ignored() -> None:
    server, _ = receive(follower("1:1", term=2), append("1:1", "2:2", term=2))
    server, _ = take(server, Persisted(1))

    again, effects = take(server, Persisted(1))

    assert (again, effects) == (server, ())


def test_w8_a_server_sends_a_rejection_only_after_its_new_term_is_durable() -> None:
    _, effects = receive(follower("1:1", term=2), ask("0:0", term=5))

    assert persisted(effects) == Persist(1, vote=Vote(5, None))
    assert [one.after for one in sends(effects, RequestVoteResponse)] == [1]


def test_w9_after_a_restart_the_commit_index_starts_at_the_last_applied_index() -> None:
    server = follower("1:1", "2:1", "3:1", term=1, commit=2)

    assert (server.commit_index, server.last_applied) == (2, 2)


def test_w10_a_committed_entry_is_applied_only_after_it_is_locally_durable() -> None:
    server, effects = receive(follower("1:1", term=2), append("1:1", "2:2", term=2, commit=2))
    assert [one.entries for one in effects if isinstance(one, Apply)] == [entries("1:1")]

    server, effects = take(server, Persisted(1))
    assert [one.entries for one in effects if isinstance(one, Apply)] == [entries("2:2")]


def test_w10_nothing_is_applied_until_the_term_is_durable() -> None:
    server, effects = receive(follower("1:1", "2:2", term=2), append("2:2", term=4, commit=2))
    assert not [one for one in effects if isinstance(one, Apply)]

    server, effects = take(server, Persisted(1))
    assert [one.entries for one in effects if isinstance(one, Apply)] == [entries("1:1", "2:2")]


def test_w13_after_a_failed_disk_write_the_server_replies_to_every_client_and_halts() -> None:
    server, _ = take(leader(term=1), ClientRequested(((1, b"x"),)))
    server, _ = take(server, ReadRequested((2,)))

    server, effects = take(server, StorageFailed("input/output error"))

    assert Reply(1, Unknown(None)) in effects
    assert Reply(2, Rejected(Reason.HALTED, None)) in effects
    assert effects[-1] == Halt("input/output error")


def checks_survived(server: Server, *responding: str, most: int = 30) -> int:
    """Return how many quorum checks the leader passes while its disk finishes nothing."""
    for passed in range(most):
        for peer in responding:
            server, _ = receive(server, appended("1:1", server.log.last_index, term=2, source=peer))
        server, effects = take(server, TimerExpired(Timer.CHECK_QUORUM))
        if server.role == Follower():
            assert Reply(1, Unknown(None)) in effects
            return passed
    return most


def writing() -> Server:
    """Return a leader that has applied index 2, and is writing a command."""
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    return take(server, ClientRequested(((1, b"x"),)))[0]


def test_w13_a_leader_with_a_stalled_disk_steps_down_at_the_fourth_quorum_check() -> None:
    assert checks_survived(writing(), "n2", "n3") == 3
    assert checks_survived(writing(), "n2") == 3, "n2 and n3 may still reach each other"


def test_w13_a_leader_waits_longer_for_the_write_of_a_snapshot() -> None:
    assert checks_survived(take(writing(), SnapshotTaken(2))[0], "n2", "n3") == 16


def test_w13_a_leader_waits_for_its_disk_if_no_other_server_could_take_over() -> None:
    pair, _ = take(durable(writing()), ConfigurationRequested(2, addressed(["n1", "n2"]), ()))
    assert checks_survived(pair, "n2") == 30
    alone, _ = DiskImage.new("n1", {"n1": ""}).next_boot().recover()
    alone, _ = take(alone, TimerExpired(Timer.ELECTION))
    assert checks_survived(alone) == 30


def test_w13_a_leader_stays_while_its_slow_disk_finishes_writes() -> None:
    server = writing()
    for ref in range(2, 10):
        server, _ = take(server, ClientRequested(((ref, b"x"),)))
        for _ in range(3):
            for peer in ("n2", "n3"):
                server, _ = receive(server, appended("1:1", ref + 2, term=2, source=peer))
            server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
        server, _ = take(server, Persisted(server.disk.issued - 1))

    assert isinstance(server.role, Leader)


def test_w14_stepping_down_reports_an_unknown_outcome_for_every_pending_proposal() -> None:
    server, _ = take(leader(term=1), ClientRequested(((1, b"x"), (2, b"y"))))

    server, effects = receive(server, append("1:1", term=3, source="n3"))

    assert {Reply(1, Unknown("n3")), Reply(2, Unknown("n3"))} <= set(effects)
    assert ResetTimer(Timer.ELECTION) in effects


def test_w3_and_w8_an_acknowledgement_waits_for_both_its_entries_and_its_term() -> None:
    server, _ = receive(follower("1:1", term=2), append("1:1", "2:2", term=2))

    _, effects = receive(server, append("2:2", term=3, source="n3"))

    (answer,) = sends(effects, AppendEntriesResponse)
    assert persisted(effects) == Persist(2, vote=Vote(3))
    assert answer.after == 2, "the entries come with write 1, the term with write 2"


def test_w15_a_read_waits_for_a_heartbeat_round_that_started_after_it_arrived() -> None:
    server, _ = receive(leader(term=1), appended("1:1", 2, term=2))
    server, begun = take(server, ReadRequested((1,)))
    server, later = take(server, ReadRequested((2,)))

    rounds = {getattr(one.message, "read_round", 0) for one in sends(begun, AppendEntriesRequest)}
    assert rounds == {1}
    assert not sends(later, AppendEntriesRequest), "the next round begins when this one ends"

    server, first = receive(server, appended("2:2", 2, term=2, round_=1))
    assert ReadReady(1) in first
    assert ReadReady(2) not in first
    server, second = receive(server, appended("2:2", 2, term=2, round_=2))
    assert ReadReady(2) in second


def test_w15_a_read_waits_for_the_first_commit_of_the_current_term() -> None:
    server, _ = take(leader("1:1", "2:1", term=1), ReadRequested((1,)))

    server, confirmed = receive(server, refused("2:1", "1:1", term=2, round_=1))
    assert ReadReady(1) not in confirmed, "the previous leader's commit index is not known yet"

    server, committed = receive(server, appended("1:1", 3, term=2, round_=1))
    kinds = [type(one) for one in committed]
    assert kinds.index(Apply) < kinds.index(ReadReady)


def test_disk_writes_are_numbered_and_contain_only_what_changed() -> None:
    server, effects = step(follower("1:1", "2:1", term=1), Received(append("2:1", term=1)))
    assert persisted(effects) is None

    server, effects = step(server, Received(append("2:1", "3:1", term=1)))
    assert persisted(effects) == Persist(1, entries=entries("3:1"))
