"""Tests of the entries that a leader keeps for a peer that it has sent a snapshot (§5.1)."""

from __future__ import annotations

from dataclasses import replace
from itertools import product

from huffleraft.core import (
    ClientRequested,
    InstallSnapshotResponse,
    Server,
    SnapshotSent,
    SnapshotTaken,
    Timer,
    TimerExpired,
    explain_outrun,
    outrun_peers,
)
from huffleraft.core.policies.retention import ENTRY_OVERHEAD, HUNG_CHECKS, SILENT_CHECKS
from tests.huffleraft.core.building import appended, durable, follower, receive, refused, take
from tests.huffleraft.core.test_figure_5_3 import appends, compacted, streams


def sending(room: int = 100) -> Server:
    """Return a leader that is sending n2 the snapshot at index 4, and may retain *room* entries."""
    server = compacted()
    limits = replace(server.limits, retained_bytes=room * (ENTRY_OVERHEAD + 1))
    server, effects = receive(replace(server, limits=limits), refused("4:1", "1:1", term=2))
    assert streams(effects) == ["n2"]
    return server


def written(server: Server, count: int) -> Server:
    """Commit *count* commands of one byte with the help of n3, and take a snapshot."""
    server, _ = take(server, ClientRequested(tuple((ref, b"x") for ref in range(count))))
    last = server.log.last_index
    server, _ = receive(durable(server), appended("5:2", last, term=2, source="n3"))
    return durable(take(server, SnapshotTaken(last))[0])


def checked(server: Server, times: int, advancing: tuple[str, ...] = ()) -> Server:
    """Pass *times* quorum checks, with responses from n3 only."""
    for _ in range(times):
        server, _ = receive(server, appended("5:2", 5, term=2, source="n3"))
        server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM, advancing))
    return server


def test_5_1_a_peer_continues_from_the_log_although_later_snapshots_were_taken() -> None:
    server = written(written(sending(), 10), 10)

    server, _ = take(server, SnapshotSent("n2", ok=True))
    server, effects = receive(written(server, 10), InstallSnapshotResponse("n2", 2, match=4))

    assert not streams(effects)
    assert appends(effects)[-1].entries[-1].index == 35
    assert outrun_peers(server) == ()


def test_5_1_retained_entries_are_dropped_as_the_peer_acknowledges_them() -> None:
    server, _ = receive(written(sending(), 10), InstallSnapshotResponse("n2", 2, match=4))
    server, _ = receive(server, appended("4:1", 9, term=2))

    assert written(server, 1).log.base.index == 9


def test_5_1_nothing_is_retained_for_a_peer_that_stopped_responding() -> None:
    server = checked(sending(), SILENT_CHECKS)

    assert written(server, 10).log.base.index == 3
    server = written(checked(server, 1), 10)
    assert server.log.base.index == 14
    assert outrun_peers(server) == ()


def test_5_1_the_wait_for_a_peer_that_stores_a_snapshot_is_longer_but_ends() -> None:
    server = checked(take(sending(), SnapshotSent("n2", ok=True))[0], 50)

    assert written(server, 10).log.base.index == 3
    assert written(checked(server, 1), 10).log.base.index == 14


def test_5_1_signs_of_life_extend_that_wait_until_they_stop_or_the_disk_seems_to_hang() -> None:
    server = checked(take(sending(), SnapshotSent("n2", ok=True))[0], 60, advancing=("n2",))

    for times, advancing in (SILENT_CHECKS - 1, ()), (HUNG_CHECKS - 60, ("n2",)):
        last = checked(server, times, advancing)
        assert written(last, 10).log.base.index == 3
        assert written(checked(last, 1, advancing), 10).log.base.index == 14


def test_5_1_a_second_snapshot_in_a_row_is_reported_unless_the_peer_had_continued() -> None:
    installed, _ = receive(written(sending(), 10), InstallSnapshotResponse("n2", 2, match=4))
    continued, _ = receive(installed, appended("4:1", 9, term=2))

    for before, last, reported in (installed, "4:1", ("n2",)), (continued, "9:2", ()):
        server = written(checked(before, 20), 10)
        server, _ = receive(server, refused("25:2", last, term=2))
        assert outrun_peers(server) == reported
        assert ("one snapshot after another" in explain_outrun(server, "n2")) == bool(reported)
        server, _ = receive(server, InstallSnapshotResponse("n2", 2, match=25))
        assert outrun_peers(checked(server, 1)) == ()


def test_5_1_further_streams_to_a_silent_peer_do_not_restart_the_wait() -> None:
    silent = checked(sending(), 51)
    for results in product((True, False), repeat=3):
        server = silent
        for ok in results:
            server = written(take(server, SnapshotSent("n2", ok))[0], 10)
            assert server.log.base.index == server.log.last_index - 1
            server, _ = take(server, TimerExpired(Timer.HEARTBEAT))


def test_5_1_the_byte_limit_also_ends_the_wait_for_a_peer_that_stores_a_snapshot() -> None:
    server = checked(take(sending(), SnapshotSent("n2", ok=True))[0], 20)

    assert written(server, 10).log.base.index == 3
    server, _ = take(written(server, 101), TimerExpired(Timer.HEARTBEAT))
    assert written(server, 10).log.base.index == 115
    assert outrun_peers(server) == ()


def test_5_1_a_peer_that_needs_more_than_the_limit_is_reported_until_it_has_caught_up() -> None:
    assert written(sending(room=10), 10).log.base.index == 4, "just enough for this snapshot"

    server = written(sending(room=10), 11)

    assert server.log.base.index == 15
    assert outrun_peers(checked(server, 1)) == ("n2",)
    assert outrun_peers(checked(server, SILENT_CHECKS + 1)) == (), "it is down, not slow"
    assert "n2 cannot catch up" in explain_outrun(server, "n2")
    server, _ = receive(server, InstallSnapshotResponse("n2", 2, match=16))
    assert outrun_peers(checked(server, 1)) == ()


def test_5_1_a_snapshot_that_is_not_newer_changes_nothing_on_a_leader() -> None:
    server = written(sending(), 10)

    assert take(server, SnapshotTaken(5)) == (server, ())


def test_5_1_only_a_leader_reports_outrun_peers() -> None:
    assert outrun_peers(follower()) == ()
