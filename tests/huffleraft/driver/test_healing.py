"""The progress check heals enough hosts for the cluster to make progress, and no others."""

import pytest

from tests.huffleraft.driver.healing import cause_faults, heal_a_quorum
from tests.huffleraft.driver.load import Run
from tests.huffleraft.driver.progress import return_a_member


@pytest.mark.long
def test_the_healed_hosts_are_a_quorum_for_a_change_that_is_in_no_log_yet():
    run = Run(3701735437)
    cause_faults(run)
    assert run.world.leader().replica._requests._changes, "find a seed that leaves a change waiting"

    heal_a_quorum(run)
    run.recover("healing a quorum")

    assert run.world.committed.voters == ("n2", "n3")


@pytest.mark.long
def test_the_return_of_one_member_does_not_correct_the_address_of_another():
    run = Run(3252621242)
    cause_faults(run)
    heal_a_quorum(run)
    run.recover("healing a quorum")
    listed = run.world.committed.address_of("n5")
    assert listed not in (None, run.hosts["n5"].address), "find a seed in which n5 has moved"

    return_a_member(run)

    assert run.world.committed.address_of("n5") == listed
