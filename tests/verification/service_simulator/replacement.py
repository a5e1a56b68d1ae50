"""Clients that outlive several clusters with the same name, members and addresses.

A cluster is replaced by a new one, or any of its members go back to earlier copies of their disks.
In some runs, one more endpoint belongs to a second cluster all the time. The other checks assume
one log, so this workload starts its own nodes, and learns from them what follows what.
"""

import asyncio
import math
from contextlib import contextmanager, suppress
from copy import copy, deepcopy
from dataclasses import dataclass
from functools import partial
from random import Random

from huffleraft import RaftStore
from huffleraft.client import Grant, OperationFailed, Put
from huffleraft.errors import (
    Contradicted,
    EntriesLost,
    HistoryGone,
    HuffleraftError,
    LockLost,
    TransactionRefused,
)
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
    """A cluster, until it is replaced or can have lost an entry."""

    name: str
    has_ended: bool = False


@dataclass(frozen=True, eq=False)
class Applied:
    """A unique value in a log. Those of one cluster form a tree, which forks where it went back."""

    value: bytes
    index: int
    earlier: "Applied | None"
    generation: Generation

    def history(self):
        """Yield this value and all earlier ones, the latest first."""
        one = self
        while one is not None:
            yield one
            one = one.earlier

    def follows(self, value):
        return any(one.value == value for one in self.history())


@dataclass(eq=False)
class Node:
    machine: str
    listed: dict
    generation: Generation
    disk: Disk
    latest: Applied | None = None
    life: Incarnation | None = None
    stopped: float = math.inf

    def copy(self):
        """Return the node that a snapshot of the disk would give."""
        disk = copy(self.disk)
        for name in ("entries", "rows", "sessions", "marks"):
            setattr(disk, name, copy(getattr(disk, name)))
        disk.staged, disk.locked, disk.rng = deepcopy(disk.staged), False, Random(0)
        flushed = self.latest.history() if self.latest else ()
        latest = next((one for one in flushed if one.index <= disk.last_applied), None)
        return Node(self.machine, self.listed, self.generation, disk, latest)


class Replacement:
    def __init__(self, world):
        self._world = world
        self._rng = world.rng("replacement")
        self._has_stranger = len(world.links.machines) % 2 == 0
        self._of_life = {}
        self._places = {}
        """Where each value was applied. A retried write can be in several branches of a tree."""
        self._refused = set()
        self._last_written = {}
        """When each client last wrote, and which value."""
        self._last_told = {}
        """When a call of each client last failed because its cluster was gone."""
        self._steady_since = 0.0
        """When the present cluster took over. It is infinite while that is being done."""
        internals.observe_history(self._record)

    async def run(self):
        world, rng, machines = self._world, self._rng, list(self._world.links.machines)
        world.cluster.impostors.update(machines)  # the observer knows only one cluster
        for machine in machines:
            await world.network.add(machine)
        if self._has_stranger:
            self._found("the stranger", [machines.pop(rng.randrange(len(machines)))])
        nodes = self._found("cluster 1", machines)
        others = [self._follow, self._keep_lease, self._hold_lock]
        for number in range(2, 5):
            for _ in range(rng.choice([1, 2])):
                ClientMachine(world, [self._write, *rng.sample(others, rng.choice([0, 1, 1, 3]))])
            await world.sleep(rng.uniform(2, 4))
            copies = [node.copy() for node in nodes]
            nodes = await self._go_on(nodes)
            self._steady_since = math.inf
            if rng.random() < 0.6:
                nodes = await self._roll_back(nodes, copies, f"the copy {number}")
            else:
                nodes = await self._replace(nodes, f"cluster {number}")
            self._steady_since = world.now
        settled = world.now
        await world.sleep(2 * world.environment.timeout)
        for machine in world.client_machines:
            has_written = self._last_written.get(machine.name, (0, None))[0] > settled
            world.require(has_written, "client-moves-on", f"{machine.name} no longer writes")

    # Clusters

    def _found(self, name, machines):
        world, generation = self._world, Generation(name)
        world.note(f"{name} starts on {', '.join(machines)}")
        listed = {machine: world.network.addresses[machine] for machine in machines}
        return [self._start(Node(machine, listed, generation, Disk())) for machine in machines]

    def _start(self, node, writes=0):
        world = self._world
        node.life = Incarnation(node.machine, 1, MachineClock(world.environment.drift))
        self._of_life[node.life] = node
        world.spawn(self._run_node(node, writes), node.life)
        return node

    async def _run_node(self, node, writes):
        """Run *node*, whose own *writes* can take its log past the index of a client."""
        options = {"listen": node.listed[node.machine], "bootstrap": node.listed, "create": True}
        settings = self._world.cluster.settings
        try:
            async with RaftStore.open(
                node.disk, node_id=node.machine, settings=settings, **options
            ) as store:
                with suppress(HuffleraftError):
                    await asyncio.gather(*(store.set("filler", b"") for _ in range(writes)))
                await asyncio.Event().wait()
        except (EntriesLost, Contradicted):
            self._world.counts["cluster: a node halted for a copy"] += 1
            node.stopped = self._world.now

    def _kill(self, nodes):
        for node in nodes:
            if node.stopped == math.inf:
                node.stopped = self._world.now
                node.life.kill()

    async def _go_on(self, nodes):
        """Let the cluster advance, perhaps to later terms. No client may take that for a loss."""
        world, rng = self._world, self._rng
        for _ in range(rng.choice([0, 0, 1, 2])):
            # Clients rightly leave for the stranger if no node of their own cluster responds.
            chosen = rng.sample(nodes, rng.randint(1, len(nodes)) - self._has_stranger)
            self._kill(chosen)
            await world.sleep(rng.choice([0.1, 2]))
            nodes = [self._start(one.copy()) if one in chosen else one for one in nodes]
            await world.sleep(rng.uniform(1, 3))
        await world.sleep(rng.choice([0.05, 1, 2]))
        return nodes

    async def _replace(self, nodes, name):
        world, rng = self._world, self._rng
        if len(nodes) > 1 and rng.random() < 0.5:  # so that clients try other endpoints
            self._kill([rng.choice(nodes)])
            await world.sleep(3)
        world.counts["cluster: replaced"] += 1
        self._kill(nodes)
        for node in nodes:
            node.generation.has_ended = True
        await world.sleep(rng.choice([0, 0.5, 7]))
        return self._found(name, [node.machine for node in nodes])

    async def _roll_back(self, nodes, copies, name):
        """Put back any of the *copies*. The other nodes keep running, or stay down."""
        world, rng = self._world, self._rng
        copies = rng.sample(copies, rng.choice([len(copies), rng.randint(1, len(copies))]))
        restored = {one.machine for one in copies}
        others = [one for one in nodes if one.machine not in restored]
        quorum = len(nodes) // 2 + 1
        is_harmless = len(others) >= quorum
        is_complete = len(copies) >= quorum and (not others or rng.random() < 0.5)
        world.note(f"{name} starts on {', '.join(sorted(restored))}")
        world.counts[f"cluster: {len(copies)} of {len(nodes)} rolled back"] += 1
        self._kill(nodes if is_complete else [one for one in nodes if one not in others])
        if not is_harmless:
            nodes[0].generation.has_ended = True
            generation = Generation(name, has_ended=not is_complete)
            for one in copies:
                one.generation = generation
        await world.sleep(rng.choice([0, 0.5, 7]))
        for one in copies:
            self._start(one, writes=rng.choice([0, 0, 300]))
        if not others:
            return copies
        await world.sleep(rng.uniform(4, 8))
        return await self._replace([*copies, *others], f"the successor of {name}")

    def _record(self, _history, index, rows):
        world, node = self._world, self._of_life[NODE.get()]
        for key, row in rows:
            if row is not None and b"#" in (value := plain(row)[0]) and key.isascii():
                places = self._places.setdefault(value, [])
                same = (one for one in places if (one.index, one.earlier) == (index, node.latest))
                if (place := next(same, None)) is None:
                    place = Applied(value, index, node.latest, node.generation)
                    is_new = not places or self._is_other_branch(place, places)
                    world.require(is_new, "at-most-once", f"{value} was repeated")
                    places.append(place)
                world.require(value not in self._refused, "failed-never", f"{value} was applied")
                node.latest = place

    @staticmethod
    def _is_other_branch(place, places):
        """Whether *place* is in a copy of the cluster, which lacks the value in *places*."""
        is_copy = place.generation.name.startswith("the copy")
        is_lost = not (place.earlier and place.earlier.follows(place.value))
        return is_copy and is_lost and all(one.generation.has_ended for one in places)

    # Checks

    def _places_of(self, value):
        """Return where the acknowledged *value* was applied."""
        self._world.require(value in self._places, "write-applied", f"{value} was skipped")
        return self._places.get(value, [])

    def _follows(self, later, earlier):
        return any(place.follows(earlier) for place in self._places_of(later))

    def _require_own(self, value, earlier, what):
        is_own = self._follows(value, earlier)
        self._world.require(is_own, "own-cluster", f"{what} was used in another cluster")

    def _require_ended(self, value, check, what):
        """Require that the cluster which has acknowledged *value* can have lost entries."""
        has_ended = any(place.generation.has_ended for place in self._places_of(value))
        self._world.require(has_ended, check, f"{what}, but the cluster of {value} still runs")

    def _note_told(self):
        self._last_told[NODE.get().node] = self._world.now

    @contextmanager
    def _may_fail(self):
        written = self._last_written.get(NODE.get().node)  # a call may fail after later ones
        try:
            yield
        except OperationFailed as error:
            if error.code == "other-cluster":
                self._world.counts["client: told that its cluster is gone"] += 1
                self._note_told()
                if written:
                    self._require_ended(written[1], "own-cluster", "a client has left")

    # Programs

    async def _write(self, client, rng):
        """Write in turn. Each write follows the previous one, unless the program was told."""
        world, name = self._world, NODE.get().node
        previous, previous_began = None, 0.0
        pause = rng.choice([world.sleep, world.sleep, partial(self._pause_in_lock, client)])
        while True:
            await pause(rng.choice([0.02, 0.2, 0.2, 2]) * rng.random())
            began, value = world.now, world.unique(_WATCHED)
            if rng.random() < 0.1:
                with self._may_fail():  # it visits every endpoint in turn
                    read = await client.get(_WATCHED, consistency="stale")
                    if read and previous and not self._are_related(read.value, previous):
                        self._require_ended(previous, "own-cluster", f"{read.value} was read")
            with self._may_fail():
                await self._set(client, value)
                if previous and not self._follows(value, previous):
                    self._require_ended(previous, "own-cluster", f"{value} went elsewhere")
                    is_told = self._last_told.get(name, -1) >= previous_began
                    world.require(is_told, "loss-reported", f"{previous} was lost in silence")
                self._places_of(value)
                previous, previous_began, self._last_written[name] = (
                    value,
                    began,
                    (world.now, value),
                )

    async def _pause_in_lock(self, client, seconds):
        """Sleep, so that a lock's release is the first to notice what has happened meanwhile."""
        with self._may_fail(), suppress(LockLost):
            async with client.lock(self._world.unique("pause").decode(), ttl=_TTL):
                await self._world.sleep(seconds)

    def _are_related(self, one, other):
        return self._follows(one, other) or self._follows(other, one)

    async def _set(self, client, value):
        try:
            await client.set(_WATCHED, value)
        except OperationFailed as error:
            if error.definite:
                self._refused.add(value)
                self._world.require(value not in self._places, "failed-never", f"{value} is there")
            raise

    async def _follow(self, client, rng):
        """Read the key, and follow its changes with many watches, until the history is gone."""
        while True:
            began = self._world.now
            with self._may_fail():
                if start := await self._read_again(client, rng):
                    await self._follow_from(client, rng, *start)
                    text = f"a watch from {start} has ended, although it was read from this cluster"
                    self._world.require(began <= self._steady_since, "watch-survives", text)
            await self._world.sleep(0.1)

    @staticmethod
    async def _read_again(client, rng):
        """Do what `HistoryGone` advises. Return the key's value and an index, if it exists."""
        if rng.random() < 0.5:
            read = await client.get(_WATCHED)
            return (read.value, read.index) if read else None
        page = await client.page(_WATCHED, values=True)
        return (page.keys[0].value, page.index) if page.keys else None

    async def _follow_from(self, client, rng, seen, after):
        world = self._world
        while True:
            changes = []
            try:
                with self._may_fail():
                    if rng.random() < 0.5:
                        changes, after = await client.changes(_WATCHED, after=after)
                    else:
                        async with client.watch(_WATCHED, after=after) as watch:
                            changes = [await anext(watch)]
                        after = changes[0].index
            except HistoryGone:
                world.counts["watch: ended with its cluster"] += 1
                self._note_told()
                self._require_ended(seen, "watch-survives", "a watch has ended")
                return
            for change in changes:
                value = change.keys[0].value
                is_next = seen in map(_previous_watched, self._places_of(value))
                world.require(is_next, "watch-exact", f"{change} is not next after {seen}")
                seen = value
            await world.sleep(rng.choice([0, 0, 0, 3]) * rng.random())

    async def _keep_lease(self, client, rng):
        """Grant a lease, and use it until it has ended. Clients compete for one chosen id."""
        world = self._world
        while True:
            value = world.unique("leased")
            generated = [Put("leased", value, ttl=_TTL)]
            chosen = [Grant(_TTL, _CHOSEN_LEASE), Put("leased", value, _CHOSEN_LEASE)]
            with self._may_fail(), suppress(TransactionRefused):
                lease = (await client.transact(*rng.choice([generated, chosen]))).steps[0].lease
                await self._use_lease(client, rng, lease, value)
                world.counts["lease: ended with its cluster"] += 1
            await world.sleep(0.1)

    async def _use_lease(self, client, rng, lease, granted):
        world = self._world
        while True:
            await world.sleep(rng.choice([0.3, 5]) * rng.random())
            began, value = world.now, world.unique("leased")
            try:
                with self._may_fail():
                    if rng.random() < 0.5:
                        await client.transact(Put("leased", value, lease))
                        self._require_own(value, granted, f"lease {lease}")
                    elif await client.renew(lease) is None:
                        break
                    else:
                        is_own = self._has_run_since(began, granted)
                        world.require(is_own, "own-cluster", f"{lease} was renewed")
            except TransactionRefused:
                break
        self._note_told()
        self._require_ended(granted, "lease-not-early", f"lease {lease} has ended")

    def _has_run_since(self, time, value):
        """Whether a node that has applied *value* has run since *time*."""
        nodes = (one for one in self._of_life.values() if one.stopped >= time and one.latest)
        return any(one.latest.follows(value) for one in nodes)

    async def _hold_lock(self, client, rng):
        world = self._world
        while True:
            value = world.unique("lock")
            try:
                with self._may_fail():
                    async with client.lock("lock", ttl=_TTL, value=value) as lock:
                        await self._use_lock(lock, rng, value)
            except LockLost:
                world.counts["lock: ended with its cluster"] += 1
                self._require_ended(value, "lock-kept", "a lock was lost")
            await world.sleep(0.1)

    async def _use_lock(self, lock, rng, value):
        world = self._world
        for _ in range(rng.choice([1, 10])):
            await world.sleep(rng.random())
            try:
                await lock.transact(Put("guarded", guarded := world.unique("guarded")))
            except LockLost:
                self._note_told()
                raise
            self._require_own(guarded, value, f"the lock {value}")


def _previous_watched(place):
    earlier = (one.value for one in place.history() if one is not place)
    return next((value for value in earlier if value.startswith(_WATCHED.encode())), None)
