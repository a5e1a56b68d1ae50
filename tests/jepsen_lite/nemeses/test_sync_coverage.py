"""Power losses interrupt the syncs that a node really has, and name those that they missed."""

import asyncio
from types import SimpleNamespace

import pytest

from jepsen_lite import Target
from jepsen_lite.machine.disks.values import LOSE_ALL, DiskCounts, Losses
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.journal import Journal, read_faults
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.targets.huffleraft.nemeses.kinds import DEFAULT_POWER_LOSSES
from jepsen_lite.workload.activity import Activity
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.jepsen_lite.nemeses.test_meanings import inject
from tests.support.virtual_time import InstantLoop


class Service(FakeCluster):
    """One node with its disk and a client. It pauses for *pause* seconds after its second sync."""

    def __init__(self, folder, start, write, pause):
        super().__init__(["n1"], folder, FakeNetwork(), names_leader=False)
        self.shape = start, write, pause
        self.activity = Activity(self.now, lambda *_: True)
        self.hit = {"start": set(), "write": set()}
        self.syncs, self.held, self.hold_at = 0, 0, None
        self.disks = SimpleNamespace(
            counts=self.counts, hold_syncs=self.hold_syncs, is_traced=False
        )

    async def _start_node(self, node):
        await super()._start_node(node)
        self.task = asyncio.create_task(self.serve(*self.shape))

    async def serve(self, start, write, pause):
        for number in range(start):
            await asyncio.sleep(pause if number == 2 else 0)
            await self.sync("start", number + 1)
        while True:
            await asyncio.sleep(0.2)
            self.activity.sent(0)
            for number in range(write):
                await self.sync("write", number + 1)
            self.activity.received(0, "n1", SimpleNamespace(f=""), SimpleNamespace(is_response=1))

    async def sync(self, phase, number):
        if self.syncs == self.hold_at:
            self.held += 1
            self.hit[phase].add(number)
            await asyncio.Event().wait()
        self.syncs += 1

    async def counts(self):
        return {"n1": DiskCounts(1, self.syncs, self.held)}

    async def hold_syncs(self, _node, after):
        self.hold_at = self.syncs + after

    async def lose_power(self, nodes, _seed, _image):
        self.task.cancel()
        self.hold_at = None
        await self.kill(nodes)
        await asyncio.sleep(0.01)
        return self.now(), {"n1": Losses()}


def run(folder, faults, *, start, write, pause=0, seed=1, time_limit=1e-9):
    async def main():
        service = Service(folder, start, write, pause)
        await service.restart(["n1"])
        await service.activity.next_write(60)
        with Journal(folder / "faults.jsonl") as journal:
            options = {"seed": seed, "time_limit": time_limit, "activity": service.activity}
            kinds = kinds_named([faults], Target())
            outcome = await Nemesis(service, journal, kinds, pace=Pace.lasting(1), **options).run()
        assert not outcome.faults[-1].bit.kept_down  # A replay would leave the node down.
        assert outcome.gaps[-1].code == "method-limit"
        return service.hit, outcome.gaps[-1].reason

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(main())


@pytest.mark.parametrize("start, write, pause", [(13, 2, 0), (1, 14, 0), (5, 1, 1)])
def test_one_round_interrupts_each_sync_of_a_start_and_a_write(tmp_path, start, write, pause):
    hit, sentence = run(tmp_path, "power-loss", start=start, write=write, pause=pause)

    assert (len(hit["start"]), len(hit["write"])) == (start, write)
    assert "may have missed rare syncs" in sentence


def test_a_sync_that_was_aimed_at_but_not_reached_is_reported(tmp_path):
    hit, sentence = run(tmp_path, "power-loss-restarting", start=3, write=1, pause=5)

    assert hit["start"] == {1, 2}
    assert sentence == "it never interrupted syncs 3-4 of about 4 in a start"


def test_a_long_start_is_sampled_and_later_turns_try_the_rest(tmp_path):
    first, sentence = run(tmp_path, "power-loss-restarting", start=40, write=1)
    other, _ = run(tmp_path, "power-loss-restarting", start=40, write=1, seed=2)
    longer, _ = run(tmp_path, "power-loss-restarting", start=40, write=1, time_limit=25)

    assert first["start"] != other["start"]
    assert "of about 41 in a start" in sentence
    assert len(longer["start"]) == 40


def test_a_run_that_interrupts_no_start_says_so(tmp_path):
    _, sentence = run(tmp_path, "power-loss-majority", start=2, write=6)

    assert "never interrupted any sync of a start, or syncs " in sentence
    assert "of about 6 in a write" in sentence


def test_a_seed_of_huffleraft_keeps_its_power_losses(tmp_path):
    faults = inject(tmp_path, DEFAULT_POWER_LOSSES, time_limit=2)

    assert [one.fault.syncs for one in faults if one.nodes] == [
        0,
        7,
        2,
        None,
        3,
        None,
        0,
        None,
        None,
        1,
        2,
        1,
        None,
        3,
        0,
        None,
    ]


def test_two_power_losses_of_a_run_spare_nothing_that_is_unsynced(tmp_path):
    run(tmp_path, "power-loss", start=1, write=1, time_limit=30)

    faults = read_faults(tmp_path / "faults.jsonl")
    total = [one.kind for one in faults if one.fault.seed == LOSE_ALL]
    assert total == ["power-loss-all", "power-loss-majority"]
