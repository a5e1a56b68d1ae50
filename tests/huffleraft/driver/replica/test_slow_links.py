"""Replicas whose quorum needs a member with a slow or faulty link, or a hung disk."""

import pytest

from tests.huffleraft.driver.replica.snapshot_scenes import SnapshotScene

pytestmark = pytest.mark.long


def term_of(cluster):
    return cluster.leader.replica.server.current_term


def needing_the_follower(folder, count, size):
    """Return a cluster whose only running follower lacks *count* commands."""
    cluster = SnapshotScene(folder)
    cluster.follower.crash()
    cluster.write(count, size=size, seconds=0.3)
    cluster.third.crash()
    cluster.follower.start()
    return cluster


@pytest.mark.parametrize("bandwidth, size", [(250_000, 10_000), (8_000, 500)])
def test_catching_up_uses_a_slow_link_well_and_keeps_the_leader(tmp_path, bandwidth, size):
    cluster = needing_the_follower(tmp_path, 10 * bandwidth // size, size)
    cluster.follower.bandwidth, term = bandwidth, term_of(cluster)

    cluster.catch_up(14)

    assert term_of(cluster) == term


def test_a_link_that_becomes_slow_costs_at_most_one_election(tmp_path):
    cluster = needing_the_follower(tmp_path, 800, 10_000)
    cluster.follower.bandwidth, term = 2_000_000, term_of(cluster)
    cluster.run(2)
    cluster.follower.bandwidth = 100_000

    cluster.catch_up(55)

    assert term_of(cluster) <= term + 1


def test_a_long_link_is_not_mistaken_for_a_slow_one(tmp_path):
    cluster = needing_the_follower(tmp_path, 1000, 10_000)
    cluster.follower.latency = 0.15

    cluster.catch_up(8 * 2 * cluster.follower.latency)


def test_a_long_snapshot_keeps_the_leader_until_it_stops_advancing(tmp_path):
    cluster = SnapshotScene(tmp_path)
    cluster.follower.bandwidth, term = 20_000, term_of(cluster)
    cluster.leave_follower_behind(1_000_000)
    cluster.third.crash()
    cluster.write(seconds=30)
    assert (term_of(cluster), cluster.follower.restores) == (term, [])

    cluster.follower.begin_task, cluster.follower.bandwidth = lambda _task: None, 1e9

    cluster.until(lambda: cluster.leader.replica.server.leader is None, 25)


def test_a_long_snapshot_that_resumes_after_a_failure_keeps_the_leader(tmp_path):
    cluster = SnapshotScene(tmp_path)
    cluster.follower.bandwidth, term = 20_000, term_of(cluster)
    cluster.leave_follower_behind(700_000)
    cluster.third.crash()
    cluster.write(seconds=25)

    cluster.follower.replica._snapshots.receive_chunk = lambda _chunk, _now: None
    cluster.run(8)  # the stream times out, although the follower responds to heartbeats
    del cluster.follower.replica._snapshots.receive_chunk
    cluster.catch_up(20)

    assert term_of(cluster) == term


def test_a_leader_whose_large_packets_are_lost_gives_way_despite_its_longer_log(tmp_path):
    cluster = SnapshotScene(tmp_path)
    send, term = cluster.send, term_of(cluster)

    def send_if_small(source, target, packet):
        if source != cluster.leader.name or len(packet) < 1500:
            send(source, target, packet)

    cluster.send = send_if_small
    cluster.write(size=2000, seconds=24)

    assert term_of(cluster) > term
    assert cluster.third.replica.server.leader in (cluster.follower.name, cluster.third.name)
