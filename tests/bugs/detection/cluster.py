"""Nodes of the service in memory, with simulated time, disks and links."""

import heapq
import math
from dataclasses import dataclass
from itertools import count
from random import Random

from benchmarks.detection.service.node import Node
from benchmarks.detection.service.settings import QUICK, TICK, Settings
from benchmarks.detection.service.store import CorruptJournalError


@dataclass
class Call:
    command: list
    began: int
    ended: float = math.inf
    outcome: str = "unknown"
    result: object = None


class Timeouts(Random):
    """Election timeouts at a fixed point of their range, so that a script knows who wins."""

    share = 0.0

    def uniform(self, a, b):
        return a + self.share * (b - a)


class Cluster:
    """Unless *random* is given, n1 has the shortest election timeout and n3 the longest."""

    def __init__(self, bug=None, timers=QUICK, *, size=3, random=None, **settings):
        self.names = [f"n{n + 1}" for n in range(size)]
        self.timers, self.random = timers, random
        self.settings = {
            name: Settings(name, tuple(n for n in self.names if n != name), bug, timers, **settings)
            for name in self.names
        }
        self.now = 0.0
        self.wall_offset = 0.0
        self.nodes, self.calls = {}, {}
        self.files = {name: [] for name in self.names}
        self.synced = dict.fromkeys(self.names, 0)
        self.paused = {}  # the input that waits for each paused node
        self.cuts = set()
        self.crashing = set()
        self.delay = lambda: 0.001
        self._events, self._order = [], count()
        self.start(*self.names)
        self._at(TICK, self._tick)

    def start(self, *names):
        for name in names:
            random = self.random or Timeouts(next(self._order))
            random.share = self.names.index(name) / len(self.names)
            self.synced[name] = len(self.files[name])
            try:
                self.nodes[name] = Node(self.settings[name], self.files[name], random, self.now)
            except CorruptJournalError:
                continue

    def kill(self, *names):
        for name in names:
            self.nodes.pop(name, None)
            self.paused.pop(name, None)
            self.crashing.discard(name)

    def lose_power(self, *names):
        self.kill(*names)
        for name in names:
            del self.files[name][self.synced[name] :]

    def pause(self, name):
        self.paused.setdefault(name, [])

    def resume(self, name):
        for method, arguments in self.paused.pop(name, []):
            self._step(name, method, *arguments)

    def isolate(self, name):
        self.cuts |= {link for other in self.names for link in [(name, other), (other, name)]}

    def heal(self):
        self.cuts.clear()

    def send(self, name, *command):
        number = next(self._order)
        call = self.calls[number] = Call(list(command), number)
        self._step(name, Node.request, number, call.command)
        return call

    def call(self, name, *command):
        """Send a request, and wait up to a second for its response."""
        call, deadline = self.send(name, *command), self.now + 1
        self.until(lambda: call.ended < math.inf or self.now > deadline)
        return call

    def run(self, seconds):
        deadline = self.now + seconds
        while self._events[0][0] <= deadline:
            self._next()
        self.now = deadline

    def until(self, condition):
        deadline = self.now + 60
        while not condition():
            assert self.now < deadline, "the condition was never met"
            self._next()

    def leads(self, name):
        return name in self.nodes and self.nodes[name].raft.leading is not None

    def await_leader(self, *names):
        """Return the first of *names* that leads, as soon as it does."""
        self.until(lambda: any(map(self.leads, names)))
        return next(filter(self.leads, names))

    def _at(self, time, action, *arguments):
        heapq.heappush(self._events, (time, next(self._order), action, arguments))

    def _next(self):
        self.now, _, action, arguments = heapq.heappop(self._events)
        action(*arguments)

    def _tick(self):
        for name in self.names:
            if name not in self.paused:
                self._step(name, Node.tick)
        self._at(self.now + TICK, self._tick)

    def _deliver(self, sender, name, message):
        if (sender, name) not in self.cuts:
            self._step(name, Node.receive, sender, message)

    def _step(self, name, method, *arguments):
        if name in self.paused:
            self.paused[name].append((method, arguments))
        elif node := self.nodes.get(name):
            node.set_time(self.now, self.now + self.wall_offset)
            method(node, *arguments)
            if self.random and self.random.random() < 0.1:
                return  # A busy server handles several inputs before it flushes.
            self._carry_out(name, node.flush())

    def _carry_out(self, name, output):
        if output.records:
            replaces = output.records[0][0] == "snapshot"
            self.files[name] = ([] if replaces else self.files[name]) + output.records
            if output.sync or replaces:
                self.synced[name] = len(self.files[name])
            if name in self.crashing:
                self.kill(name)
                return
        for peer, message in output.messages:
            self._at(self.now + self.delay(), self._deliver, name, peer, message)
        for number, (outcome, result) in output.responses:
            call = self.calls[number]
            assert call.ended == math.inf, "a request got two responses"
            call.ended, call.outcome, call.result = next(self._order), outcome, result
