"""A service in virtual time, whose servers misbehave in a chosen way once the database restarts."""

import asyncio
from collections import Counter
from random import Random
from types import SimpleNamespace

from jepsen_lite import Role
from jepsen_lite.machine.proxy.links import Link
from tests.jepsen_lite.run.virtual import Virtual, now, run_virtually

WAIT = 9


class Client:
    def __init__(self, target, node):
        self.target, self.node = target, node.name

    async def read(self, key):
        await self.target.serve(self.node, "read", key)
        return self.target.data.get(key)

    async def write(self, key, value):
        await self.target.serve(self.node, "write", key)
        self.target.data[key] = value


class Service(Virtual):
    """*after* and *before* take a call, and return an error to raise, a delay, or nothing."""

    roles = (Role("db", clients=False, failover=False), Role("app", nodes=2))
    workload, rate, recovery_seconds, pool = "register", 30, WAIT, 4

    def __init__(self, after=None, before=None):
        self.after, self.before, self.clusters, self.rolls = after, before, 0, Random(1)

    async def version(self):
        self.clusters += 1
        self.data, self.starts, self.calls = {}, [], Counter()

    async def commands(self, me, nodes):
        if me.role == "db":
            self.starts.append(now())
            self.calls.clear()
        return [["true"]]

    async def client(self, node):
        return Client(self, node)

    async def serve(self, node, f, key):
        self.cluster.proxy.counts[Link(node, "n1")] = Counter(dials=self.pool, bytes_passed=1)
        await asyncio.sleep(0.002)
        if not {"n1", node} <= {*self.cluster.running()}:
            raise ConnectionError("down")
        self.calls[node] += 1
        call = SimpleNamespace(node=node, f=f, key=key, number=self.calls[node])
        call.age, call.roll, call.cluster = (
            now() - self.starts[-1],
            self.rolls.random(),
            self.clusters,
        )
        behavior = self.after if self.starts[1:] else self.before
        if isinstance(result := behavior and behavior(call), Exception):
            await asyncio.sleep(getattr(result, "seconds", 0))
            raise result
        await asyncio.sleep(result or 0)


def outcome(
    folder,
    after,
    before=None,
    *,
    schedule="kill db for=1",
    thorough=True,
    fail_on_gaps=False,
    **settings,
):
    """Return the results of a run, its verdict in a word, and its target."""
    target = Service(after, before)
    vars(target).update(settings)
    results = run_virtually(target, folder, schedule, thorough=thorough, fail_on_gaps=fail_on_gaps)
    is_narrowed = any(gap.subject == "recovery" for gap in results.gaps)
    word = "in part" if results.valid.value == "true" and is_narrowed else results.valid.value
    return SimpleNamespace(results=results, word=word, target=target)
