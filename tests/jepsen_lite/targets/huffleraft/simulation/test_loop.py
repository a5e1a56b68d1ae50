"""A run in which no time passes ends all the same."""

import asyncio

import pytest

from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop, TimeStandsStill
from jepsen_lite.targets.huffleraft.simulation.system import Clock


async def turns(count: int, seconds: float) -> None:
    for _ in range(count):
        await asyncio.sleep(seconds)


@pytest.mark.long
def test_much_may_be_done_while_time_passes_and_not_while_it_stands() -> None:
    loop = SimulatedLoop(Clock())
    loop.run_until_complete(turns(110_000, 1e-5))

    busy = loop.create_task(turns(210_000, 0))
    with pytest.raises(TimeStandsStill, match=r"a client is stuck in a busy loop, 1\.10 s into"):
        loop.run_until_complete(busy)

    busy.cancel()
    loop.close()
