"""Locks, watches and waits that last through the events, on nodes and in a client."""

import asyncio
import math
from contextlib import suppress

import anyio

from huffleraft import HuffleraftError
from huffleraft.errors import HistoryGone, LockLost
from huffleraft.raftstore import Put
from tests.verification.service_simulator import excuses, internals
from tests.verification.service_simulator.callers.blocks import watching_body
from tests.verification.service_simulator.callers.watches import Cursor
from tests.verification.service_simulator.replicated import ADDED, Counters


class Holding:
    def __init__(self, world):
        self._world = world
        self._is_released = self._is_held = False
        self._waits, self._probed = {}, {}
        ADDED.append(self._note_probe)
        kinds = ("lock", "held_lock", "watch", "long_wait", "vain_wait", "follow")
        self.kinds = {kind: getattr(self, f"_{kind}") for kind in kinds}

    async def release(self, client):
        """Let a missed renewal or wakeup show, and then end all these calls."""
        if self._is_held:
            await asyncio.sleep(self._world.environment.ttl + 0.5)
        self._is_released = True
        for process, wait in self._waits.items():
            if process.life is None:
                wait.cancel()
            elif process.stays:  # a node that has closed must end the wait itself
                # From outside the node, anyio would repeat the cancellation while that is paused.
                process.life.context().run(wait.cancel)
        if self._world.environment.has_class:
            await client.call(Counters.add, "last")

    async def _lock(self, caller):
        async with caller.api.lock("contended", ttl=self._world.environment.ttl) as lock:
            if lock.is_held:  # the process may have been frozen since the grant
                created = self._world.log.current("contended").created
                assert lock.number == created, f"{lock.number} is held, but so is {created}"
            await lock.transact(Put("fenced", b""))

    async def _held_lock(self, caller):
        """Hold a lock through all events. A long TTL must also survive the leader's failure."""
        world, environment = self._world, self._world.environment
        key = world.unique("held").decode()
        ttl = world.rng("held lock").choice([environment.ttl, environment.failover_ttl])
        self._is_held, first_term = True, world.cluster.observer.newest_term
        try:
            async with caller.api.lock(key, ttl=ttl) as lock:
                with watching_body(world, lock, "lock-loss-noticed", key):
                    while not self._is_released:
                        is_there = world.log.current(key).value == b""
                        assert is_there or not lock.is_held, f"{key} is gone"
                        # Only the last TTL can cost the lock. The holder's clock may be slow.
                        caller.began = max(caller.began, world.now - 1.1 * ttl)
                        await world.sleep(0.2)
                elections = world.cluster.observer.newest_term - first_term
                world.counts["lock: elections survived"] += elections
                await lock.transact(Put("fenced", b""))
        except LockLost:
            is_excused = excuses.of_lost_lock(world, caller.life, ttl, caller.began)
            world.require(is_excused, "lock-kept", f"{caller.process.name} lost a TTL of {ttl} s")
            raise

    async def _long_wait(self, caller):
        """Wait for the last write of the run. No later entry can make up for a missed wakeup."""
        self._is_held = True
        try:
            found = await caller.api.wait_for(Counters.read, "last")
        except HuffleraftError:
            is_excused = excuses.node_is_leaving.holds(self._world, caller.process)
            assert is_excused, "a wait without a timeout has failed"
            raise  # `Errors` counts the excuse
        assert found == 1, f"the wait for the last write returned {found}"

    async def _follow(self, caller):
        """Stay in one wait through all events, and see each write of the progress check at once."""
        world, process, node = self._world, caller.process, internals.node(caller.api)
        seen, behind_since = None, math.inf

        def check():
            nonlocal behind_since
            if seen is None or not process.life.is_running:
                behind_since = math.inf
            elif node.applied >= self._probed.get(seen + 1, math.inf):
                behind_since = min(behind_since, world.now)
                # The node reads its own state, so only a busy event loop can delay the result.
                since = world.now - 0.001 - 2 * world.environment.busy_seconds
                world.require(
                    behind_since > since
                    or excuses.node_is_leaving(world, process)
                    or excuses.process_was_frozen(world, process.life, since),
                    "right-result",
                    f"a wait on {process.name} missed write {seen + 1}",
                )

        def note(count):
            nonlocal seen, behind_since
            check()  # a later entry may have made up for a missed wakeup
            seen, behind_since = count, math.inf

        with world.checking(check, node=process), anyio.CancelScope() as self._waits[process]:
            await caller.api.wait_for(Counters.read, "probe", until=note)

    def _note_probe(self, key, count):
        if key == "probe":
            self._probed.setdefault(count, self._world.cluster.commit_index)

    async def _vain_wait(self, caller):
        """Wait for something that never happens, until the timeout."""
        world, seconds, began = self._world, caller.rng.uniform(0.05, 2), anyio.current_time()
        with suppress(TimeoutError):
            await caller.api.wait_for(Counters.read, "never", timeout=seconds)
            raise AssertionError("a wait has ended although its condition is false")
        late = anyio.current_time() - began - seconds
        is_prompt = late < 0.3 or excuses.process_was_frozen(
            world, caller.process.life, caller.began
        )
        world.require(late > -0.001 and is_prompt, "timeout-kept", f"a wait was {late:.2f} s late")

    async def _watch(self, caller):
        world, process = self._world, caller.process
        machine = process.life.node if process.life else None
        cursor = Cursor(world, f"a watch on {process.name}", prefix="k/", machine=machine)
        self._is_held = True
        try:
            async with caller.api.watch(prefix="k/") as changes:
                cursor.has_started(at=changes.after)
                while not self._is_released or cursor.pending():
                    with cursor.waiting(), anyio.CancelScope() as self._waits[process]:
                        cursor.deliver(await anext(changes))
                    if not (world.plan.is_busy or self._is_released) and caller.rng.random() < 0.05:
                        await world.sleep(0.5)  # so that the next changes fill several batches
        except HistoryGone:
            if not excuses.history_is_gone(world, cursor.earliest):
                raise
