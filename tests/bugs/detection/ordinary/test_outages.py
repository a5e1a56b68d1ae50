"""The correct services work again after a silent outage of any node, whichever other restarts."""

from asyncio import sleep

import pytest

from benchmarks.detection.ordinary.profiles import POOL_SIZE
from tests.bugs.detection.ordinary.world import play

pytestmark = pytest.mark.full


async def accepts(world, node, *request):
    """Try a few times, because each half-open connection in a pool fails once."""
    return None in [await world.call(node, *request) for _ in range(4)]


async def sees_a_write(world, node, number):
    is_written = await accepts(world, node, "write", "x", number)
    await sleep(1)
    return is_written and await world.call(node, "read", "x") == number


async def finishes_a_job(world, node, number):
    for job in range(4):
        await world.call("n3", "submit", 4 * number + job)
    await sleep(1)
    return max((await world.call("n3", "finished"))[node], default=-1) >= 4 * number


async def uses_its_whole_pool(world, node, number):
    responses = [await world.call(node, "write", "x", number) for _ in range(2 * POOL_SIZE)]
    return set(responses[POOL_SIZE:]) == {None}


WORKS = {
    "ledger": lambda world, node, number: accepts(world, node, "increment", number),
    "cache": sees_a_write,
    "jobs": lambda world, node, number: accepts(world, node, "enqueue", number),
    "pair": lambda world, node, number: accepts(world, node, "add", number),
    "shop": lambda world, node, number: accepts(world, node, "add", number),
    "feed": sees_a_write,
    "workers": finishes_a_job,
    "profiles": uses_its_whole_pool,
}


@pytest.mark.parametrize("service", WORKS)
@pytest.mark.parametrize("away", ["n1", "n2", "n3"])
def test_every_node_works_again(service, away):
    async def script(world):
        for number, restart in enumerate([None, *sorted(world.roles.keys() - {away})]):
            assert await WORKS[service](world, "n1", 3 * number)
            await world.outage(away, 30, restart=restart)
            await sleep(3)
            assert await WORKS[service](world, "n1", 3 * number + 1)
            assert await WORKS[service](world, "n2", 3 * number + 2)

    play(service, None, script)
