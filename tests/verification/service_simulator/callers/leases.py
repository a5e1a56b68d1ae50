"""Renewed leases and a flood of expiring keys. Each key must expire neither early nor late."""

import asyncio
import math
from contextlib import suppress
from dataclasses import dataclass

from huffleraft import HuffleraftError
from huffleraft.raftstore import End, Grant, Put
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses, internals


@dataclass
class _Lease:
    ttl: int
    promised: float
    """When the latest successful grant or renewal was sent."""
    touched: float = 0.0
    """The latest time at which it can have been granted or renewed."""
    id: int = 0
    is_reused: bool = False
    """Whether another lease gets its id."""


class Leases:
    def __init__(self, world):
        self._world = world
        self._asked, self._live = {}, {}
        self.kinds = {"lease": self._hold, "renew": self._renew_once, "regrant": self._regrant}
        world.log.listeners.append(self._check_change)
        world.checks.append(self._check_overdue)
        internals.observe_expiries(self._renew_too_late)

    async def until_all_expired(self):
        if not self._world.plan.is_busy:
            await self._world.until(lambda: not self._live)

    async def flood(self):
        """Write keys with a TTL from many tasks at once, for a while, and then again."""
        world, rng = self._world, self._world.rng("flood")

        async def write(api):
            with suppress(HuffleraftError):
                for _ in range(2):
                    await api.transact(*(self._put(1) for _ in range(4)))

        for _ in range(rng.choice([1, 1, 2])):
            await world.sleep(rng.uniform(0, world.plan.seconds / 2))
            writers = 8 if world.environment.has_small_limits else 64
            for member in rng.choices(world.cluster.open, k=writers * bool(world.cluster.open)):
                process = member.process
                process.tasks.append(world.spawn(write(process.api), process.life))

    def _put(self, ttl):
        key = self._world.unique("lease/").decode()
        self._asked[key] = _Lease(ttl, self._world.now)
        return Put(key, b"", ttl=ttl)

    async def _regrant(self, caller):
        """Grant many leases, and use their ids again just as the leader begins to end them."""
        world, first = self._world, caller.rng.randrange(1 << 40, 1 << 50)

        async def grant(leases):
            steps = [(End(one), Grant(1, one), Put(self._put(1).key, b"", one)) for one in leases]
            for _, _, put in steps:
                self._asked[put.key].is_reused = True
            await caller.api.transact(*(step for three in steps for step in three))
            return [put.key for _, _, put in steps]

        def are_expiring():
            if not (leader := world.cluster.leader):
                return True
            return internals.state_machine(leader.process.api).lease_deadlines.left(first) is None

        await grant(range(first, first + 12))
        keys = await grant(range(first + 12, first + 24))
        while not (are_expiring() or world.is_ending):  # noqa: ASYNC110
            await asyncio.sleep(0.002 + world.environment.round_trip / 4)
        for key in keys:
            self._asked[key].promised = -math.inf  # its holder is about to end it
        await grant(range(first + 12, first + 24))
        if not world.is_ending:
            await world.sleep(3)

    async def _renew_once(self, caller):
        put = self._put(2)
        await self._renew(caller.api, put.key, (await caller.api.transact(put)).steps[0].lease)

    async def _hold(self, caller):
        """Renew a lease until it would have expired otherwise, and until the events are over."""
        world, put = self._world, self._put(self._world.environment.ttl)
        lease = (await caller.api.transact(put)).steps[0].lease
        until = world.now + 1.25 * put.ttl + 1
        while not world.is_ending or world.now < until:
            caller.began = self._asked[put.key].promised
            if not await self._renew(caller.api, put.key, lease):
                is_excused = excuses.node_is_leaving(
                    world, caller.process
                ) or excuses.fault_loses_a_lease(world, caller.life, caller.began)
                assert is_excused, "the lease has expired"
                return
            is_dense = world.plan.is_busy and not world.is_ending
            await asyncio.sleep(0.05 if is_dense else put.ttl / 3)

    def _renew_too_late(self, expired):
        """Renew a lease on the leader, while the entry that ends it is being replicated."""
        world, process = self._world, self._world.cluster.processes[NODE.get()]

        async def renew(key, lease):
            with suppress(HuffleraftError):
                await self._renew(process.api, key, lease.id)
                world.counts["lease: renewed too late"] += 1

        for key, lease in self._live.items():
            if lease.id in expired and not lease.is_reused:
                process.tasks.append(world.spawn(renew(key, lease), process.life))
                return

    async def _renew(self, api, key, lease_id):
        world, lease, sent = self._world, self._asked[key], self._world.now
        lease.touched = sent + world.environment.timeout  # the caller may be killed meanwhile
        try:
            ttl = await api.renew(lease_id)
        finally:
            lease.touched = world.now
        world.require(ttl in (None, lease.ttl), "right-result", f"a renewal returned {ttl}")
        if ttl:
            lease.promised = sent
        if not ttl or key not in self._live:
            self._require_due(key)
        return ttl

    def _require_due(self, key):
        lease = self._asked[key]
        early = lease.promised + lease.ttl - self._world.now
        self._world.require(early <= 0, "lease-not-early", f"{key} expired {early:.2f} s early")

    def _check_change(self, change):
        for one in change.keys:
            if lease := self._asked.get(one.key):
                if one.value is None:
                    self._require_due(one.key)
                    self._world.counts["lease: expired"] += 1
                    del self._live[one.key]
                else:
                    lease.touched, lease.id = self._world.now, one.lease
                    self._live[one.key] = lease

    def _check_overdue(self):
        world = self._world
        for ttl in {lease.ttl for lease in self._live.values()}:
            since = world.now - world.environment.expiry(ttl)
            late = [
                key for key, one in self._live.items() if one.ttl == ttl and one.touched < since
            ]
            if late and not excuses.event_delays_an_expiry(world, since):
                world.fail("lease-not-late", f"{len(late)} keys remain: {late[:3]}")
