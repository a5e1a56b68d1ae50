"""The progress check heals enough hosts for the cluster to make progress, and no others."""

import pytest

from tests.huffleraft.driver.replica.cluster import INITIAL, OperatedCluster
from tests.huffleraft.driver.replica.healing import heal_a_quorum
from tests.huffleraft.driver.replica.load import LIMITS, Run
from tests.huffleraft.driver.replica.progress import return_a_member
from tests.huffleraft.driver.replica.world import CALM


@pytest.mark.long
@pytest.mark.parametrize("voters", [{"n1", "n2"}, {"n2", "n3"}, {"n1", "n3"}])
def test_the_healed_hosts_are_a_quorum_for_a_change_that_is_in_no_log_yet(voters):
    run = Run(1, world := OperatedCluster(1, CALM, limits=LIMITS))
    while not ((leader := world.leader()) and leader.replica.server.configuration.identities):
        assert world.now < 10, "no leader recorded the identities"
        world.run(0.001)
    world.change_members(leader, voters, [])
    assert leader.replica._requests._changes, "the change did not have to wait"

    heal_a_quorum(run)
    assert world.healed >= voters
    run.recover("healing a quorum")


@pytest.mark.long
def test_the_return_of_one_member_does_not_correct_the_address_of_another():
    initial = {**INITIAL, "n4": "n4.example", "n5": "n5.example"}
    run = Run(1, world := OperatedCluster(1, CALM, limits=LIMITS, initial=initial))
    world.healed = set(initial) - {"n5"}
    run.hosts["n5"].move(knows_address=False)
    run.recover("a move")

    return_a_member(run)

    assert run.spare.name != "n5", "choose a seed in which another member returns"
    assert world.committed.address_of("n5") == "n5.example"
