"""The register workload notices what a system does with a write long after it was sent."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from jepsen_lite import Verdict
from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.history import History
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.catalogue import Register, Set
from jepsen_lite.workload.on_target import TargetWorkload
from jepsen_lite.workload.processes import ClientProcesses, RateLimit
from jepsen_lite.workload.recorder import Recorder
from tests.jepsen_lite.workload.catalogue.servers import State
from tests.jepsen_lite.workload.catalogue.virtual_runs import MEMBERS, InMemory
from tests.support.virtual_time import InstantLoop


class Stalling(InMemory):
    """For a second, n2 holds every response to a write. It applies such a write at these *times*.

    The time 0 is when the write arrives, and 1 is when the stall ends.
    """

    def __init__(self, times=()):
        self.state, self.times = State(), times

    async def client(self, node):
        async def write(key, value):
            now = asyncio.get_running_loop().time()
            if node.name == "n1" or not 1 < now < 2:
                return self.state.write(key, value)
            if 0 in self.times:
                self.state.write(key, value)
            await asyncio.sleep(2 - now)
            return self.state.write(key, value) if 1 in self.times else None

        async def stalled_write(key, value):
            await asyncio.shield(write(key, value))

        def immediate(method):
            async def call(*arguments):
                return method(*arguments)

            return call

        methods = {name: immediate(getattr(self.state, name)) for name in ("read", "add")}
        return SimpleNamespace(write=stalled_write, elements=immediate(list), **methods)


def history_of(target, kind=Register, seed=1, *, wants_writes=True):
    async def main():
        load, events = TargetWorkload(kind, target, MEMBERS), []
        await load.set_up()
        placed = load.place_processes(seed)

        def now():
            return int(asyncio.get_running_loop().time() * 1e9)

        recorder = Recorder(events, now, len(placed))
        recorder.activity = Activity(now, load.workload.is_progress)
        recorder.activity.wants_writes = wants_writes
        async with ClientProcesses(recorder, placed, RateLimit(100)).at_work():
            await asyncio.sleep(2.5)
        await load.read_finally(recorder, 1)
        return History.of(events, model_named(kind.model))

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(main())


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize(
    "times, verdict",
    [((), Verdict.FALSE), ((0,), Verdict.TRUE), ((1,), Verdict.TRUE), ((0, 1), Verdict.FALSE)],
)
def test_a_write_with_a_late_response_must_take_effect_exactly_once(times, verdict, seed):
    history = history_of(Stalling(times), seed=seed)
    cold = [one for one in history.operations if str(one.key).startswith("cold/")]

    assert check_history(replace(history, operations=tuple(cold)), "kv").valid is verdict


@pytest.mark.parametrize("kind, sent", [(Register, {"read"}), (Set, {"add", "read"})])
def test_a_fault_can_stop_the_writes_if_the_workload_has_readers(kind, sent):
    history = history_of(Stalling(), kind, wants_writes=False)

    assert {one.f for one in history.operations} == sent
