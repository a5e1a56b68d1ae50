"""Runs a plan, and shrinks it if it fails. Import this after the clocks have been replaced."""

import asyncio
from dataclasses import replace

from huffleraft.raftstore.lifecycle import bootstrap
from jepsen_lite.targets.huffleraft.simulation import system
from jepsen_lite.targets.huffleraft.simulation.run import simulated_runner
from tests.verification.maintenance.changes import Changes
from tests.verification.maintenance.load import CALLS, Load
from tests.verification.maintenance.plans import CHANGES, shrink
from tests.verification.maintenance.world import Process, World
from tests.verification.search.result import Prepared, Result
from tests.verification.search.worker import run_in_fork

REQUIRED = [f"call: {one}" for one in CALLS] + [f"change: {one}" for one in CHANGES]
_SECONDS_MAX = 60
_LINES_SHOWN = 30


def run(plan, clock, folder):
    """Return the result of *plan*, or of the fewest of its steps that fail the same check."""

    def attempt(plan):
        return run_in_fork(Prepared(lambda *_: _simulate(plan, clock)), plan.seed, folder)

    result = attempt(plan)
    if not result.failures:
        return result
    check = next(iter(result.failures))
    shrunk = attempt(shrink(plan, lambda shorter: check in attempt(shorter).failures))
    return replace(shrunk, counts=result.counts) if shrunk.failures else result


def _simulate(plan, clock):
    system.reseed(plan.seed)
    bootstrap.NEWEST = plan.level or bootstrap.NEWEST
    loop = simulated_runner(clock, plan.seed).get_loop()
    world = World(plan, clock)
    loop.run_until_complete(_supervise(world))
    journal = world.journal[-_LINES_SHOWN:] if world.failures else []
    return Result(world.counts, world.failures, "\n".join([str(plan), *journal]))


async def _supervise(world):
    task = world.spawn(Process("the cluster"), "a change", _operate(world), "change-succeeds")
    while not (task.done() or world.failures):
        await asyncio.wait([task], timeout=0.1)
        if world.clock.seconds > _SECONDS_MAX:
            world.fail("no-hang", f"a change or a call is still waiting after {_SECONDS_MAX} s")


async def _operate(world):
    await world.bootstrap()
    load = Load(world)
    world.on_open = load.start
    for process in (world.client, *(member.process for member in world.members)):
        load.start(process)
    changes = Changes(world, load)
    await asyncio.sleep(0.1)
    for step in world.plan.steps:
        await changes.make(step)
    await asyncio.sleep(0.1)
    await load.finish()
