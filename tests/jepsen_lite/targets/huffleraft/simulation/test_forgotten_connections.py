"""A simulated run finds nodes that never replace a forgotten connection, and passes ours."""

import asyncio

import pytest

from huffleraft.node.runtime.peers.silence import Silence
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.simulation.subprocesses import simulate_in_subprocess

pytestmark = pytest.mark.long

PLAN = Plan(
    seed=7, nodes=3, faults_seconds=2, faults=("forget-connections",), rate=5, simulated=True
)


def trust_every_link(_plan, _folder):
    """Plant the bug in the simulation's process. Return no schedule, so that the plan's is used."""
    Silence.inspect = lambda *_: None


@pytest.mark.full
@pytest.mark.parametrize(
    "plant, verdict", [(None, Verdict.TRUE), (f"{__name__}:trust_every_link", Verdict.FALSE)]
)
def test_progress_needs_nodes_that_notice_the_silence(tmp_path, plant, verdict):
    asyncio.run(simulate_in_subprocess(PLAN, tmp_path, print, schedule=plant))

    results = {check.name: check.valid for check in check_run(tmp_path).checks}
    assert results["progress"] is verdict
    assert results["alive"] is Verdict.TRUE
