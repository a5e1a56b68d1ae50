"""The ordinary services in virtual time, with networks, disks and clocks that a test controls."""

import asyncio
import json
from collections import deque
from functools import partial
from itertools import count

from benchmarks.detection.ordinary.__main__ import SERVERS
from benchmarks.detection.ordinary.host import Host
from benchmarks.detection.ordinary.rpc import Connection, RefusedError
from tests.support.virtual_time import InstantLoop

LATENCY = 0.001


class Disk:
    """A journal in memory. tests/bugs/detection/test_journal.py tests the real one."""

    def __init__(self):
        self.lines, self.synced = [], 0

    def recover(self):
        self.synced = len(self.lines)
        return [json.loads(line) for line in self.lines]

    def write(self, records, *, sync):
        if records[0][0] == "snapshot":
            self.lines = []
        self.lines += map(json.dumps, records)
        if sync:
            self.synced = len(self.lines)


class Pipe:
    """One direction of a connection. It keeps the order, and delivers nothing after a loss."""

    def __init__(self, world, source, destination):
        self.world, self.ends = world, (source, destination)
        self.reader = asyncio.StreamReader(2**24)
        self.lines, self.due, self.is_open = deque(), 0, True

    def write(self, line):
        delay = self.world.delay(*self.ends, line.decode()) if self.is_open else None
        self.is_open = delay is not None and line != b""
        if delay is not None:
            self.lines.append(line)
            self.due = max(self.due, self.world.loop.time() + delay)
            self.world.loop.call_at(self.due, self._deliver)

    def close(self):
        self.write(b"")

    def _deliver(self):
        if line := self.lines.popleft():
            self.reader.feed_data(line)
        else:
            self.reader.feed_eof()


class World:
    """n1 and n2 have the first role of the service, and n3 has the second, if there is one."""

    def __init__(self, service, bug):
        self.loop = asyncio.get_running_loop()
        self.classes, self.bug = SERVERS[service], bug
        roles = list(self.classes)
        self.roles = dict(zip(("n1", "n2", "n3"), [roles[0], *roles], strict=False))
        self.disks = {name: Disk() for name in self.roles}
        self.clocks = dict.fromkeys(self.roles, 1e6)
        self.latency = lambda: LATENCY
        self.cuts, self.traps, self.servers, self.tasks, self.errors = set(), [], {}, {}, []
        self.incarnations, self.pipes = count(), []
        for name in self.roles:
            self.start(name)

    def start(self, name):
        self.servers[name] = self.classes[self.roles[name]](self._host(name))
        self.tasks[name] = []
        self._spawn(name, self.servers[name].background)

    def kill(self, name, *, power=False):
        del self.servers[name]
        for task in self.tasks[name]:
            task.cancel()
        if power:
            del self.disks[name].lines[self.disks[name].synced :]

    def restart(self, name, *, power=False):
        self.kill(name, power=power)
        self.start(name)

    def isolate(self, name):
        self.cuts |= {pair for other in self.roles for pair in ((name, other), (other, name))}

    def reset(self, name):
        """Reset every connection of a node, which a kill would close cleanly."""
        for pipe in self.pipes:
            if name in pipe.ends:
                pipe.reader.set_exception(ConnectionResetError())

    async def outage(self, name, seconds, *, restart=None):
        """Let a node die unnoticed and stay away, and *restart* another one meanwhile."""
        self.isolate(name)
        self.kill(name)
        await asyncio.sleep(seconds / 2)
        if restart:
            self.restart(restart)
        await asyncio.sleep(seconds / 2)
        self.cuts.clear()
        self.start(name)

    def trap(self, source, destination, text="", *, delay=None, skip=0):
        """Lose or *delay* one message that contains *text*, after letting *skip* such pass."""
        self.traps += [(source, destination, text, one) for one in [LATENCY] * skip + [delay]]

    def delay(self, source, destination, line):
        for trap in self.traps:
            if line and trap[:2] == (source, destination) and trap[2] in line:
                self.traps.remove(trap)
                return trap[3]
        return None if (source, destination) in self.cuts else self.latency()

    async def call(self, name, *request):
        """Return the result of a client's request, or "refused" or "unknown"."""
        try:
            return await Connection(self._host("client"), name).call(*request, timeout=3)
        except RefusedError:
            return "refused"
        except OSError:
            return "unknown"

    def _host(self, name):
        return Host(
            name=name,
            peers={other: role for other, role in self.roles.items() if other != name},
            bug=self.bug,
            incarnation=str(next(self.incarnations)),
            journal=self.disks.get(name),
            connect=partial(self._connect, name),
            time_of_day=lambda: self.clocks[name] + self.loop.time(),
            log=lambda _: None,
        )

    async def _connect(self, source, name):
        if name not in self.servers:
            raise ConnectionRefusedError
        there, back = Pipe(self, source, name), Pipe(self, name, source)
        self.pipes += there, back
        self._spawn(name, self.servers[name].serve, there.reader, back)
        return back.reader, there

    def _spawn(self, name, function, *arguments):
        task = self.loop.create_task(function(*arguments))
        task.add_done_callback(lambda _: task.cancelled() or self.errors.append(task.exception()))
        self.tasks[name].append(task)


def play(service, bug, script):
    """Return the result of `await script(world)`."""

    async def main():
        world = World(service, bug)
        await asyncio.sleep(0.1)
        result = await script(world)
        assert not any(world.errors), [error for error in world.errors if error]
        assert not world.traps
        return result

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(main())


async def drain(world):
    """Return the jobs that are delivered once every delivery has expired."""
    await asyncio.sleep(3)
    values = []
    while delivery := await world.call("n2", "receive"):
        if delivery != "unknown":  # A pooled connection may be to an earlier incarnation.
            values.append(delivery[0])
            await world.call("n2", "acknowledge", delivery[1])
    return values
