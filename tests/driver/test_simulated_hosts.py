"""Replicas on simulated hosts, under faults."""

from collections import Counter

import pytest

from tests.driver.hosts import simulate
from tests.seed import SEED, seed_on_failure

REACHED = {
    *("Committed", "Rejected", "Unknown", "HandedOver", "ReadReady", "Halt"),
    *("RestoreState", "SnapshotChunk", "ReadIndexResponse", "TimeoutNow", "a torn write"),
    *("RestoreSnapshot", "SnapshotFailed", "a torn snapshot file", "a move"),
}


@pytest.mark.slow
def test_replicas_agree_under_faults_and_recover_after_them():
    simulate(seed=1)


@pytest.mark.deep
def test_many_runs_pass_and_reach_every_part_of_the_protocol():
    reached = Counter()
    with seed_on_failure("pytest -m deep tests/driver/test_simulated_hosts.py"):
        for seed in range(SEED, SEED + 25):
            reached += simulate(seed).reached
    assert reached.keys() >= REACHED
