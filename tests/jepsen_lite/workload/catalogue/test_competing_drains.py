"""The final drains of a queue compete for its values, and one node may always win."""

import asyncio
from types import SimpleNamespace

import pytest

from jepsen_lite import Refused, Target
from jepsen_lite.workload.catalogue.queues import Queue
from jepsen_lite.workload.clients.request import Request
from jepsen_lite.workload.on_target import TargetWorkload
from jepsen_lite.workload.recorder import Recorder
from tests.jepsen_lite.workload.catalogue.virtual_runs import MEMBERS
from tests.support.virtual_time import InstantLoop

pytestmark = pytest.mark.long


class Unfair(Target):
    """n2 raises *error* until n1 has taken every value, or forever if it *is_broken*."""

    def __init__(self, error, is_broken):
        self.values, self.error, self.is_broken = [], error, is_broken

    async def client(self, node):
        async def enqueue(value):
            self.values.append(value)

        async def dequeue():
            has_lost = node.name == "n2" and bool(self.values or self.is_broken)
            await asyncio.sleep(0.7 if has_lost else 0.2)
            if has_lost:
                raise self.error
            return self.values.pop() if self.values else None

        return SimpleNamespace(enqueue=enqueue, dequeue=dequeue)


async def unread_nodes(target, values):
    load = TargetWorkload(Queue, target, MEMBERS)
    await load.set_up()
    await load.probe()
    client = load.client("n1")
    for value in range(values):
        await client.perform(Request("enqueue", None, value))
    await client.close()
    standbys = await load.read_finally(Recorder([], lambda: 0, 2), within=3)
    return {*load.errors, *standbys}


@pytest.mark.parametrize("error", [Refused, ConnectionResetError])
@pytest.mark.parametrize("is_broken", [False, True])
def test_a_node_counts_as_unread_only_if_it_still_fails_without_a_rival(error, is_broken):
    for values in (*range(10, 20), 60):
        target = Unfair(error, is_broken)
        with asyncio.Runner(loop_factory=InstantLoop) as runner:
            unread = runner.run(unread_nodes(target, values))

        assert (unread, target.values) == ({"n2"} if is_broken else set(), []), values
