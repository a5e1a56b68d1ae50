"""The faults that hit one node at a time, on five nodes without roles or a leader."""

import asyncio
from unittest.mock import AsyncMock, patch

import pytest

from jepsen_lite.machine.cluster.process import State
from jepsen_lite.machine.disks.values import DiskCounts
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.faults import Kill, PowerLoss
from jepsen_lite.nemeses.graceful import forced_exits
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.rounds import Pace
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork, FakeProcess
from tests.jepsen_lite.nemeses.test_any_target import target_with
from tests.support.virtual_time import InstantLoop

NODES = ("n1", "n2", "n3", "n4", "n5")


@patch.multiple(PowerLoss, apply=Kill.apply, undo=Kill.undo, had_effect=Kill.had_effect)
def inject(folder, name, *, disks=(), time_limit=1e-9, prepare=lambda _: None, **hooks):
    async def main():
        cluster = FakeCluster(NODES, folder, FakeNetwork(), names_leader=False)
        cluster.disks, cluster.can_replace = AsyncMock(), True
        cluster.disks.counts.return_value = dict.fromkeys(NODES, DiskCounts()) | dict(disks)
        prepare(cluster)
        await cluster.restart(NODES)
        kinds = kinds_named(name, target_with(**hooks))
        options = {"seed": 1, "time_limit": time_limit, "pace": Pace.lasting(1)}
        with Journal(folder / "faults.jsonl") as journal:
            return await Nemesis(cluster, journal, kinds, **options).run()

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(main()).faults


@pytest.mark.parametrize("database", NODES)
@pytest.mark.parametrize(
    "name", ["power-loss-one", "power-loss-restarting-one", "power-loss-majority", "slow-disk"]
)
def test_no_fault_of_the_disks_misses_the_only_database(tmp_path, name, database):
    faults = inject(tmp_path, name, disks={database: DiskCounts(writes=1)})
    assert {database in one.target for one in faults} == {True}


def test_the_nodes_with_data_take_turns_and_the_one_that_syncs_is_first(tmp_path):
    disks = {"n1": DiskCounts(writes=9), "n4": DiskCounts(writes=1, syncs=1)}
    faults = inject(tmp_path, "power-loss-one", disks=disks, time_limit=1)
    assert [one.target for one in faults[:4]] == [("n4",), ("n1",)] * 2


@pytest.mark.parametrize("name, step", [("replace-member",) * 2, ("crash", "late-return")])
def test_later_turns_continue_with_the_other_nodes(tmp_path, name, step):
    hit = [one.target[0] for one in inject(tmp_path, name, time_limit=8) if one.kind == step]
    assert tuple(sorted(hit[:5])) == NODES


@pytest.mark.parametrize("database", NODES)
def test_a_fault_of_the_target_finds_the_only_node_that_it_can_affect(tmp_path, database):
    async def evict(node, _nodes):
        return node.name == database

    assert inject(tmp_path, "evict", extra_faults=lambda: {"evict": evict})[-1].did_bite


def test_only_a_server_that_outlives_its_clients_has_to_be_killed(tmp_path, monkeypatch):
    async def gone(process):
        while process.state is not State.DOWN:  # noqa: ASYNC110  # the time is virtual
            await asyncio.sleep(1)

    def prepare(cluster):
        async def disconnect(node):
            if node != "n2":
                cluster.nodes[node].state, cluster.nodes[node].returncode = State.DOWN, 0
            return 1

        cluster.proxy.disconnect = disconnect

    monkeypatch.setattr(FakeProcess, "gone", gone)
    faults = inject(tmp_path, "graceful-restart", prepare=prepare)
    assert [gap.subject for gap in forced_exits(faults)] == ["the shutdown of n2"]
