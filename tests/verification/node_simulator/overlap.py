"""Overlapping events in a cluster of whole nodes, which must recover once they end."""

import asyncio
import gc
from collections import Counter
from contextlib import suppress
from contextvars import copy_context
from dataclasses import replace
from functools import partial
from pathlib import Path
from random import Random

from huffleraft.errors import HuffleraftError
from jepsen_lite.targets.huffleraft.simulation.ordering import fix_order
from jepsen_lite.targets.huffleraft.simulation.system import Clock
from tests.support.small_limits import small_limits
from tests.verification.node_simulator import progress
from tests.verification.node_simulator.cluster import Gone
from tests.verification.node_simulator.disks import QUICK
from tests.verification.node_simulator.healing import Healing
from tests.verification.node_simulator.members import ChangingCluster
from tests.verification.node_simulator.running import ENDED, simulate, watch
from tests.verification.progress.overlap import LENGTHS, SIZES, Overlap

CHECK = 1.2  # seconds
SLOW, FAST = 1_500, 100_000  # bytes per second
VALUES_PER_CHECK = 1.5  # how many large values a snapshot carries over a slow link


class NodeEvents(Overlap):
    def __init__(self, cluster, rng, tasks):
        super().__init__(rng, cluster.watcher)
        self.cluster, self.hub = cluster, cluster.hub
        self._tasks, self._outside = tasks, copy_context()
        self.timers = []
        self.outages = [self.crash, self.cut, self.pause, self.fill_disk]
        self.nuisances = [self.write_slowly, self.reset_connection]

    def after(self, checks, action):
        async def wait():
            await asyncio.sleep(checks * CHECK)
            action()

        self.timers.append(self._outside.run(self._tasks.create_task, wait()))

    def leader(self):
        return self.cluster.records.nodes[name].server if (name := self.cluster.leader()) else None

    def hand_over(self, name):
        async def ask(leader):
            with suppress(Gone, HuffleraftError):
                await self.cluster.ask(leader, lambda store: store.transfer_leadership(name))

        self._tasks.create_task(ask(self.cluster.leader()))
        yield

    def crash(self, name):
        self.cluster.kill(name)
        yield
        self._tasks.create_task(self.cluster.start(name))

    def cut(self, name):
        links = self.links_of(name, self.cluster.nodes)
        self.hub.cuts |= links
        yield
        for link in sorted(links):
            self.hub.mend(link)

    def pause(self, name):
        if life := self.cluster.nodes[name].life:
            life.pause()
        yield
        if life:
            life.resume()
            self.cluster.records.woke(name)

    def fill_disk(self, name):
        self.cluster.nodes[name].disk.is_full = True
        yield
        self.cluster.nodes[name].disk.is_full = False
        self._tasks.create_task(self.cluster.start(name))  # it exits if it was starting

    def write_slowly(self, name):
        self.cluster.nodes[name].disk.slowness = 0.02
        yield
        self.cluster.nodes[name].disk.slowness = QUICK

    def reset_connection(self, name):
        self.hub.lose_link(name, self.cluster.leader())
        yield


def run_overlap(seed: int, clock: Clock) -> Counter[str]:
    """Run *seed*, like `progress.run`, and return its counts."""
    gc.disable()  # it would let killed nodes clean up
    with small_limits(progress.SHORT_HISTORY):
        return simulate(partial(_run, *LENGTHS[seed % len(LENGTHS)]), seed, clock)


async def _run(transfer: int, checks: int, folder: Path, rng: Random) -> Counter[str]:
    await fix_order()
    names = [f"n{number}" for number in range(1, rng.choice(SIZES) + 1)]
    drawn = progress.draw_settings(rng)
    limits = replace(drawn.limits, retained_bytes=max(progress.ENOUGH))
    settings = replace(drawn, limits=limits, verify_interval=30.0)
    cluster = ChangingCluster(names, settings, folder, rng, bandwidth=FAST)
    ENDED.append(cluster)
    async with asyncio.TaskGroup() as tasks:
        background = [tasks.create_task(watch(cluster))]
        await asyncio.gather(*map(cluster.start, names))
        await progress.fill(cluster, 1)
        cluster.kill(behind := rng.choice([name for name in names[1:] if name != cluster.leader()]))
        await progress.fill(cluster, 6 + int(transfer * VALUES_PER_CHECK))
        background.append(tasks.create_task(progress.write_on(cluster, 1)))
        cluster.hub.bandwidth = SLOW
        await cluster.start(behind)

        events = NodeEvents(cluster, rng, tasks)
        events.start(transfer, checks)
        await asyncio.sleep(checks * CHECK)
        events.stop()

        cluster.hub.bandwidth = FAST
        healing = Healing(cluster, rng)
        healing.healed = names
        await progress.require_progress(cluster, healing, set())
        for task in (*background, *events.timers):
            task.cancel()
    return cluster.watcher.counts
