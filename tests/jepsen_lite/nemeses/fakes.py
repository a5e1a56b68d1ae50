"""A cluster without processes. Run it on `tests.support.virtual_time.InstantLoop`."""

import asyncio
from collections import Counter
from types import SimpleNamespace

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.cluster.process import BaseProcess, State
from jepsen_lite.machine.proxy.links import LinkReport, ProxyReport


class FakeNetwork:
    """Counts one byte for each fault on a link for which *is_busy* returns true."""

    pid = 0

    def __init__(self, is_busy=lambda _link: True, links=()):
        self.is_busy = is_busy
        self.up, self.faulty = set(), set()
        self.counts = {link: Counter(bytes_passed=1) for link in links if is_busy(link)}

    def host(self, _node):
        return "127.0.0.1"

    def listen(self, _node):
        return {}

    public = listen

    def wrap(self, _node, command):
        return command

    async def starting(self, node): ...

    async def started(self, node, _sessions):
        self.up.add(node)

    async def withdraw(self, node):
        self.up.discard(node)

    async def vanish(self, nodes):
        return sum(link.target in nodes for link in self.counts)

    async def disconnect(self, _node):
        return 0

    async def cut(self, links):
        return await self._set(dict.fromkeys(links, 1), "bytes_held")

    async def heal(self, fates):
        return await self._set(dict.fromkeys(fates, 0), "bytes_held")

    async def delay(self, seconds):
        return await self._set(seconds, "bytes_delayed")

    async def disturb(self, links, how):
        return await self._set(dict.fromkeys(links, how), "messages_hit")

    async def report(self):
        fields = ("bytes_passed", "bytes_held", "bytes_delayed", "packets_dropped", "messages_hit")
        links = (
            LinkReport(
                link,
                counts["dials"],
                0,
                *(counts[field] for field in fields),
                errors_in_a_row=counts["errors"],
            )
            for link, counts in self.counts.items()
        )
        return ProxyReport(tuple(links), (), 0)

    async def _set(self, values, counter):
        for link, value in values.items():
            if value:
                self.faulty.add((link, counter))
            elif (link, counter) in self.faulty:
                self.faulty.remove((link, counter))
                if self.is_busy(link):
                    self.counts[link][counter] += 1
        return await self.report()


class FakeLossyNetwork(FakeNetwork):
    async def lose(self, probabilities):
        return await self._set(probabilities, "packets_dropped")


class FakeProcess(BaseProcess):
    async def stop(self, within): ...

    def _signal(self, number):
        if number.name == "SIGKILL":
            self.state, self.returncode = State.DOWN, -number

    def _is_stopped(self):
        return True


class FakeCluster(BaseCluster):
    """Keeps its leader while that node is running and connected, and a majority is running."""

    def __init__(self, names, folder, network, *, names_leader):
        loop = asyncio.get_running_loop()
        super().__init__(folder, network, SimpleNamespace(now=lambda: round(loop.time() * 1e9)))
        self._process_events.close()
        self.names_leader = names_leader
        self.members = {name: SimpleNamespace(name=name, listen={}) for name in names}
        self.nodes = {
            name: FakeProcess(name, folder, now=self.now, tell=None, lost=None) for name in names
        }
        self.starts = []
        self._leader = None

    async def _start_node(self, node):
        self.nodes[node].state = State.UP
        self.starts.append((self.now(), node))

    async def replace(self, node):
        await self.restart([node])

    def leader(self):
        if not self.names_leader:
            return None
        cuts = Counter(
            link.source for link, counter in self.proxy.faulty if counter == "bytes_held"
        )
        able = [node for node in self.running() if 2 * cuts[node] < len(self.nodes)]
        if self._leader not in able:
            self._leader = able[-1] if 2 * len(able) > len(self.nodes) else None
        return self._leader
