"""Reads that begin at the instant when another node has applied a write, and must show it.

A follower learns of that write a moment later, and a deposed leader not at all. So a read that
skips its round of confirmation fails here at its first try.
"""

import asyncio
from contextlib import suppress
from functools import partial

from huffleraft import HuffleraftError
from huffleraft.errors import HistoryGone
from huffleraft.raftstore import Get
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.replicated import ADDED, Counters

_KEY = "beacon"


class Fresh:
    def __init__(self, world, calls):
        self._world, self._calls, self._timed = world, calls, calls.timed
        self._count, self._counted = 0, asyncio.Event()
        self.kinds = {"fresh": self._call}
        ADDED.append(self._note)
        world.log.listeners.append(lambda _: self._note(_KEY, world.log.current(_KEY).version))

    def _note(self, key, count):
        if key == _KEY and count > self._count:
            self._count = count
            self._counted.set()
            self._counted.clear()

    async def _call(self, caller):
        if caller.rng.random() < 0.6:  # otherwise the read itself should meet the next event
            await self._write_elsewhere()
        await self._check(caller.rng.choice(self._reads(caller.process.site)), caller)

    def read_when_cut_off(self, process):
        self._world.spawn(self._read_when_cut_off(process))

    async def _read_when_cut_off(self, process):
        """In each cut of the node, begin every kind of read as soon as it has missed a write.

        On a frozen node, the reads are the first things that run when it resumes.
        """
        world, member, ended = self._world, process.member, self._world.conditions.ended

        def is_cut_off():
            ends = ended(Condition.CUT, of=member), ended(Condition.FROZEN, of=process.life)
            return max(ends) > world.now

        def has_another_leader():
            return world.cluster.leader not in (None, member)

        was_cut_off = False
        while process.is_open and not world.is_ending:
            if is_cut_off() and has_another_leader() and not was_cut_off:
                was_cut_off = True
                await self._write_elsewhere()
                world.counts["reads on a node that is cut off"] += 1
                for read in dict.fromkeys(self._reads("node")):
                    if read != self._backup:  # a node keeps only one
                        self._calls.once("fresh", partial(self._check, read), process)
            was_cut_off &= is_cut_off()
            await world.sleep(0.1)

    async def _check(self, read, caller):
        least = self._count
        found = await read(caller)
        assert found >= least, f"{read.__name__} shows {found} writes instead of {least}"

    def _reads(self, site):
        if self._world.environment.has_class:
            return [self._query, *([self._read, self._wait_for] if site == "node" else [])]
        reads = [self._get, self._get, self._page, self._scan, self._transact]
        if site in ("node", "client"):
            reads += [self._watch, self._changes]
        if site == "node":
            reads.append(self._select)
            if all(one.change != "backup" for one in self._world.plan.steps):  # a node keeps one
                reads.append(self._backup)
        return reads

    async def _write_elsewhere(self):
        """Write through the leader, and return as soon as any node has applied a write."""
        world = self._world

        async def write(api):
            with suppress(HuffleraftError):
                await (
                    api.call(Counters.add, _KEY) if world.environment.has_class else api.add(_KEY)
                )

        if leader := world.cluster.leader:
            leader.process.tasks.append(world.spawn(write(leader.process.api), leader.process.life))
            with suppress(TimeoutError):
                async with asyncio.timeout(2 * world.environment.notice):
                    await self._counted.wait()

    def _options(self, caller):
        is_lease = self._world.environment.lease_reads and caller.rng.random() < 0.5
        return {"consistency": "lease"} if is_lease else {}

    def _count_at(self, index):
        return self._world.log.states(_KEY, index)[0].version

    # Each read returns how many writes it shows.

    async def _get(self, caller):
        found = await self._timed(caller, caller.api.get, _KEY, **self._options(caller))
        return found.version if found else 0

    async def _page(self, caller):
        page = await self._timed(caller, caller.api.page, _KEY, limit=1, **self._options(caller))
        return sum(one.version for one in page.keys)

    async def _scan(self, caller):
        return sum([one.version async for one in caller.api.scan(_KEY)])

    async def _transact(self, caller):
        done = await self._timed(caller, caller.api.transact, Get(_KEY))
        return sum(one.version for one in done.steps[0].keys)

    async def _watch(self, caller):
        async with caller.api.watch(_KEY) as changes:
            return self._count_at(changes.after)

    async def _changes(self, caller):
        after = self._world.log.acknowledged
        waiting = asyncio.create_task(caller.api.changes(_KEY))
        try:
            while not waiting.done():
                await asyncio.wait([waiting], timeout=self._world.environment.notice)
                await self._write_elsewhere()
                await asyncio.wait([waiting], timeout=0.3 * self._world.environment.pace)
            found, _ = waiting.result()
        except HistoryGone:
            if not excuses.history_is_gone(self._world, after):
                raise
            return self._count
        finally:
            waiting.cancel()
            waiting.add_done_callback(lambda task: task.cancelled() or task.exception())
        return self._count_at(found[0].index - 1)

    async def _select(self, caller):
        selected = await caller.api.local_api.patient.select(_KEY.encode(), _KEY.encode() + b"\0")
        return sum(one.version for one in selected.result.keys)

    async def _backup(self, caller):
        """Make a backup as the HTTP route does, which leaves retries to its client."""
        try:
            return self._count_at((await caller.api.local_api.make_backup()).index)
        except HuffleraftError:
            if not excuses.event_fails_a_backup(self._world, caller.life, caller.began):
                raise
            await caller.api.get(_KEY)
            return self._count

    async def _query(self, caller):
        return await caller.api.call(Counters.read, _KEY)

    async def _read(self, caller):
        return await self._timed(caller, caller.api.read, "read", _KEY, **self._options(caller))

    async def _wait_for(self, caller):
        return await caller.api.wait_for(Counters.read, _KEY, until=lambda _: True)
