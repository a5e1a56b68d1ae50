"""Machines whose service managers restart every node that exits, over simulated TCP.

Unlike in `NodeCluster`, two machines may run the same node id. The operator declares which machines
are impostors, and the checks here compare that with what the nodes do.
"""

import asyncio
import shutil
from contextlib import suppress
from contextvars import Context
from functools import partial
from itertools import count

from huffleraft.core import ClientRequested, Leader, Received
from huffleraft.core.invariants import InvariantViolation, require
from huffleraft.errors import HuffleraftError
from huffleraft.raftstore.store import RaftStore
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from tests.verification.node_simulator.cluster import SimulatedNode
from tests.verification.node_simulator.disks import Disk
from tests.verification.node_simulator.tcp import TcpLinks
from tests.verification.observer.cluster import ClusterObserver
from tests.verification.observer.nodes import ObservedNodes

TIMEOUT = 15.0


class Machine(SimulatedNode):
    def __init__(self, name, folder, disk, options):
        super().__init__(name, folder, disk)
        self.options = options
        self.id, self.address = options["node_id"], options["listen"]
        self.is_enabled = False
        self.is_impostor = False
        """Whether the machine lacks its member's data, or is a second process of that member."""
        self.has_other_data = False
        """Like `is_impostor`, for a machine that the members may be unable to recognize."""
        self.may_exit = ()
        self.exits = []

    @property
    def refused(self):
        context = self.context.copy()  # reports expire on the node's clock
        return context.run(lambda: self.store._node.report.refused_peers) if self.store else {}

    @property
    def leads(self):
        return self.store is not None and isinstance(self.store.server.role, Leader)


class Site:
    def __init__(self, size, settings, folder, rng):
        self.loop, self.rng, self.settings = asyncio.get_running_loop(), rng, settings
        self.links = TcpLinks(self.loop, rng, 1e7, lambda *_: None)
        self._folder, self._numbers, self._kept = folder, count(1), []
        self.machines, self.keys, self.failure = [], [], None
        self.observer = ClusterObserver("nodes")
        self._observed = ObservedNodes(self.observer, self._report, self._is_impostor)
        self.members = [self.add_machine(f"n{number + 1}") for number in range(size)]
        for one in self.members:
            one.options["bootstrap"] = {one.id: one.address for one in self.members}

    def add_machine(self, node_id, **options):
        number = next(self._numbers)
        options |= {"node_id": node_id, "listen": f"127.0.0.1:{7000 + number}"}
        disk = Disk(self.rng, lambda: None)
        self.machines.append(Machine(f"m{number}", self._folder, disk, options))
        return self.machines[-1]

    def others(self, *machines):
        return [one for one in self.members if one not in machines]

    # The service managers.

    async def supervise(self):
        """Restart the nodes that have exited, and raise the first violation."""
        while self.failure is None:
            await asyncio.sleep(self.rng.uniform(0.2, 1))
            self.start(*(one for one in self.machines if one.is_enabled and not one.life))
        raise self.failure

    def start(self, *machines):
        for one in machines:
            one.is_enabled, one.context = True, Context()
            one.life = Incarnation(one.name, 0, one.clock)
            one.context.run(NODE.set, one.life)
            self._kept.append(self.loop.create_task(self._run(one), context=one.context))

    def kill(self, *machines):
        for one in machines:
            one.is_enabled = False
            if one.life is not None:
                one.life.kill()
                self._kept.append((one.life, one.store))
                self._observed.stopped(one.life)
                one.leave()

    async def restart(self, *machines):
        self.kill(*machines)
        self.start(*machines)
        await self.until(lambda: all(one.store for one in machines), "MembersStart")

    async def _run(self, machine):
        options = {"settings": self.settings, "observe": partial(self._observe, machine)}
        try:
            async with RaftStore.open(machine.data_dir, **options | machine.options) as store:
                machine.store = store
                await asyncio.Event().wait()
        except Exception as error:  # noqa: BLE001  # any error is checked here
            self._observed.stopped(machine.life, error)
            machine.exits.append(error)
            if not isinstance(error, machine.may_exit):
                self._fail("HealthyNodesGoOn", f"{machine.id} on {machine.name}: {error!r}")
        machine.leave()

    def _observe(self, machine, old, event, _new, _effects):
        if isinstance(event, ClientRequested) and isinstance(old.role, Leader):
            known = old.configuration.identities
            if not (known and known.cluster.is_final):
                self._fail("IdentityBeforeCommands", machine.id)
        if isinstance(event, Received):
            senders = [one for one in self.machines if one.id == event.message.source]
            if all(one.is_impostor != machine.is_impostor for one in senders):
                self._fail("ImpostorsAreNotHeard", f"{machine.id} got {event.message}")

    def _fail(self, check, message):
        self._report(InvariantViolation(check, message))

    def _report(self, violation):
        self.failure = self.failure or violation

    def _is_impostor(self, name):
        (machine,) = [one for one in self.machines if one.name == name]
        return machine.is_impostor or machine.has_other_data

    # The operator's tools.

    def copy_of(self, machine):
        return shutil.copytree(machine.data_dir, self._folder / f"copy-{next(self._numbers)}")

    async def grow_from(self, size):
        """Start a cluster of *size* voters, and add the other members. Return a copy of each.

        The copies are from before the others joined, and theirs from before they were promoted.
        """
        self.members, later = self.members[:size], self.members[size:]
        initial = {one.id: one.address for one in self.members}
        for one in self.members:
            one.options |= {"bootstrap": initial, "create": size == 1 or None}
        self.start(*self.members)
        await self.all_serve()
        await asyncio.sleep(2)
        copies = {one: self.copy_of(one) for one in self.members}
        for one in later:
            del one.options["bootstrap"]
            one.options |= {"join": list(initial.values()), "learner": True}
            self.start(one)
            await self.ask(one, lambda store: store.joined())
            # The first flush records what is committed. The copy is from before or after it.
            await asyncio.sleep(self.rng.choice([0.9, 1.1]) * self.settings.flush_interval)
            copies[one] = self.copy_of(one)
            self.members.append(one)
        if later:
            ids = [one.id for one in later]
            await self.ask(self.members[0], lambda store: store.change_members(promote=ids))
        return copies

    async def ask(self, machine, what):
        """Run *what* on the store of *machine*, and return its result."""

        async def run():
            return await what(machine.store)

        await self.until(lambda: machine.store, "MembersStart")
        return await self.loop.create_task(run(), context=machine.context.copy())

    async def until(self, condition, check, seconds=TIMEOUT, every=0.02):
        deadline = self.loop.now + seconds
        while not (result := condition()):
            if self.failure is not None:
                raise self.failure
            require(self.loop.now < deadline, check, "not within {} s", seconds)
            await asyncio.sleep(every)
        return result

    async def leader(self):
        return (await self.until(lambda: [one for one in self.members if one.leads], "Elects"))[0]

    async def write(self, machine, key):
        for _ in range(5):
            with suppress(HuffleraftError):
                return await self.ask(machine, lambda store: store.set(key, b""))
        raise InvariantViolation("EveryNodeServes", f"{machine.id} accepts no write")

    async def all_serve(self):
        """Write a new key, and check that every member has all the keys."""
        self.keys.append(f"key{len(self.keys)}")
        await self.write(self.rng.choice(self.members), self.keys[-1])
        for one in self.members:
            for key in self.keys:
                found = await self.ask(one, lambda store, key=key: store.get(key, timeout=TIMEOUT))
                require(bool(found), "NoWriteIsLost", "{} lacks {}", one.id, key)
