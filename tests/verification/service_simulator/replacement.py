"""Clients that outlive several clusters with the same name, members and addresses.

In some runs, one more endpoint belongs to a second cluster all the time. The other checks assume
one log, so this workload starts its own nodes, and learns from them what each cluster has applied.
"""

import asyncio
import math
from contextlib import suppress
from dataclasses import dataclass, field

from huffleraft import RaftStore
from huffleraft.client import Grant, OperationFailed, Put
from huffleraft.errors import HistoryGone, LockLost, TransactionRefused
from huffleraft.node.kv.key_rows import plain
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from tests.verification.service_simulator import internals
from tests.verification.service_simulator.callers.client_machines import ClientMachine
from tests.verification.service_simulator.disks import Disk

_WATCHED = "watched"
_CHOSEN_LEASE = 7
_TTL = 60


@dataclass(eq=False)
class Generation:
    """One cluster."""

    name: str
    lives: list = field(default_factory=list)
    watched: dict = field(default_factory=dict)
    """The values of the watched key, by index."""
    ended: float = math.inf


class Replacement:
    def __init__(self, world):
        self._world = world
        self._rng = world.rng("replacement")
        self._of_life = {}
        self._applied = {}
        """The cluster and the index at which each value was written."""
        self._refused = set()
        self._last_written = {}
        """When each client last wrote."""
        internals.observe_history(self._record)

    async def run(self):
        world, rng, machines = self._world, self._rng, list(self._world.links.machines)
        world.cluster.impostors.update(machines)  # the observer knows only one cluster
        for machine in machines:
            await world.network.add(machine)
        if len(machines) % 2 == 0:
            self._found("the stranger", [machines.pop(rng.randrange(len(machines)))])
        programs = [self._write, self._follow, self._keep_lease, self._hold_lock]
        for number in range(3):
            cluster = self._found(f"cluster {number + 1}", machines)
            for _ in range(rng.choice([1, 2])):
                ClientMachine(world, programs[: rng.choice([1, 2, 4, 4])])
            await world.sleep(rng.uniform(2, 5))
            if len(machines) > 1 and rng.random() < 0.5:  # so that clients try other endpoints
                rng.choice(cluster.lives).kill()
                await world.sleep(3)
            if number < 2:
                self._end(cluster)
                await world.sleep(rng.choice([0, 0.5, 7]))
        settled = world.now
        await world.sleep(2 * world.environment.timeout)
        for machine in world.client_machines:
            has_written = self._last_written.get(machine.name, 0) > settled
            world.require(has_written, "client-moves-on", f"{machine.name} no longer writes")

    # Clusters

    def _found(self, name, machines):
        world, cluster = self._world, Generation(name)
        world.note(f"{name} starts on {', '.join(machines)}")
        listed = {machine: world.network.addresses[machine] for machine in machines}
        for machine in machines:
            life = Incarnation(machine, 1, MachineClock(world.environment.drift))
            cluster.lives.append(life)
            self._of_life[life] = cluster
            world.spawn(self._run_node(machine, listed), life)
        return cluster

    async def _run_node(self, machine, listed):
        options = {
            "node_id": machine,
            "listen": listed[machine],
            "bootstrap": listed,
            "create": True,
        }
        async with RaftStore.open(Disk(), settings=self._world.cluster.settings, **options):
            await asyncio.Event().wait()

    def _end(self, cluster):
        self._world.note(f"{cluster.name} ends")
        self._world.counts["cluster: replaced"] += 1
        cluster.ended = self._world.now
        for life in cluster.lives:
            life.kill()

    def _record(self, _history, index, rows):
        world, cluster = self._world, self._of_life[NODE.get()]
        for key, row in rows:
            if row is not None and b"#" in (value := plain(row)[0]) and key.isascii():
                place = self._applied.setdefault(value, (cluster, index))
                world.require(place == (cluster, index), "at-most-once", f"{value} was repeated")
                world.require(value not in self._refused, "failed-never", f"{value} was applied")
                if key == _WATCHED:
                    cluster.watched[index] = value

    def _cluster_of(self, value):
        """Return the cluster that has applied the acknowledged *value*."""
        self._world.require(value in self._applied, "write-applied", f"{value} was skipped")
        return self._applied.get(value, [None])[0]

    def _require_own(self, used, own, what):
        self._world.require(used is own, "own-cluster", f"{what} was used in another cluster")

    # Programs

    async def _write(self, client, rng):
        world, previous = self._world, None
        while True:
            await world.sleep(rng.choice([0.02, 0.2, 0.2, 2]) * rng.random())
            value = world.unique(_WATCHED)
            if rng.random() < 0.1:
                with suppress(OperationFailed):  # it visits every endpoint in turn
                    read = await client.get(_WATCHED, consistency="stale")
                    if read and previous and previous.ended == math.inf:
                        self._require_own(self._cluster_of(read.value), previous, "a client")
            try:
                await client.set(_WATCHED, value)
            except OperationFailed as error:
                if error.definite:
                    self._refused.add(value)
                    world.require(value not in self._applied, "failed-never", f"{value} is there")
                continue
            cluster = self._cluster_of(value)
            if previous and previous.ended == math.inf:
                self._require_own(cluster, previous, f"the client of {value}")
            previous, self._last_written[NODE.get().node] = cluster, world.now

    async def _follow(self, client, rng):
        """Read the key, and follow its changes with many watches, until the history is gone."""
        world = self._world
        while True:
            try:
                page = await client.page(_WATCHED, values=True)
                if page.keys:
                    await self._follow_from(client, rng, self._cluster_of(page.keys[0].value), page)
            except OperationFailed:
                pass
            await world.sleep(0.1)

    async def _follow_from(self, client, rng, cluster, page):
        world, after, seen = self._world, page.index, page.index
        while True:
            try:
                if rng.random() < 0.5:
                    changes, after = await client.changes(_WATCHED, after=after)
                else:
                    async with client.watch(_WATCHED, after=after) as watch:
                        changes = [await anext(watch)]
                    after = changes[0].index
            except OperationFailed:
                continue
            except HistoryGone:
                world.counts["watch: ended with its cluster"] += 1
                world.require(cluster.ended < math.inf, "watch-survives", "its cluster still runs")
                return
            for change in changes:
                seen = min((index for index in cluster.watched if index > seen), default=None)
                is_next = change.keys[0].value == cluster.watched.get(seen)
                world.require(is_next, "watch-exact", f"{change} is not next in {cluster.name}")
            await world.sleep(rng.choice([0, 0, 0, 3]) * rng.random())

    async def _keep_lease(self, client, rng):
        """Grant a lease, and use it until it has ended. Clients compete for one chosen id."""
        world = self._world
        while True:
            value = world.unique("leased")
            generated = [Put("leased", value, ttl=_TTL)]
            chosen = [Grant(_TTL, _CHOSEN_LEASE), Put("leased", value, _CHOSEN_LEASE)]
            with suppress(OperationFailed, TransactionRefused):
                lease = (await client.transact(*rng.choice([generated, chosen]))).steps[0].lease
                await self._use_lease(client, rng, lease, self._cluster_of(value))
                world.counts["lease: ended with its cluster"] += 1
            await world.sleep(0.1)

    async def _use_lease(self, client, rng, lease, cluster):
        world = self._world
        while True:
            await world.sleep(rng.choice([0.3, 5]) * rng.random())
            began, value = world.now, world.unique("leased")
            try:
                if rng.random() < 0.5:
                    await client.transact(Put("leased", value, lease))
                    self._require_own(self._cluster_of(value), cluster, f"lease {lease}")
                elif await client.renew(lease) is not None:
                    world.require(began < cluster.ended, "own-cluster", f"{lease} was renewed")
                else:
                    break
            except OperationFailed:
                continue
            except TransactionRefused:
                break
        world.require(cluster.ended < math.inf, "lease-not-early", f"lease {lease} has ended")

    async def _hold_lock(self, client, rng):
        world = self._world
        while True:
            value = world.unique("lock")
            try:
                async with client.lock("lock", ttl=_TTL, value=value) as lock:
                    cluster = self._cluster_of(value)
                    for _ in range(rng.choice([1, 10])):
                        await world.sleep(rng.random())
                        await lock.transact(Put("guarded", guarded := world.unique("guarded")))
                        self._require_own(self._cluster_of(guarded), cluster, f"the lock {value}")
            except LockLost:
                world.counts["lock: ended with its cluster"] += 1
                world.require(cluster.ended < math.inf, "lock-kept", f"{value} was lost")
            except OperationFailed:
                await world.sleep(0.1)
