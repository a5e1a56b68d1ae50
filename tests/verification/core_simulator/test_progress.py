"""A healed quorum of cores makes progress. The stage `progress` tries more seeds."""

import pytest

from tests.verification.core_simulator.progress import SITUATIONS, run_progress

pytestmark = pytest.mark.long

SEEDS = (1, 2, 6, 12, 20, 24)


def test_a_healed_quorum_makes_progress_in_every_situation() -> None:
    reached = {situation for seed in SEEDS for situation in run_progress(seed)}

    assert reached >= set(SITUATIONS)
