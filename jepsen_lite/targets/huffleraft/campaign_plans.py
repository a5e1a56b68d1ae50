"""The plan that a campaign runs for each seed."""

from __future__ import annotations

from typing import Final

from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.plan import Plan

SIZES: Final = (3, 3, 5)
"""The possible cluster sizes. Each run picks one at random, based on its seed.

Size 3 is listed twice to make it twice as likely. Three nodes are enough for most of the scenarios
that can occur with five.
"""
RATES: Final = (5.0, 10.0, 20.0)
"""The possible request rates, in operations per second. Each run picks one, based on its seed.

The rates are low for two reasons. Runs differ mainly in their faults, so more operations would add
little coverage. Also, a lightly loaded cluster reaches states that a busy cluster does not.
"""


def plan_for_seed(
    seed: int,
    faults_seconds: float = 50.0,
    plant: str | None = None,
    *,
    values: bool = False,
    machine: str | None = None,
) -> Plan:
    """Return the plan for one run of a campaign. *seed* picks the cluster size and request rate."""
    return Plan(
        seed=seed,
        nodes=derive_rng(seed, "size").choice(SIZES),
        faults_seconds=faults_seconds,
        rate=derive_rng(seed, "rate").choice(RATES),
        plant=plant,
        simulated=True,
        values=values,
        replicated_class=machine,
    )
