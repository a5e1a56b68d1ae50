"""The driver gives a transfer more time while only the leader's own disk is late."""

import pytest

from huffleraft import conformance, core
from tests.huffleraft.driver.replica.snapshot_scenes import SnapshotScene
from tests.huffleraft.driver.replica.test_snapshot_transfers import small_blocks_and_no_syncs  # noqa: F401


def transfer_after_a_write(cluster, sync_time):
    leader = cluster.leader
    leader.sync_time = sync_time
    cluster.write(seconds=0)
    ref = leader.replica.transfer_leadership(cluster.follower.name, cluster.now)
    leader.pump()
    cluster.until(lambda: ref in leader.answers, seconds=10)
    leader.sync_time = 0
    return leader.answers[ref].outcome


def test_a_slow_leader_hands_over_and_its_recording_passes(tmp_path):
    cluster = SnapshotScene(tmp_path, recordings=tmp_path / "recordings")
    cluster.third.crash()
    for _ in range(2):  # the checker learns how long the timer usually runs
        assert type(transfer_after_a_write(cluster, 1)) is core.Rejected
        cluster.run(1)
    cluster.third.start()
    cluster.run(1)
    assert transfer_after_a_write(cluster, 2) == core.HandedOver(cluster.follower.name)
    for member in cluster.hosts.values():
        member.crash()
    assert conformance.check(cluster.observer.recordings).violations == ()


@pytest.mark.parametrize("sync_time", [0.596, 1.196])
def test_the_target_gets_its_full_time_after_the_last_write(tmp_path, sync_time):
    cluster = SnapshotScene(tmp_path)
    assert transfer_after_a_write(cluster, sync_time) == core.HandedOver(cluster.follower.name)
