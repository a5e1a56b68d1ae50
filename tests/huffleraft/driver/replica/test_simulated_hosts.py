"""Replicas on simulated hosts, under faults."""

from collections import Counter

import pytest

from tests.huffleraft.driver.replica.cluster import INITIAL, OperatedCluster
from tests.huffleraft.driver.replica.progress import run_progress
from tests.huffleraft.driver.replica.simulation import REACHED, simulate
from tests.huffleraft.driver.replica.world import CALM
from tests.support.seed import SEED, seed_on_failure


def test_replicas_agree_under_faults_and_recover_after_them():
    simulate(seed=1)


def test_a_host_restarts_after_a_write_of_which_only_the_first_half_reached_the_disk():
    world = OperatedCluster(1, CALM, initial={"n1": INITIAL["n1"]})
    world.run(1)
    world.propose(host := world.leader(), size=100)
    data, host.write = host.write.data, None
    host.store(host.journal + data[: len(data) // 2].ljust(len(data), b"\0"))
    host.restart()
    world.run(1)
    assert (world.leader(), host.state) == (host, [])


@pytest.mark.long
def test_a_healed_quorum_makes_progress_while_the_other_faults_stay():
    assert {"snapshot transfer", "lost read request", "lost entries"} <= set(run_progress(seed=1))


@pytest.mark.long
@pytest.mark.parametrize("seed", range(20))
def test_a_leader_serves_no_stale_lease_read_after_it_leaves_one_voter(seed):
    world = OperatedCluster(seed, CALM)
    world.run(3)
    leader = world.leader()
    heir = next(world.hosts[name] for name in INITIAL if name != leader.name)
    world.change_members(leader, [heir.name], [])
    for _ in range(100):
        server = leader.replica.server
        if server.configuration.is_joint:
            leader.sync_time = 0.5
        world.run(0.002)
        leader.read(lease=True)
        lease = getattr(server.role, "lease", None)
        if lease and lease.held and not server.configuration.is_joint:
            world.isolated = leader.name
        world.propose(heir)
    world.run(3)
    assert world.leader() is heir


@pytest.mark.full
def test_many_runs_pass_and_reach_every_part_of_the_protocol():
    reached = Counter()
    with seed_on_failure(
        "pytest -m release tests/huffleraft/driver/replica/test_simulated_hosts.py"
    ):
        for seed in range(SEED, SEED + 75):
            reached += simulate(seed).reached
    assert reached.keys() >= REACHED
