"""A member that is still restoring its snapshot leads only while no other member can."""

import pytest

from huffleraft import conformance, core
from huffleraft.core.policies.readiness import HANDOVER_REF
from huffleraft.driver import DiskImage, Driver, Timing
from tests.huffleraft.driver.replica.snapshot_scenes import NAMES, SnapshotScene
from tests.huffleraft.driver.replica.test_snapshot_transfers import small_blocks_and_no_syncs  # noqa: F401
from tests.huffleraft.driver.test_obligations import breaks


def restart_slowly(cluster, *members):
    for member in members:
        member.take_snapshot()
    cluster.run(0.1)
    for member in members:
        member.crash()
        member.restore_time = 1000
        member.start()
    cluster.run(0.3)


def leads(member):
    return member.replica.server.leader == member.name


def transfer(cluster, to):
    ref = cluster.leader.replica.transfer_leadership(to, cluster.now)
    cluster.leader.pump()
    cluster.run(0.1)
    assert ref in cluster.leader.answers, "the transfer is still pending"
    return cluster.leader.answers[ref].outcome


def restoring_driver(names=NAMES):
    disk = DiskImage.new("n1", {name: name for name in names}).next_boot()
    driver = Driver(disk, 0, uniform=min)
    driver.set_ready(False, 0)
    return driver


@pytest.mark.parametrize("cause", ["a restart", "the leader's snapshot"])
def test_leadership_is_not_transferred_to_it(tmp_path, cause):  # TiKV
    cluster = SnapshotScene(tmp_path)
    if cause == "a restart":
        restart_slowly(cluster, cluster.follower)
    else:
        cluster.follower.restore_time = 1000
        cluster.leave_follower_behind(10)
        cluster.run(0.5)
    refused = core.Rejected(core.Reason.TARGET_BEHIND, cluster.leader.name)
    assert transfer(cluster, cluster.follower.name) == refused
    assert transfer(cluster, None) == core.HandedOver(cluster.third.name)


def test_it_obeys_timeout_now_only_once_it_is_ready():
    driver = restoring_driver()
    for role in (core.Follower, core.Candidate):
        driver.handle(core.Received(core.TimeoutNow("n2", 1)), 0)
        assert type(driver.server.role) is role
        driver.set_ready(True, 0)


@pytest.mark.parametrize("is_restored", [False, True])
def test_it_campaigns_after_its_peers_or_when_its_restore_ends(is_restored):  # NATS
    driver, late = restoring_driver(), 2 * Timing().election_max
    for now in (driver.deadline, late):
        driver.tick(now)
    assert type(driver.server.role) is core.Follower
    driver.set_ready(is_restored, late)
    assert (driver.deadline == late) is is_restored
    driver.tick(driver.deadline)
    assert type(driver.server.role) is core.PreCandidate


def test_a_sole_voter_does_not_wait():
    driver = restoring_driver(["n1"])
    driver.tick(0)
    assert driver.server.leader == "n1"


def test_the_host_may_not_use_the_ref_of_the_handover():
    with breaks("O6"):
        restoring_driver().handle(core.TransferRequested(HANDOVER_REF), 0)


def test_with_the_best_log_it_wins_and_hands_over_at_once(tmp_path):
    cluster = SnapshotScene(tmp_path, recordings=tmp_path / "recordings")
    restart_slowly(cluster, cluster.follower)
    assert type(transfer(cluster, cluster.follower.name)) is core.Rejected
    cluster.third.crash()
    cluster.write()
    cluster.leader.crash()
    cluster.third.start()
    cluster.until(lambda: leads(cluster.follower), seconds=4)
    cluster.until(lambda: leads(cluster.third), seconds=0.2)
    cluster.follower.later(0, cluster.follower.replica.restored, cluster.now)
    cluster.run(0.1)
    assert (cluster.follower.state, cluster.follower.answers) == ([b"c0"], {})
    cluster.third.crash()
    cluster.follower.crash()
    assert conformance.check(cluster.observer.recordings).violations == ()


def all_restoring(folder):
    cluster = SnapshotScene(folder)
    members = cluster.hosts.values()
    restart_slowly(cluster, *members)
    cluster.until(lambda: any(map(leads, members)))
    cluster.run(0.3)
    return cluster, [member for member in members if not leads(member)]


@pytest.mark.long
def test_if_all_are_restoring_one_leads_until_another_is_ready(tmp_path):  # SeaweedFS
    cluster, (_, last) = all_restoring(tmp_path)
    last.later(0, last.replica.restored, cluster.now)
    cluster.until(lambda: leads(last), seconds=0.3)


@pytest.mark.long
def test_a_peer_that_does_not_take_over_is_not_asked_for_ever(tmp_path):
    cluster, (deaf, other) = all_restoring(tmp_path)
    driver = deaf.replica._driver
    driver.set_ready = lambda *_: None  # its packets claim that it is ready
    for member in (deaf, other):
        member.later(0, member.replica.restored, cluster.now)
        cluster.run(0.2)
    assert not leads(other)
    cluster.until(lambda: leads(other), seconds=1.5)
