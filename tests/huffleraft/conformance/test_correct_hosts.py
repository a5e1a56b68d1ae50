"""A correct host passes, whatever happens to its disk, its network and its scheduling."""

from dataclasses import replace

import pytest

from huffleraft.conformance import assert_conforms, check
from huffleraft.driver import Timing
from tests.huffleraft.conformance.hosts import DriverHost, PlainStepHost, ReplicaHost, StepHost
from tests.huffleraft.conformance.line_hosts import LinesHost
from tests.huffleraft.conformance.workload import Workload
from tests.support.planted import first_in_ci
from tests.verification.search import adapters

HOSTS = [ReplicaHost, DriverHost, StepHost, PlainStepHost, LinesHost]


def simulate(directory, host, seed, actions):
    with Workload(directory, host, seed, lease=seed % 2 == 1, stalls=seed % 3 * 0.002) as world:
        world.work(20)
        for _ in range(actions):
            world.run(world.rng.expovariate(12))
            world.act()
        stuck = world.heal()  # otherwise, a node that was always cut off would look stuck
    report = check(directory)
    if report.verdict == "conforms":  # any other report explains more
        assert not stuck, f"seed {seed}: {sorted(stuck)} did not recover"
    return report


@pytest.mark.long
@pytest.mark.parametrize("host", HOSTS)
def test_a_correct_host_conforms(tmp_path, host):
    report = simulate(tmp_path, host, seed=3, actions=10)
    assert report.verdict == "conforms", str(report)


@pytest.mark.full
@pytest.mark.parametrize("host", HOSTS)
@pytest.mark.timeout(600)
def test_a_correct_host_is_never_accused(tmp_path, host):
    covered = set()
    for seed in range(12):
        report = simulate(tmp_path / str(seed), host, seed, actions=200)
        assert report.verdict == "conforms", f"seed {seed}\n{report}"
        covered.update(report.covered)
    never = set(report.not_covered) - covered
    expected = {"journal"} if host in (ReplicaHost, LinesHost) else {"journal", "state"}
    assert never == expected | ({"clock rate"} if host is PlainStepHost else set())


@pytest.mark.long
@pytest.mark.parametrize(
    "fault", first_in_ci(["sends nothing on n2", "no written on n2", "other cluster on n4"])
)
def test_a_stuck_node_fails_the_search(tmp_path, monkeypatch, fault):
    correct = Workload
    monkeypatch.setitem(globals(), "Workload", lambda *args, **kw: correct(*args, fault, **kw))
    result = adapters.conformance().run(0, tmp_path)
    assert f"node {fault[-2:]}" in result.failures["conformance"]


@pytest.mark.long
def test_a_cluster_that_does_not_recover_fails_the_search(tmp_path, monkeypatch):
    def heal_without_a_network(world, heal=Workload.heal):
        world.conditions = replace(world.conditions, copies=(0,))
        return heal(world)

    monkeypatch.setattr(Workload, "heal", heal_without_a_network)
    with pytest.raises(AssertionError, match="did not recover"):
        adapters.conformance().run(0, tmp_path)


@pytest.mark.long
def test_replicas_may_change_their_timing_one_by_one(tmp_path):
    with Workload(tmp_path, ReplicaHost, lease=True) as world:
        world.work(20)
        for host in world.running():
            world.crash(host)
            host.timing = Timing(heartbeat=0.05, election_min=0.2, election_max=0.4)
            host.start()
            world.work(10)
    report = assert_conforms(tmp_path)
    assert "leases" in report.covered
    assert "membership change" in report.not_covered


@pytest.mark.long
def test_a_driver_may_wait_longer_for_a_promise_or_a_restore(tmp_path):
    with Workload(tmp_path, DriverHost, lease=True) as world:
        world.work(20)
        host = world.hosts["n1"]
        host.crash()
        host.disk, world.isolated = replace(host.disk, promise=2.0), "n1"
        host.start()
        host.driver.set_ready(False, world.now)
        world.work(30)
        world.isolated = None
        host.do(host.driver.set_ready, True, world.now)
        world.work(15)
        leader = world.leader()
        leader.do(leader.driver.set_ready, False, world.now)
        world.work(10)
        assert world.leader() is not leader
    assert_conforms(tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("host", [ReplicaHost, DriverHost, StepHost])
def test_only_the_node_that_lost_entries_is_accused_after_a_reminder(tmp_path, host):
    with Workload(tmp_path, host, 0, "older disk") as world:
        world.work(20)
        follower = next(one for one in world.running() if one is not world.leader())
        older = follower.disk
        world.work(5)
        follower.crash()
        follower.disk = older
        follower.start()
        world.run(1)
    report = check(tmp_path)
    assert "halt" in report.covered
    assert [(one.obligation, one.node) for one in report.violations] == [("O2", follower.name)]
