"""A leader waits for a follower that is storing a snapshot, unless it is dead or its disk hangs."""

import pytest

from huffleraft.core.policies import retention
from huffleraft.driver.replica.snapshots.snapshots import Snapshots
from tests.huffleraft.driver.replica.snapshot_scenes import LIMITS, SnapshotScene


@pytest.fixture
def storing(tmp_path, monkeypatch):
    """Return a cluster whose follower has a whole snapshot, and a function that ends its write."""
    for name, checks in ("SILENT_CHECKS", 2), ("STORING_CHECKS", 3), ("HUNG_CHECKS", 9):
        monkeypatch.setattr(retention, name, checks)
    cluster, writes = SnapshotScene(tmp_path, in_memory=["follower"]), []
    follower, finish = cluster.follower, cluster.follower.finish_write

    def finish_unless_snapshot():
        if follower.write.replaces and len(follower.write.data) > 9000:
            writes.append(follower.write)
        else:
            finish()

    follower.finish_write = finish_unless_snapshot
    cluster.leave_follower_behind(9000)
    cluster.until(lambda: writes)
    return cluster, lambda: follower.later(0, finish)


def holds_log_after(cluster, checks):
    cluster.write(5, size=1500, seconds=1.2 * checks)
    cluster.leader.take_snapshot(9000)
    cluster.run(0.3)
    return len(cluster.leader.replica.server.log) > LIMITS.trailing_entries


def test_one_snapshot_is_enough_for_a_slow_disk(storing):
    cluster, finish = storing
    leader = cluster.leader.replica
    assert holds_log_after(cluster, 7)
    progress = dict(leader.server.role.progress)[cluster.follower.name]
    assert progress.match_index < cluster.follower.replica.server.snapshot.id.index
    assert not progress.is_heard
    finish()
    cluster.catch_up()
    assert (len(cluster.follower.restores), leader.outrun_peers) == (1, {})


def test_a_hung_disk_releases_the_log_and_is_reported(storing):
    cluster, finish = storing
    for _ in range(2):  # it needs no disk to ask for the next snapshot, which restarts the wait
        assert not holds_log_after(cluster, 11)
        (reason,) = cluster.leader.replica.outrun_peers.values()
        assert "one snapshot after another" in reason
    del cluster.follower.finish_write
    finish()
    cluster.catch_up()
    cluster.run(1.5)
    assert cluster.leader.replica.outrun_peers == {}


def test_a_follower_that_dies_releases_the_log(storing):
    cluster, _ = storing
    cluster.follower.crash()
    assert not holds_log_after(cluster, 5)
    assert cluster.leader.replica.outrun_peers == {}


@pytest.mark.long
def test_a_follower_without_signs_of_life_gets_the_shorter_wait(storing, monkeypatch):
    cluster, finish = storing
    monkeypatch.setattr(Snapshots, "sign_of_life", lambda _: None)
    assert holds_log_after(cluster, 2)
    assert not holds_log_after(cluster, 3)
    finish()
    cluster.run(0.5)
    assert list(cluster.leader.replica.outrun_peers) == [cluster.follower.name]
