"""A cluster that an earlier release has left at an old version, and that must raise it by itself.

Its logs are built directly. In most runs something stands in the way, while leaders come and go.
The operator then does what the error says. Like `replacement`, this workload starts its own nodes.
"""

import asyncio
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from huffleraft import HuffleraftError, RaftMachine, RaftStore
from huffleraft.client import Put
from huffleraft.core import Configuration, Entry, Persist, Vote
from huffleraft.errors import LevelTooLow, MemberRemoved
from huffleraft.node.classes.messages import encode_entry
from huffleraft.node.codec.levels import SERVED
from huffleraft.node.kv.commands import Set, Transact, encode_command
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import Grant, Transaction
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import open_memory
from huffleraft.raftstore.lifecycle.bootstrap import compute_cluster_id
from jepsen_lite.targets.huffleraft.simulation.incarnation import Incarnation
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from tests.huffleraft.node.classes.replica import call
from tests.verification.service_simulator import internals
from tests.verification.service_simulator.disks import Disk
from tests.verification.service_simulator.plans import OBSTACLES
from tests.verification.service_simulator.raffle import EDITIONS
from tests.verification.service_simulator.replicated import Counters

_TTL = 2
_TIMEOUT = 8.0
_PATIENCE = 20.0


@dataclass(eq=False)
class Node:
    machine: str
    disk: Disk
    life: Incarnation | None = None
    api: object = None


class OldCluster:
    def __init__(self, world):
        self._world, self._rng = world, world.rng("old cluster")
        self._obstacle = next(one for one in world.plan.callers if one in OBSTACLES)
        self._kind = EDITIONS["Counters"] if world.environment.has_class else None
        self._nodes = [Node(machine, Disk()) for machine in world.links.machines]
        self._may_raise = self._obstacle == "no obstacle"
        self._old_entries = 0
        self._refused = []

    async def run(self):
        world, rng = self._world, self._rng
        world.cluster.impostors.update(world.links.machines)  # the observer needs a first start
        for node in self._nodes:
            await world.network.add(node.machine)
        await self._fill_disks()
        odd = rng.choice([self._nodes[-1], rng.choice(self._nodes)])
        if self._obstacle == "a different state":
            await self._damage(odd)
        for node in self._nodes:
            if not (node is odd and self._obstacle == "an absent member"):
                self._start(node)
        others = [node for node in self._nodes if node is not odd]
        if not self._may_raise:
            for _ in range(2):
                await self._check_waiting(others, odd)
                await self._disturb(others)
            await self._check_waiting(others, odd)
            self._may_raise = True
            await self._remedy(others, odd)
        await self._check_raised(others or [odd])
        world.counts[f"raised: {self._obstacle}"] += 1

    # The nodes.

    async def _fill_disks(self):
        environment, addresses = self._world.environment, self._world.network.addresses
        members = [(node.machine, addresses[node.machine]) for node in self._nodes]
        configuration = Configuration.of(
            dict(members[: environment.voters]),
            dict(members[environment.voters :]),
            level=environment.level,
            machine=self._kind.__name__ if self._kind else "",
        )
        entries = tuple(Entry(2, index, one) for index, one in enumerate(self._commands(), 2))
        self._old_entries = entries[-1].index
        cluster = compute_cluster_id("huffleraft", configuration)
        for node in self._nodes:
            found = Founding(node.machine, cluster, configuration)
            store, _ = await open_memory(node.disk, found=found)
            await store.write([Persist(1, vote=Vote(2), entries=entries)], None)
            await store.close()

    def _commands(self):
        if self._kind is None:
            leased = Transaction(then=(Grant(_TTL, 1), Put("leased", b"", 1)))
            return [encode_command(one) for one in (Set("old", b"right"), Transact(leased))]
        keys = ["old", "large" * 60_000] if self._obstacle == "large attributes" else ["old"]
        return [encode_entry(call(self._kind, "add", key), 0, 1e9) for key in keys]

    async def _damage(self, node):
        store, found = await open_memory(node.disk)
        machine = await KvStateMachine.open(store, 0)
        await machine.apply(found.entries)
        await machine.flush()
        await store.close()
        row = node.disk.rows["old"]
        node.disk.rows["old"] = row._replace(value=row.value.replace(b"right", b"wrong"))

    def _start(self, node):
        if node.life is not None:
            node.life.kill()
        node.api, node.disk.locked = None, False
        node.life = Incarnation(node.machine, 1, MachineClock(self._world.environment.drift))
        self._world.spawn(self._run_node(node), node.life)

    async def _run_node(self, node):
        world = self._world
        open_node = partial(RaftMachine.open, self._kind) if self._kind else RaftStore.open
        options = {"listen": world.network.addresses[node.machine], "observe": self._stepped}
        settings = replace(world.cluster.settings, request_timeout=_TIMEOUT)
        with suppress(MemberRemoved):
            async with open_node(node.disk, settings=settings, **options) as node.api:
                await asyncio.Event().wait()

    def _stepped(self, old, _event, new, _effects):
        if new.configuration.level >= SERVED:
            self._world.require(self._may_raise, "raise-waits", f"despite {self._obstacle}")
        else:
            added = new.log.between(max(old.log.last_index, self._old_entries) + 1, 1 << 60)
            commands = [entry for entry in added if isinstance(entry.payload, bytes)]
            self._world.require(not commands, "raise-waits", f"{new.id} has logged {commands}")

    async def _ask(self, node, request):
        """Return the result of *request* on *node*, or its error."""

        async def ask():
            try:
                return await request(node.api)
            except HuffleraftError as error:
                return error

        await self._until(lambda: node.api, f"{node.machine} does not start")
        return await self._world.spawn(ask(), node.life)

    async def _until(self, condition, complaint):
        world, deadline = self._world, self._world.now + _PATIENCE
        await world.until(lambda: condition() or world.now > deadline)
        world.require(condition(), "service-resumes", complaint)

    def _read(self, api, key):
        return api.call(Counters.read, key) if self._kind else api.get(key)

    def _write(self, api, key):
        return api.call(Counters.add, key) if self._kind else api.set(key, b"")

    async def _require_key(self, node, key, check, *, exists=True):
        found = await self._ask(node, lambda api: self._read(api, key))
        is_right = not isinstance(found, HuffleraftError) and bool(found) == exists
        self._world.require(is_right, check, f"{node.machine} reads {key} as {found!r}")

    async def _settle(self, nodes):
        """Wait until all *nodes* have read, and have had time to compare their states."""
        for _ in range(2):
            for node in nodes:
                await self._require_key(node, "old", "service-resumes")
            await self._world.sleep(2)

    # The operator.

    async def _check_waiting(self, nodes, odd):
        """Check that the nodes serve everything but writes, and that those say what to do."""
        world, node = self._world, self._rng.choice(nodes)
        await self._settle(nodes)
        for request in (lambda api: api.ready(), lambda api: api.local_api.make_backup()):
            result = await self._ask(node, request)
            is_served = result and not isinstance(result, HuffleraftError)
            world.require(is_served, "no-error", f"{node.machine} answers {result!r}")
        self._refused.append(key := world.unique("refused").decode())
        began = world.now
        error = await self._ask(node, lambda api: self._write(api, key))
        advice = "__runs_on__" if self._obstacle == "large attributes" else odd.machine
        is_right = isinstance(error, LevelTooLow) and error.definite and advice in str(error)
        world.require(is_right, "right-result", f"with {self._obstacle}, a write gets {error!r}")
        has_waited = 0.4 < (world.now - began) / _TIMEOUT < 1.1
        world.require(has_waited, "timeout-kept", f"it was refused after {world.now - began} s")
        if not self._kind:
            await self._require_key(node, "leased", "lease-not-early")

    async def _disturb(self, nodes):
        node = self._rng.choice(nodes)
        if self._rng.random() < 0.5:
            self._start(node)
        else:
            await self._ask(node, lambda api: api.transfer_leadership(node.machine))

    async def _remedy(self, others, odd):
        """Remove the obstacle. Unless its node restarts, a write that is waiting must succeed."""
        world, rng = self._world, self._rng
        if self._obstacle == "large attributes":
            self._kind = EDITIONS["CountersEverywhere"]
            for node in self._nodes:
                self._start(node)
                await self._settle([node])
            return
        write = partial(self._write, key="waiting")
        writing = world.spawn(self._ask(rng.choice(others), write))
        await world.sleep(rng.random())
        if self._obstacle == "an absent member" and rng.random() < 0.5:
            self._start(odd)
        else:
            result = await self._ask(rng.choice(others), lambda api: api.remove(odd.machine))
            is_done = not isinstance(result, HuffleraftError)
            world.require(is_done, "change-succeeds", f"the removal gets {result!r}")
        result = await writing
        world.require(not isinstance(result, HuffleraftError), "no-error", f"a write: {result!r}")

    async def _check_raised(self, nodes):
        world, node = self._world, self._rng.choice(nodes)
        await self._until(
            lambda: all(one.api and internals.node(one.api).level >= SERVED for one in nodes),
            "the version is not raised",
        )
        if not self._kind:
            await self._require_key(node, "leased", "lease-not-early")
        result = await self._ask(node, lambda api: self._write(api, "new"))
        world.require(not isinstance(result, HuffleraftError), "no-error", f"a write: {result!r}")
        await world.sleep(world.environment.expiry(_TTL))
        for one in nodes:
            for key in ("old", "new"):
                await self._require_key(one, key, "write-applied")
        await self._require_key(node, "leased", "lease-not-late", exists=False)
        for key in self._refused:
            await self._require_key(node, key, "failed-never", exists=False)
