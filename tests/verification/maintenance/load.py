"""The application, which keeps calling every node and a client, and the model of its results.

Each loop has a key of its own and counts its writes, so the model predicts every result exactly.
"""

import asyncio
from itertools import count

from huffleraft.raftstore import Compare, Put
from tests.verification.maintenance.world import Counters

TTL = 3
WRITES, READS = ("set", "cas", "add", "transact", "delete"), ("get", "page", "lock")
HELD = ("watch", "lease", "held_lock")
METHODS = ("command", "query")
NODE_METHODS = ("read", "stale_read", "met_wait", "short_wait", "long_wait")
"""The uses of `read` and `wait_for`, which a client does not have."""
CALLS = (*WRITES, *READS, *HELD, *METHODS, *NODE_METHODS)


class Load:
    def __init__(self, world):
        self._world = world
        self._keys = (f"k/{number}/" for number in count())
        self._begun, self._acknowledged = {}, {}
        """For each key, the number of writes."""
        self._seen = {}
        """For each node and key, the most writes that the node's own copy has shown."""
        self._loops, self._holders = [], []
        self._paused_until = 0.0
        self._is_ending, self._released = False, asyncio.Event()
        self._last_lock = None

    def start(self, process):
        """Call *process* from now on. A node need not have joined yet."""
        world, plan = self._world, self._world.plan
        if plan.has_class:
            kinds = METHODS if process is world.client else [*METHODS, *NODE_METHODS]
        elif plan.has_all_calls:
            kinds = [*WRITES, *READS, *HELD]
        else:
            kinds = [world.rng.choice(WRITES), world.rng.choice([*READS, *HELD])]
        for kind in kinds:
            if kind in (*HELD, "long_wait"):
                self._holders.append(world.spawn(process, kind, getattr(self, f"_{kind}")(process)))
            else:
                self._loops.append(world.spawn(process, kind, self._repeat(process, kind)))

    def pause(self, seconds):
        self._paused_until = self._world.clock.seconds + seconds

    async def finish(self):
        """Let a missed renewal take effect, and compare each node's state with the model."""
        self._is_ending = True
        await asyncio.gather(*self._loops)
        if self._holders:
            await asyncio.sleep(TTL + 0.5)
        self._released.set()
        if self._world.plan.has_class:
            await self._world.client.api.call(Counters.add, "last")
        await asyncio.gather(*self._holders)
        read = self._query if self._world.plan.has_class else self._get
        await asyncio.gather(
            *(
                self._world.spawn(
                    one.process, "a last read", self._check_read(read, one.process.api, key)
                )
                for one in self._world.running
                for key in self._begun
            )
        )

    async def _repeat(self, process, kind):
        world, call, key = self._world, getattr(self, f"_{kind}"), next(self._keys)
        while process.stays and not self._is_ending:
            if kind in ("delete", "lock"):
                await call(process.api, f"other/{key}")
            elif kind == "stale_read":
                await call(process.api, world.rng.choice([key, *self._begun]))
            elif kind in (*READS, "query", "read", "met_wait"):
                await self._check_read(call, process.api, world.rng.choice([key, *self._begun]))
            else:
                number = self._begun[key] = self._begun.get(key, 0) + 1
                result = await call(process.api, key, number)
                assert result == number, f"write {number} of {key} returned {result}"
                self._acknowledged[key] = number
            world.counts[f"call: {kind}"] += 1
            await asyncio.sleep(world.rng.uniform(0, 0.02))
            while world.clock.seconds < self._paused_until:  # noqa: ASYNC110
                await asyncio.sleep(0.1)

    async def _check_read(self, call, api, key):
        least = self._acknowledged.get(key, 0)
        found, most = await call(api, key), self._begun.get(key, 0)
        assert least <= found <= most, f"{key} is {found}, and not from {least} to {most}"

    # Each write and each read returns how often its key has been written.

    async def _set(self, api, key, number):
        return (await api.set(key, b"%d" % number)).version

    async def _cas(self, api, key, number):
        old = b"%d" % (number - 1) if number > 1 else None
        return await api.cas(key, old, b"%d" % number) and number

    async def _add(self, api, key, _):
        return await api.add(key)

    async def _transact(self, api, key, number):
        is_next = Compare(key, of="version", to=number - 1)
        return await api.transact(Put(key, b"%d" % number), when=[is_next]) and number

    async def _command(self, api, key, _):
        return await api.call(Counters.add, key)

    async def _short_wait(self, api, key, number):
        waiting = api.wait_for(Counters.read, key, until=lambda found: found >= number)
        found, _ = await asyncio.gather(waiting, api.call(Counters.add, key))
        self._seen[api, key] = found
        return found

    async def _get(self, api, key):
        consistency = "lease" if self._world.plan.lease_reads else "linearizable"
        found = await api.get(key, consistency=consistency)
        return int(found.value) if found else 0

    async def _page(self, api, key):
        return sum(int(one.value) for one in (await api.page(key, values=True)).keys)

    async def _query(self, api, key):
        return await api.call(Counters.read, key)

    async def _read(self, api, key):
        consistency = "lease" if self._world.plan.lease_reads else "linearizable"
        return await api.read(Counters.read, key, consistency=consistency)

    async def _met_wait(self, api, key):
        return await api.wait_for(Counters.read, key, until=lambda _: True)

    # The other calls check their own results.

    async def _stale_read(self, api, key):
        least = self._seen.get((api, key), 0)
        found = self._seen[api, key] = await api.read(Counters.read, key, consistency="stale")
        most = self._begun.get(key, 0)
        assert least <= found <= most, f"{key} is {found}, and not from {least} to {most}"

    async def _long_wait(self, process):
        """Wait for the last write of the run. No later entry can make up for a missed wake-up."""
        found = await process.api.wait_for(Counters.read, "last")
        assert found == 1, f"the wait for the last write returned {found}"
        self._world.counts["call: long_wait"] += 1

    async def _delete(self, api, key):
        await api.transact(Put(key, b""), Put(f"{key}more", b""))
        await api.delete(key)
        assert await api.delete_prefix(key) == 1, f"not exactly one key was left under {key}"

    async def _lock(self, api, _):
        async with api.lock("contended", ttl=TTL) as lock:
            last, self._last_lock = self._last_lock, lock
            assert last is None or last.number < lock.number, "the fencing token has not grown"
            assert last is None or not last.is_held, "the lock has two holders"
            await lock.transact(Put("fenced", b""))

    async def _held_lock(self, process):
        async with process.api.lock(f"lock/{next(self._keys)}", ttl=TTL) as lock:
            await self._released.wait()
            await lock.transact(Put("fenced", b""))
        self._world.counts["call: held_lock"] += 1

    async def _lease(self, process):
        key = f"lease/{next(self._keys)}"
        lease = (await process.api.transact(Put(key, b"", ttl=TTL))).steps[0].lease
        while process.stays and not self._released.is_set():
            assert await process.api.renew(lease) or not process.stays, "the lease has expired"
            await asyncio.sleep(TTL / 3 if self._is_ending else 0.05)
        assert not process.stays or await process.api.get(key), "the lease's key is gone"
        self._world.counts["call: lease"] += 1

    async def _watch(self, process):
        async def follow():
            async for change in changes:
                for one in change.keys:
                    number, last = int(one.value), seen.get(one.key)
                    is_next = number == last + 1 if last else number <= before.get(one.key, 0) + 1
                    assert is_next, f"write {number} of {one.key} was reported after {last}"
                    seen[one.key] = number

        async with process.api.watch(prefix="k/") as changes:
            before, seen = dict(self._begun), {}
            following = self._world.spawn(process, "watch", follow())
            await self._released.wait()
            following.cancel()
        for key, number in self._acknowledged.items():
            is_seen = (before | seen).get(key, 0) >= number
            assert is_seen or not process.stays, f"write {number} of {key} was not reported"
        self._world.counts["call: watch"] += 1
