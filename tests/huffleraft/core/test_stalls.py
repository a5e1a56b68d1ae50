"""Tests of a leader whose peers respond, but store nothing (§6.2)."""

import pytest

from huffleraft.core import (
    ClientRequested,
    ConfigurationRequested,
    Leader,
    SnapshotSent,
    Timer,
    TimerExpired,
)
from huffleraft.scripts.cluster import addressed
from tests.huffleraft.core.building import (
    appended,
    ask,
    durable,
    leader,
    receive,
    refused,
    sent,
    take,
)
from tests.huffleraft.core.test_retention import sending

NOTHING_NEW = appended("1:1", 2, term=2)
NEEDS_SNAPSHOT = refused("4:1", "1:1", term=2)
N3_KEEPS_UP = appended("5:2", 5, term=2, source="n3")


def checked(server, times, *responses, advancing=()):
    """Pass *times* quorum checks, with the same *responses* before each."""
    for _ in range(times):
        for response in responses:
            server, _ = receive(server, response)
        server, _ = take(server, TimerExpired(Timer.CHECK_QUORUM, advancing))
    return server


def leads(server):
    return isinstance(server.role, Leader)


def proposing():
    return durable(take(leader(term=1), ClientRequested(((1, b"x"), (2, b"y"))))[0])


def test_6_2_a_leader_steps_down_if_its_quorum_responds_but_stores_nothing():
    server = checked(proposing(), 16, NOTHING_NEW)

    assert leads(server)
    assert not leads(checked(server, 1, NOTHING_NEW))


def test_6_2_each_stored_entry_restarts_the_wait():
    server = checked(proposing(), 16, NOTHING_NEW)

    assert leads(checked(server, 16, appended("2:2", 3, term=2)))


def test_6_2_an_idle_leader_stays():
    assert leads(checked(leader(term=1), 20, NOTHING_NEW))


def test_6_2_a_stalled_peer_matters_only_once_the_quorum_needs_it():
    server = checked(proposing(), 20, NOTHING_NEW, appended("2:2", 4, term=2, source="n3"))

    assert leads(server)
    assert not leads(checked(server, 1, NOTHING_NEW))


def test_6_2_the_time_that_a_peer_was_down_is_not_a_stall():
    server = checked(proposing(), 20, appended("2:2", 4, term=2, source="n3"))

    assert leads(checked(server, 16, refused("2:2", "1:1", term=2)))


def test_6_2_one_of_two_voters_waits_for_the_other():
    server, _ = receive(leader(term=1), NOTHING_NEW)
    server, _ = take(server, ConfigurationRequested(1, addressed(["n1", "n2"]), ()))

    assert leads(checked(durable(server), 20, NOTHING_NEW))


def test_6_2_a_snapshot_may_take_any_time():
    server = checked(sending(), 40, NEEDS_SNAPSHOT)
    server, _ = take(server, SnapshotSent("n2", ok=True))

    assert leads(checked(server, 16, refused("3:1", "1:1", term=2)))


def test_6_2_retrying_a_failed_snapshot_does_not_hide_a_stall():
    server, _ = take(checked(sending(), 16, NEEDS_SNAPSHOT), SnapshotSent("n2", ok=False))
    server, _ = take(server, TimerExpired(Timer.HEARTBEAT))

    assert server.streams == ("n2",)
    assert not leads(checked(server, 1, NEEDS_SNAPSHOT))


def retried(server):
    server, _ = receive(take(server, SnapshotSent("n2", ok=False))[0], NEEDS_SNAPSHOT)
    server, _ = take(server, TimerExpired(Timer.HEARTBEAT))
    assert server.streams == ("n2",)
    return server


@pytest.mark.parametrize("before", [15, 16, 17])
def test_6_2_a_broken_stream_is_not_a_stall_if_the_embedder_saw_it_advance(before):
    server = checked(sending(), before, NEEDS_SNAPSHOT, advancing=("n2",))

    assert leads(checked(retried(server), 3, NEEDS_SNAPSHOT))


@pytest.mark.parametrize("before", [15, 16, 17])
def test_6_2_a_broken_stream_is_not_a_stall_if_the_peer_was_silent(before):
    server = checked(sending(), before, NEEDS_SNAPSHOT)

    assert leads(checked(retried(checked(server, 1, N3_KEEPS_UP)), 3, NEEDS_SNAPSHOT))
    assert leads(checked(checked(retried(server), 2, N3_KEEPS_UP), 3, NEEDS_SNAPSHOT))


def test_6_2_a_stall_ends_when_the_retry_advances_or_outlasts_the_embedders_timeout():
    server = retried(checked(sending(), 16, NEEDS_SNAPSHOT))

    assert leads(checked(server, 3, NEEDS_SNAPSHOT, advancing=("n2",)))
    assert not leads(checked(server, 1, NEEDS_SNAPSHOT, advancing=("n3",)))
    assert not leads(checked(checked(server, 14, NEEDS_SNAPSHOT, N3_KEEPS_UP), 1, NEEDS_SNAPSHOT))
    assert leads(checked(checked(server, 15, NEEDS_SNAPSHOT, N3_KEEPS_UP), 3, NEEDS_SNAPSHOT))


def test_6_2_a_leader_that_gave_way_votes_at_once_but_campaigns_last():
    server, campaigns = checked(proposing(), 17, NOTHING_NEW), []
    assert sent(receive(server, ask("4:2", term=3))[1])[0].vote_granted

    for _ in range(4):
        server, effects = take(server, TimerExpired(Timer.ELECTION))
        campaigns.append(bool(sent(effects)))

    assert campaigns == [False, False, False, True]
