"""Tests of how snapshots are taken, sent, installed and restored.

Steps 2 to 4 of InstallSnapshot, which assemble the chunks, are implemented and tested outside the
core.

A prefix in a test's name cites the rule that it checks: `test_5_1_` is section 5.1 of the Raft
dissertation, `test_is_1_` is step 1 of InstallSnapshot in Figure 5.3 of the Raft dissertation,
`test_ae_2_` is step 2 of AppendEntries in Figure 3.1, and `test_w11_` is rule W11 of this project's
contract for durability and reads. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from huffleraft.core import (
    AppendEntriesRequest,
    Apply,
    ClientRequested,
    Configuration,
    ConfigurationChanged,
    EntryId,
    Follower,
    Halt,
    Installing,
    InstallSnapshotRequest,
    InstallSnapshotResponse,
    Leader,
    Limits,
    LogIndex,
    NodeId,
    Persist,
    Persisted,
    PreVoteResponse,
    Probe,
    Progress,
    Replicate,
    RequestVoteResponse,
    Restore,
    Send,
    SendSnapshot,
    Server,
    Snapshot,
    SnapshotSent,
    SnapshotTaken,
    Term,
    Timer,
    TimerExpired,
    Vote,
    recover,
)
from huffleraft.core.in_force import may_campaign
from tests.huffleraft.core.building import (
    THREE,
    append,
    appended,
    at,
    durable,
    entries,
    follower,
    leader,
    persisted,
    receive,
    refused,
    sent,
    take,
)

SHORT = Limits(trailing_entries=1)
"""Compaction keeps one entry that the snapshot covers."""


def snapshot(name: str, configuration: Configuration = THREE) -> Snapshot:
    """Return a snapshot whose last entry is *name*, written as index:term."""
    return Snapshot(at(name).index, at(name).term, configuration)


def install(name: str, *, term: Term, source: NodeId = "n2") -> InstallSnapshotRequest:
    """Return an InstallSnapshot request for a whole snapshot, which the runtime has saved.

    *name* is the snapshot's last entry, as "index:term".
    """
    return InstallSnapshotRequest(source, term, snapshot(name))


def answers(effects: tuple[object, ...]) -> list[Send]:
    """Return the `Send` effects that carry an InstallSnapshot response."""
    return [
        one
        for one in effects
        if isinstance(one, Send) and isinstance(one.message, InstallSnapshotResponse)
    ]


def progress_of(server: Server, peer: NodeId = "n2") -> Progress:
    """Return the leader's progress record for *peer*."""
    assert isinstance(server.role, Leader)
    return dict(server.role.progress)[peer]


def streams(effects: tuple[object, ...]) -> list[NodeId]:
    """Return the peers that are sent a snapshot in *effects*."""
    return [one.to for one in effects if isinstance(one, SendSnapshot)]


def compacted() -> Server:
    """Return n1 as leader of term 2, with entries 1 to 3 compacted. Only n3 has responded."""
    server = leader("1:1", "2:1", "3:1", "4:1", term=1, commit=1, limits=SHORT)
    server, _ = receive(server, appended("4:1", 5, term=2, source="n3"))
    assert (server.commit_index, server.last_applied) == (5, 5)
    server, _ = take(server, SnapshotTaken(4))
    return durable(server)


def appends(effects: tuple[object, ...], to: NodeId = "n2") -> list[AppendEntriesRequest]:
    """Return the AppendEntries requests to one peer in *effects*."""
    return [
        one.message
        for one in effects
        if isinstance(one, Send) and one.to == to and isinstance(one.message, AppendEntriesRequest)
    ]


# Taking a snapshot.


def test_5_1_compaction_keeps_some_recent_entries_and_needs_only_one_disk_write() -> None:
    server = follower("1:1", "2:1", "3:1", "4:1", "5:1", commit=4, limits=SHORT)

    server, effects = take(server, SnapshotTaken(4))

    assert effects == (Persist(1, snapshot=snapshot("4:1"), base=at("3:1")),)
    assert server.log.base == at("3:1")
    assert server.log.last_index == 5


def test_5_1_compaction_keeps_fewer_recent_entries_if_they_are_large() -> None:
    for most, base in ((0, "4:1"), (5, "3:1"), (6, "2:1"), (100, "1:1")):
        limits = Limits(trailing_entries=3, trailing_bytes=most)
        server = follower("1:1", "2:1", "3:1", "4:1", "5:1", commit=4, limits=limits)

        server, _ = take(server, SnapshotTaken(4))

        assert server.log.base == at(base), "each entry has 3 bytes"


def test_5_1_an_older_snapshot_that_finishes_late_is_ignored() -> None:
    server = follower("1:1", "2:1", "3:1", "4:1", "5:1", commit=5, limits=SHORT)
    server, _ = take(server, SnapshotTaken(4))

    for index in (3, 4):
        assert take(server, SnapshotTaken(index)) == (server, ())


def test_5_1_a_snapshot_stores_the_configuration_as_of_its_last_index() -> None:
    later = Configuration.of({"n1": "n1:9", "n2": "n2:9", "n3": "n3:9"})
    *first, last = entries("1:1", "2:1", "3:1")
    log = (*first, type(last)(1, 3, later))
    server, _ = recover("n1", 1, SHORT, Vote(1), None, EntryId(0, 0), log, 2)
    assert server.configuration == later

    server, _ = take(server, SnapshotTaken(2))

    assert server.snapshot == snapshot("2:1", THREE)
    assert server.configuration == later


def test_5_1_a_snapshot_cannot_include_unapplied_entries() -> None:
    with pytest.raises(AssertionError, match="unapplied"):
        take(follower("1:1", "2:1", commit=1), SnapshotTaken(2))


def test_w11_one_write_both_records_the_snapshot_and_discards_the_log_prefix() -> None:
    server = follower("1:1", "2:1", "3:1", commit=3, limits=SHORT)

    _, effects = take(server, SnapshotTaken(3))

    (write,) = (one for one in effects if isinstance(one, Persist))
    assert (write.snapshot, write.base) == (snapshot("3:1"), at("2:1"))


# Installing a snapshot.


def test_is_1_a_snapshot_from_an_earlier_term_is_rejected_with_the_current_term() -> None:
    server, effects = receive(follower("1:1", term=3), install("9:2", term=2))

    assert server.snapshot is None
    assert sent(effects) == [InstallSnapshotResponse("n1", 3, 0)]


def test_is_1_a_snapshot_from_a_higher_term_turns_a_leader_into_a_follower() -> None:
    server, _ = receive(leader("1:1", term=1), install("9:2", term=3))

    assert server.current_term == 3
    assert server.role == Follower("n2", sticky=True)


def test_is_5_a_snapshot_of_already_committed_entries_is_not_installed() -> None:
    server = follower("1:1", "2:1", "3:1", "4:1", commit=3)

    new, effects = receive(server, install("2:1", term=1))

    assert (new.snapshot, new.log, new.commit_index) == (None, server.log, 3)
    assert sent(effects) == [InstallSnapshotResponse("n1", 1, 2)]


def test_is_6_a_log_that_matches_the_snapshot_keeps_its_later_entries() -> None:
    server = follower("1:1", "2:1", "3:1", "4:1", "5:1", commit=1)

    server, effects = receive(server, install("3:1", term=1))

    assert persisted(effects) == Persist(1, snapshot=snapshot("3:1"), base=at("3:1"))
    assert [entry.index for entry in server.log.between(1, 9)] == [4, 5]
    assert server.disk.last_index == 5, "the kept entries stay durable"


def test_is_7_a_log_that_conflicts_with_the_snapshot_is_discarded() -> None:
    server = follower("1:1", "2:1", "3:1", "4:1", "5:1", term=2, commit=1)

    server, effects = receive(server, install("3:2", term=2))

    write = Persist(1, snapshot=snapshot("3:2"), base=at("3:2"), truncate_from=4)
    assert persisted(effects) == write
    assert (server.log.last_id, len(server.log)) == (at("3:2"), 0)
    assert server.disk.last_index == 1, "only committed entries stay durable (W6)"


def test_is_8_the_state_machine_is_restored_before_later_entries_are_applied() -> None:
    server = follower("1:1", "2:1", "3:1", "4:1", commit=1)
    server, first = receive(server, install("3:1", term=1))
    server, _ = receive(server, append("3:1", "4:1", term=1, commit=4))

    server, effects = take(server, Persisted(1))

    assert not any(isinstance(one, Apply | Restore) for one in first)
    assert effects[:2] == (Restore(snapshot("3:1")), Apply(entries("4:1")))
    assert server.last_applied == 4


def test_is_8_a_follower_adopts_the_configuration_in_an_installed_snapshot() -> None:
    other = Configuration.of({"n2": "n2:1", "n3": "n3:1", "n4": "n4:1"})
    request = InstallSnapshotRequest("n2", 1, snapshot("9:1", other))

    server, effects = receive(follower("1:1", commit=1), request)

    assert server.configuration == other
    assert ConfigurationChanged(other) in effects
    assert not may_campaign(server)


def test_w11_a_follower_restores_and_acknowledges_a_snapshot_only_once_it_is_durable() -> None:
    server, effects = receive(follower("1:1", "2:1", commit=1), install("9:1", term=1))

    assert [one.after for one in answers(effects)] == [1]
    assert not any(isinstance(one, Restore) for one in effects)
    server, effects = take(server, Persisted(1))
    assert Restore(snapshot("9:1")) in effects


def test_w11_a_snapshot_that_was_saved_but_not_restored_is_restored_after_a_crash() -> None:
    _, behind = recover("n1", 2, SHORT, Vote(1), snapshot("9:1"), at("9:1"), (), 1)
    server, restored = recover("n1", 2, SHORT, Vote(1), snapshot("9:1"), at("9:1"), (), 9)

    assert behind[0] == Restore(snapshot("9:1"))
    assert not any(isinstance(one, Restore) for one in restored)
    assert (server.last_applied, server.commit_index, server.disk.snapshot_index) == (9, 9, 9)


def test_w12_installing_a_snapshot_takes_one_disk_write_even_if_the_term_changes() -> None:
    _, effects = receive(follower("1:1", "2:1", term=1, commit=1), install("9:2", term=2))

    (write,) = (one for one in effects if isinstance(one, Persist))
    assert write == Persist(1, vote=Vote(2), snapshot=snapshot("9:2"), base=at("9:2"))


def test_w6_installing_a_snapshot_invalidates_pending_writes_of_the_discarded_entries() -> None:
    server, _ = receive(follower("1:1", term=2), append("1:1", "2:2", "3:2", term=2))
    server, _ = receive(server, install("3:3", term=3))

    server, effects = take(server, Persisted(1))

    assert server.disk.last_index == 0, "the entries of write 1 are discarded"
    assert not any(isinstance(one, Restore) for one in effects)


@pytest.mark.parametrize("prev", ["0:0", "1:1", "2:1"])
def test_ae_2_an_append_is_accepted_if_its_previous_entry_is_covered_by_the_snapshot(
    prev: str,
) -> None:
    server = follower("1:1", "2:1", "3:1", "4:1", commit=4, limits=SHORT)
    server, _ = take(server, SnapshotTaken(4))
    index = at(prev).index
    old = [f"{number}:1" for number in range(index + 1, 6)]

    server, effects = receive(durable(server), append(prev, *old, term=1, commit=5))

    assert server.log.last_index == 5
    (answer,) = sent(effects)
    assert getattr(answer, "match", None) == 5


def test_a_leader_halts_on_a_snapshot_from_another_leader_of_its_term() -> None:
    _, effects = receive(leader("1:1", term=1), install("9:1", term=2))

    assert isinstance(effects[-1], Halt)


# Sending a snapshot.


def test_5_1_a_peer_that_needs_compacted_entries_gets_a_snapshot_and_only_heartbeats() -> None:
    server, effects = receive(compacted(), refused("4:1", "1:1", term=2))

    assert [one.message for one in effects if isinstance(one, SendSnapshot)] == [
        InstallSnapshotRequest("n1", 2, snapshot("4:1"))
    ]
    assert progress_of(server).mode == Installing(4)
    server, silent = take(server, ClientRequested(((1, b"x"),)))
    assert not sent(silent, "n2")
    assert not streams(silent)
    server, beat = take(server, TimerExpired(Timer.HEARTBEAT))
    assert sent(beat, "n2") == [append("3:1", term=2, commit=5, source="n1")]
    assert not streams(beat)


def test_5_1_a_rejected_heartbeat_during_a_snapshot_transfer_only_marks_the_peer_as_alive() -> None:
    server, _ = receive(compacted(), refused("4:1", "1:1", term=2))
    before = progress_of(server)

    server, effects = receive(server, refused("3:1", "1:1", term=2))

    assert progress_of(server).mode == before.mode
    assert progress_of(server).recently_active
    assert not streams(effects)


def test_5_1_a_snapshot_is_sent_only_if_the_peer_lacks_the_last_compacted_entry() -> None:
    _, gone = receive(compacted(), refused("4:1", "2:1", term=2))
    _, there = receive(compacted(), refused("4:1", "3:1", term=2))

    assert streams(gone) == ["n2"]
    assert [request.prev_log_id for request in appends(there)] == [at("3:1")]


@pytest.mark.parametrize("match", [3, 4, 5])
def test_5_1_replication_resumes_once_the_peer_has_all_compacted_entries(match: LogIndex) -> None:
    server, _ = receive(compacted(), refused("4:1", "1:1", term=2))

    server, effects = receive(server, InstallSnapshotResponse("n2", 2, match))

    assert isinstance(progress_of(server).mode, Replicate)
    assert progress_of(server).match_index == match
    expected = [f"{index}:{1 if index < 5 else 2}" for index in range(match + 1, 6)]
    fed = [[one.id for one in request.entries] for request in appends(effects) if request.entries]
    assert fed == ([[at(name) for name in expected]] if expected else [])


def test_5_1_a_stale_acknowledgement_does_not_resume_replication_during_a_snapshot_transfer() -> (
    None
):
    server, _ = receive(compacted(), refused("4:1", "1:1", term=2))

    server, effects = receive(server, appended("1:1", 1, term=2))

    assert progress_of(server).mode == Installing(4)
    assert not streams(effects)


def test_5_1_a_peer_is_sent_an_append_as_soon_as_its_snapshot_has_been_sent() -> None:
    server, _ = receive(compacted(), refused("4:1", "1:1", term=2))

    server, effects = take(server, SnapshotSent("n2", ok=True))

    (request,) = appends(effects)
    assert (request.prev_log_id, [one.id for one in request.entries]) == (at("4:1"), [at("5:2")])
    assert progress_of(server).mode == Probe(waiting=True)


def test_5_1_a_snapshot_that_could_not_be_sent_is_retried_at_the_next_heartbeat() -> None:
    server, _ = receive(compacted(), refused("4:1", "1:1", term=2))

    server, failed = take(server, SnapshotSent("n2", ok=False))
    _, beat = take(server, TimerExpired(Timer.HEARTBEAT))

    assert not streams(failed)
    assert streams(beat) == ["n2"]


def test_5_1_a_failed_snapshot_is_not_resent_to_an_unresponsive_peer() -> None:
    server, _ = receive(compacted(), refused("4:1", "1:1", term=2))
    for _ in range(2):
        server, _ = receive(server, appended("4:1", 5, term=2, source="n3"))
        server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM))
    server, _ = take(server, SnapshotSent("n2", ok=False))

    for _ in range(3):
        server, beat = take(server, TimerExpired(Timer.HEARTBEAT))
        assert not streams(beat)
    server, _ = receive(server, refused("3:1", "1:1", term=2))

    assert streams(take(server, TimerExpired(Timer.HEARTBEAT))[1]) == ["n2"], "it is back"


def test_5_1_the_result_of_an_old_snapshot_transfer_is_not_mistaken_for_the_current_one() -> None:
    server, _ = receive(compacted(), refused("4:1", "1:1", term=2))
    server, _ = receive(server, append("4:1", term=3, source="n3"))  # n3 leads briefly
    server = _elected(server)
    server, effects = receive(server, refused("5:2", "1:1", term=4))
    assert streams(effects) == ["n2"]

    server, effects = take(server, SnapshotSent("n2", ok=True))
    assert (progress_of(server).mode, effects) == (Installing(4), ())
    server, effects = take(server, TimerExpired(Timer.HEARTBEAT))
    assert not streams(effects)
    _, effects = take(server, SnapshotSent("n2", ok=True))
    assert len(appends(effects)) == 1, "the current stream has ended"


def _elected(server: Server) -> Server:
    """Return *server* after it has won the next election with n3's vote."""
    server, _ = take(server, TimerExpired(Timer.STICKINESS))
    server, _ = take(server, TimerExpired(Timer.ELECTION))
    term = server.current_term
    server, _ = receive(server, PreVoteResponse("n3", term, vote_granted=True))
    server, _ = receive(server, RequestVoteResponse("n3", term + 1, vote_granted=True))
    return durable(server)


def test_5_1_a_leader_that_compacts_again_tries_an_append_before_a_second_snapshot() -> None:
    server = compacted()
    server = replace(server, limits=replace(server.limits, retained_bytes=0))
    server, _ = receive(server, refused("4:1", "1:1", term=2))
    server, _ = take(server, ClientRequested(((1, b"x"), (2, b"y"))))
    server, _ = receive(durable(server), appended("5:2", 7, term=2, source="n3"))
    server, _ = take(server, SnapshotTaken(7))  # the store may send this newer snapshot instead

    server, effects = take(durable(server), SnapshotSent("n2", ok=True))

    assert not streams(effects)
    (request,) = appends(effects)
    assert request.prev_log_id == at("7:2")
    server, effects = receive(server, refused("7:2", "4:1", term=2))
    assert streams(effects) == ["n2"], "the peer got the older snapshot after all"


def test_5_1_the_result_of_an_unknown_snapshot_transfer_is_ignored() -> None:
    server = compacted()

    for one in (server, follower()):
        assert take(one, SnapshotSent("n3", ok=False)) == (one, ())
