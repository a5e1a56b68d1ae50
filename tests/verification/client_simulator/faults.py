"""Faults of nodes, hosts and links, and a record of when they were active."""

import asyncio
import math
from collections import Counter
from contextlib import asynccontextmanager
from contextvars import Context
from enum import IntEnum

from jepsen_lite.machine.proxy.links import CLIENTS, Fate, Link
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk

SETTLE = 3.0
"""Seconds after a fault in which nodes elect a leader and catch up, and clients find them."""


class Severity(IntEnum):
    NONE = 0
    FOLLOWER = 1
    """One follower is frozen, or cut off from its peers or from all machines."""
    ONE_NODE = 2
    """One node, which may be the leader, is frozen, cut off or killed."""
    ANY = 3


class Faults:
    def __init__(self, world):
        self._world = world
        self._rng = world.rng()
        self._ended = dict.fromkeys(Severity, -math.inf)
        self._running = Counter()
        self._stop = math.inf
        self.journal = []

    def at_most(self, severity, since):
        """Whether no fault worse than *severity* was active between the time *since* and now."""
        return all(end + SETTLE <= since for one, end in self._ended.items() if one > severity)

    def none(self, since):
        return self.at_most(Severity.NONE, since)

    async def inject(self, seconds, *, then_wait):
        """Inject faults for about the given number of seconds, and then stop."""
        world, rng, worst = self._world, self._rng, self._world.worst
        self._stop = world.now + seconds
        while world.now < self._stop:
            await asyncio.sleep(rng.uniform(0, 2))
            if worst is Severity.ANY:
                episodes = [self._any_fault() for _ in range(rng.choice([1, 1, 2, 3]))]
                async with self._active(Severity.ANY):
                    await asyncio.gather(*episodes)
            elif worst is not Severity.NONE and self.none(world.now):
                async with self._active(worst):
                    await self._one_node_fails(worst)
        await asyncio.sleep(then_wait)

    def maybe_kill(self, host):
        """Kill *host* with probability one half, if this run allows the most severe faults."""

        async def kill():
            async with self._active(Severity.ANY):
                await self._kill_host(host, 0.5)

        world = self._world
        if world.worst is Severity.ANY and world.now < self._stop and self._rng.random() < 0.5:
            world.spawn(kill(), Context())  # not on the caller's host

    @asynccontextmanager
    async def _active(self, severity):
        self._running[severity] += 1
        self._ended[severity] = math.inf
        yield
        self._running[severity] -= 1
        if not self._running[severity]:
            self._ended[severity] = self._world.now

    async def _one_node_fails(self, severity):
        cluster, rng = self._world.cluster, self._rng
        leader = cluster.leader()
        followers = [node for node in cluster.nodes if node != leader]
        silent = [self._freeze, self._isolate, self._partition]
        if severity is Severity.FOLLOWER:
            fault, node = rng.choice(silent), rng.choice(followers)
        else:
            fault = rng.choice([*silent, self._freeze_and_kill, self._kill])
            node = rng.choice([leader, rng.choice(followers)])
        await fault(node, rng.choice([3, 6, 14]) * rng.uniform(0.8, 1))

    async def _any_fault(self):
        world, rng = self._world, self._rng
        await asyncio.sleep(rng.uniform(0, 1))
        of_nodes = [self._freeze, self._isolate, self._kill, self._freeze_and_kill, self._partition]
        of_nodes += [self._slow_links, self._restart_with_late_answers, self._slow_disks]
        of_hosts = [self._freeze_host, self._kill_host, self._isolate, self._drop_answers]
        if rng.random() < 0.65:
            nodes = list(world.cluster.nodes)
            fault, name = rng.choice(of_nodes), rng.choice([*nodes, world.cluster.leader() or "n1"])
        else:
            fault, name = rng.choice(of_hosts), rng.choice(world.hosts).name
        await fault(name, rng.choice([0.2, 1, 3, 7]) * rng.uniform(0.5, 1))

    async def _last(self, kind, name, seconds):
        self._world.counts[f"fault: {kind}"] += 1
        self.journal.append(f"{self._world.now:7.3f} s  {kind}: {name}, for {seconds:.2f} s")
        await asyncio.sleep(seconds)

    # Nodes.

    async def _freeze(self, node, seconds):
        await self._world.cluster.pause([node])
        await self._last("frozen node", node, seconds)
        self._world.cluster.resume([node])

    async def _kill(self, node, seconds):
        await self._world.cluster.kill([node])
        await self._last("killed node", node, seconds)
        await self._world.cluster.restart([node])

    async def _freeze_and_kill(self, node, seconds):
        await self._world.cluster.pause([node])
        await self._last("frozen node", node, seconds / 4)
        await self._kill(node, seconds / 2)

    async def _restart_with_late_answers(self, node, seconds):
        answers = [Link(node, host) for host in self._host_names()]
        await self._world.network.cut(answers)
        await self._last("answers delayed across a restart", node, 0.3)
        await self._kill(node, seconds / 2)
        await asyncio.sleep(seconds / 2)
        await self._world.network.heal(dict.fromkeys(answers, Fate.DELIVER))

    async def _slow_disks(self, _node, seconds):
        SimulatedDisk.faults_disabled = False
        await self._last("slow or full disks", "all nodes", seconds)
        self._world.cluster.heal_disks()

    # Links.

    def _links(self, name, *, with_hosts=True):
        others = [*self._world.cluster.nodes, *(self._host_names() if with_hosts else ())]
        return [link for one in others for link in (Link(name, one), Link(one, name))]

    async def _cut(self, kind, name, links, seconds):
        await self._world.network.cut(links)
        await self._last(kind, name, seconds)
        await self._world.network.heal(dict.fromkeys(links, self._rng.choice(list(Fate))))

    async def _isolate(self, name, seconds):
        await self._cut("all packets dropped", name, self._links(name), seconds)

    async def _partition(self, node, seconds):
        await self._cut(
            "cut off from its peers", node, self._links(node, with_hosts=False), seconds
        )

    async def _drop_answers(self, host, seconds):
        links = [Link(node, host) for node in self._world.cluster.nodes]
        await self._cut("answers dropped", host, links, seconds)

    async def _slow_links(self, node, seconds):
        links = self._links(node)
        await self._world.network.delay({link: self._rng.uniform(0, 0.6) for link in links})
        await self._last("slow links", node, seconds)
        await self._world.network.delay(dict.fromkeys(links, 0.0))

    # Hosts.

    def _host_names(self):
        """Return the hosts' network names, including the one that `SyncClient` uses."""
        return [CLIENTS, *(host.name for host in self._world.hosts)]

    def _host(self, name):
        return next(host for host in self._world.hosts if host.name == name)

    async def _freeze_host(self, name, seconds):
        life = self._host(name).life
        life.pause()
        await self._last("frozen client", name, seconds)
        life.resume()

    async def _kill_host(self, name, seconds):
        host = self._host(name)
        if not host.life.is_dead:
            host.life.kill()
            await self._last("killed client", name, seconds)
            host.start()
