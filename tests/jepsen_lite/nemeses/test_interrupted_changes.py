"""A power loss can interrupt a membership change. The next change must not build on it."""

from dataclasses import replace

import pytest

from jepsen_lite.nemeses.faults import Replace
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.kinds import AimedFault
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.plan import CrashModel
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.nemeses.kinds import REPLACE_MEMBER
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from tests.jepsen_lite.machine.cluster.three import TIMEOUT, all_agree, fake_nodes
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.nemeses.running import run_nemesis

pytestmark = [pytest.mark.anyio, pytest.mark.long]

NO_REST = Pace(fault=(0, 0), outage=(0, 0), calm=(0, 0), rest=(0, 0))


async def test_an_interrupted_replacement_is_completed_before_the_next_node_is_killed(tmp_path):
    require_disks()

    def aim(view, _rng):
        assert len(view.running) == 3, "another node would be killed while one is missing"
        node = min(set(view.running) - {view.leader})
        return AimedFault(Replace(node), (node,))

    config = replace(fake_nodes(), crash_model=CrashModel.STRICT)
    async with Cluster.start(config, tmp_path) as cluster:
        await cluster.ready(within=TIMEOUT)
        await all_agree(cluster)
        members = WantedMembers(cluster)
        victim = min(set(cluster.nodes) - {cluster.leader()})
        members.dismiss(victim)  # A replacement begins with these two steps.
        await cluster.condemn(victim)

        with Journal(tmp_path / "faults.jsonl") as journal:
            outcome = await run_nemesis(
                cluster,
                journal,
                seed=1,
                time_limit=0.01,
                most=6000,
                kinds=[replace(REPLACE_MEMBER, aim=aim)],
                pace=NO_REST,
                members=members,
            )

    assert outcome.faults[0].bit.joined == "n5"  # n4 took the place of the first victim
