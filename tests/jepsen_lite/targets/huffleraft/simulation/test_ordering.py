"""Memory addresses do not decide the order in which a simulation cancels tasks."""

import subprocess
import sys

import pytest

PROGRAM = """
import asyncio, random, sys, anyio
from jepsen_lite.targets.huffleraft.simulation.run import simulated_runner
from jepsen_lite.targets.huffleraft.simulation.system import Clock

rng, padding = random.Random(sys.argv[1]), []

async def wait(number):
    try:
        await anyio.sleep_forever()
    finally:
        print(number)

async def wait_in_a_scope(number):
    padding.extend(bytes(size) for size in rng.choices(range(400), k=100))
    with anyio.CancelScope():
        await wait(number)

async def main():
    async with anyio.create_task_group() as tasks:
        for number in range(60):
            padding.extend(bytes(size) for size in rng.choices(range(400), k=100))
            tasks.start_soon(wait if number % 2 else wait_in_a_scope, number)
        await asyncio.sleep(1)
        tasks.cancel_scope.cancel()

simulated_runner(Clock(), 1).run(main())
"""


@pytest.mark.full
def test_tasks_and_scopes_are_cancelled_in_the_same_order_wherever_they_are_in_memory():
    first, second = (
        subprocess.check_output([sys.executable, "-c", PROGRAM, layout]).split() for layout in "12"
    )

    assert len(first) == 60
    assert first == second
