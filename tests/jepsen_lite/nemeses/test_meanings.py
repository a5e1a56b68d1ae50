"""Which nodes each name hits, for any target and under huffleraft's workload `mixed`."""

import asyncio
from dataclasses import replace
from unittest.mock import patch

import pytest

from jepsen_lite import Target
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.faults import Kill, PowerLoss, links_between
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.policy import Policy
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.support.virtual_time import InstantLoop

NODES = ("n1", "n2", "n3", "n4", "n5")


class Reckless(Policy):
    def may_begin(self, kind, active):
        return True

    def expects_health(self, kind):
        return kind.alone

    async def rest(self, planned):
        await asyncio.sleep(planned.calm)


@patch.multiple(PowerLoss, apply=Kill.apply, undo=Kill.undo, had_effect=Kill.had_effect)
def inject(folder, kinds, *, running=NODES, seed=1, time_limit=1e-9):
    async def main():
        network = FakeNetwork(links=links_between(NODES))
        cluster = FakeCluster(NODES, folder, network, names_leader=True)
        await cluster.restart(running)
        with Journal(folder / "faults.jsonl") as journal:
            options = {"seed": seed, "time_limit": time_limit, "policy": Reckless(cluster)}
            return await Nemesis(cluster, journal, kinds, pace=Pace.lasting(0.6), **options).run()

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        outcome = runner.run(main())
    assert outcome.unbitten == ()
    return outcome.faults


LATE_RETURN = [1, 1, 5, 2, 5, 2]


@pytest.mark.parametrize(
    "name, general, mixed",
    [
        ("kill-all", LATE_RETURN, [5]),
        ("kill-all-together", [5], [5]),
        ("kill-all-late-return", LATE_RETURN, LATE_RETURN),
        ("power-loss-one", [1, 1], [1, 1]),
        ("power-loss-majority", [3], [3]),
        ("power-loss-all", [5, 5, 1], [5, 5]),
        ("power-loss-partitioned", [3, 1], [3]),
        ("power-loss-restarting", [5, 5], [1, 1]),
        ("power-loss-restarting-one", [1, 1], [1, 1]),
        ("power-loss-restarting-all", [5, 5], [5, 5]),
    ],
)
def test_each_step_of_a_fault_stops_the_documented_number_of_nodes(tmp_path, name, general, mixed):
    for kinds, counts in (
        (kinds_named([name], Target()), general),
        ([MIXED[name].kind], mixed),
    ):
        faults = inject(tmp_path, kinds)

        assert [len(one.nodes) for one in faults if one.nodes] == counts
        assert name in {one.kind for one in faults}


def test_an_overlapping_power_loss_hits_only_running_nodes_with_and_without_held_syncs(tmp_path):
    faults = inject(tmp_path, MIXED.kinds(["power-loss-all"]), running=NODES[1:])

    assert {one.nodes for one in faults} == {NODES[1:]}
    assert {one.fault.syncs is None for one in faults} == {True, False}


@pytest.mark.parametrize("alone", [True, False])
def test_a_kind_that_must_be_alone_overlaps_with_nothing_whatever_the_policy(tmp_path, alone):
    pause, halves = kinds_named(["pause-one", "halves"], Target())

    faults = inject(tmp_path, [replace(pause, alone=alone), halves], time_limit=10)

    overlap = any(a.is_on(b.begin_ns) for a in faults for b in faults if a.kind != b.kind)
    assert overlap != alone
