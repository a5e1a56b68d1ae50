"""Replicated sets in virtual time, which split once their failure detectors have fired."""

import asyncio
from collections import defaultdict
from itertools import permutations

from jepsen_lite import Refused, Target
from jepsen_lite.machine.proxy.links import CLIENTS, Link
from tests.jepsen_lite.run.sweep.model import now
from tests.jepsen_lite.run.virtual import Virtual

TICK = 0.1


class Client:
    def __init__(self, service, node):
        self.service, self.node = service, node

    async def add(self, element):
        await self._until(lambda: self.service.add(self.node, element))

    async def elements(self):
        await self._until(lambda: True)
        return list(self.service.elements(self.node))

    async def _until(self, is_done):
        cluster = self.service.cluster
        if self.node in cluster.exit_codes([self.node]):
            raise Refused("down")
        await cluster.proxy.send(CLIENTS, self.node, "request")
        while not (self.service.reaches(self.node, CLIENTS) and is_done()):  # noqa: ASYNC110
            await asyncio.sleep(TICK)
        await cluster.proxy.send(self.node, CLIENTS, "response")


class Replicas(Virtual):
    """Each node notices a silent peer after *detector* seconds, and a dead one at once."""

    nodes, rate, fault_seconds, recovery_seconds = 3, 20, Target.fault_seconds, 10

    def __init__(self, detector, *, splits):
        self.detector, self.splits = detector, splits
        self.heard, self._ticking = {}, None

    async def client(self, node):
        self._ticking = self._ticking or asyncio.create_task(self._tick_forever())
        return Client(self, node.name)

    def reaches(self, one, other):
        cluster, links = self.cluster, (Link(one, other), Link(other, one))
        is_cut = any((link, "bytes_held") in cluster.proxy.faulty for link in links)
        return not is_cut and {one, other} <= {*cluster.running(), CLIENTS}

    def suspects(self, one, other):
        return now() - self.heard.get((one, other), now()) > self.detector

    async def _tick_forever(self):
        while True:
            for pair in permutations(self.cluster.nodes, 2):
                await self.cluster.proxy.send(*pair, "heartbeat")
                if self.reaches(*pair) or self.cluster.exit_codes(pair):
                    self.heard[pair] = now()
            self.tick()
            await asyncio.sleep(TICK)


class Primary(Replicas):
    """A majority replaces its primary. If it *splits*, a primary without a majority goes on."""

    primary, deposed = "n2", None

    def has_majority(self, node):
        nodes = self.cluster.nodes
        return 2 * sum(self.reaches(node, other) for other in nodes) > len(nodes)

    def tick(self):
        nodes, is_dead = self.cluster.nodes, self.cluster.exit_codes([self.primary])
        if self.deposed and self.reaches(self.deposed, self.primary):
            self.deposed = None
        for node in filter(self.has_majority, nodes) if not self.has_majority(self.primary) else ():
            if is_dead or self.suspects(node, self.primary):
                self.primary, self.deposed = node, None if is_dead else self.primary
                break

    def add(self, node, element):
        if self.reaches(node, self.primary) and self.has_majority(self.primary):
            self.added.append(element)
            return True
        return self.splits and node == self.deposed

    def elements(self, node):
        return self.added


class NamedPrimary(Primary):
    async def leader(self, nodes):
        return next((node for node in nodes if node.name == self.primary), None)


class Gossip(Replicas):
    """Every node always accepts writes. If it *splits*, it keeps none for a suspected peer."""

    def __init__(self, detector, *, splits):
        super().__init__(detector, splits=splits)
        self.items, self.unsent = defaultdict(set), defaultdict(set)

    def tick(self):
        for pair, unsent in self.unsent.items():
            if self.reaches(*pair):
                self.items[pair[1]] |= unsent
            if self.reaches(*pair) or (self.splits and self.suspects(*pair)):
                unsent.clear()

    def add(self, node, element):
        self.items[node].add(element)
        for peer in set(self.cluster.nodes) - {node}:
            self.unsent[node, peer].add(element)
        return True

    def elements(self, node):
        return self.items[node]
