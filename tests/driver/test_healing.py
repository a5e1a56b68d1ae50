"""The progress check heals enough hosts for the cluster to make progress."""

import pytest

from tests.driver.healing import cause_faults, heal_a_quorum
from tests.driver.load import Run


@pytest.mark.long
def test_the_healed_hosts_are_a_quorum_for_a_change_that_is_in_no_log_yet():
    run = Run(3701735437)
    cause_faults(run)
    assert run.world.leader().replica._requests._changes, "find a seed that leaves a change waiting"

    heal_a_quorum(run)
    run.recover("healing a quorum")

    assert run.world.committed.voters == ("n2", "n3")
