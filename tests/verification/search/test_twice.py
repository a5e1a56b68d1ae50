"""The search `twice` fails a run that its seed does not determine."""

import asyncio
from contextlib import suppress
from functools import partial

import pytest

from jepsen_lite.targets.huffleraft.schedule import Schedule
from jepsen_lite.targets.huffleraft.simulation.sockets import SimulatedSocket
from tests.verification.search.adapters import twice


def dial(order, _plan, _folder):
    """Return a schedule that dials unused simulated ports in *order*, which no log shows."""

    async def play(_context):
        for port in order("123456789"):
            with suppress(ConnectionRefusedError):
                await SimulatedSocket().connect(int(port))
        await asyncio.sleep(1)

    return Schedule(1, play)


ordered, unordered = partial(dial, sorted), partial(dial, set)


@pytest.mark.full
@pytest.mark.parametrize("schedule,failures", [("ordered", []), ("unordered", ["repeatable"])])
def test_a_run_fails_if_it_depends_on_the_order_of_a_set(schedule, failures, tmp_path):
    result = twice(schedule=f"{__name__}:{schedule}").run(1, tmp_path)

    assert list(result.failures) == failures
