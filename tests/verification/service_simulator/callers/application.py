"""Starts the callers that a plan names, and stops them at its end."""

import asyncio
from functools import partial

from huffleraft import Client, SyncClient
from huffleraft.client import Patience, Put
from tests.verification.service_simulator.callers import crowd
from tests.verification.service_simulator.callers.blocking import Awaitable, use_sync_clients
from tests.verification.service_simulator.callers.calls import Calls
from tests.verification.service_simulator.callers.counting import Counting
from tests.verification.service_simulator.callers.drawing import Drawing
from tests.verification.service_simulator.callers.evictions import evict_sessions
from tests.verification.service_simulator.callers.fresh import Fresh
from tests.verification.service_simulator.callers.holding import Holding
from tests.verification.service_simulator.callers.inspecting import inspect
from tests.verification.service_simulator.callers.leading import Leading
from tests.verification.service_simulator.callers.leases import Leases
from tests.verification.service_simulator.callers.locks import Locks
from tests.verification.service_simulator.callers.misuse import misuse
from tests.verification.service_simulator.callers.model import Model
from tests.verification.service_simulator.callers.requests import Requests
from tests.verification.service_simulator.callers.service_calls import use_service
from tests.verification.service_simulator.callers.streams import Streams
from tests.verification.service_simulator.callers.watches import Watches
from tests.verification.service_simulator.cluster import Process
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.replicated import Counters


class Application:
    def __init__(self, world, thread):
        self._world, self._thread = world, thread
        blocking = Awaitable(world.cluster.new_client(SyncClient), thread)
        self.clients = {
            "client": Process("a client", "client", world.cluster.new_client()),
            "sync": Process("a SyncClient", "sync", blocking),
            "custom": _custom_client(world),
        }
        self._calls = calls = Calls(world)
        self._counting, self._holding = Counting(world, calls), Holding(world)
        self._leases, self._locks = Leases(world), None
        self._kinds = self._counting.kinds | self._holding.kinds | self._leases.kinds
        self._model = Model(world, calls)
        self._fresh = Fresh(world, calls)
        self._drawing = Drawing(world)
        self._kinds |= self._model.kinds | self._fresh.kinds | self._drawing.kinds
        for kind, call in (("inspect", inspect), ("service", use_service), ("misuse", misuse)):
            self._kinds[kind] = partial(call, world)

    async def start(self):
        world, callers = self._world, self._world.plan.callers
        requests, on_every_node = Requests(world), world.cluster.on_every_node
        if "crowd" in callers and not world.environment.scarce_polls:
            await crowd.start(world)
        if world.environment.snapshot_entries and not world.plan.is_busy:
            await self._fill()
        if {"locks", "node_locks"} & set(callers):
            self._locks = Locks(world)
        leading = Leading(world)
        for name in callers:
            match name.split():
                case ["node", kind]:
                    on_every_node(partial(self._calls.repeat, kind, self._kinds[kind]))
                case [site, kind]:
                    self._calls.repeat(kind, self._kinds[kind], self.clients[site])
                case ["requests"]:
                    requests.start(world.rng(name))
                case ["blocking"]:
                    using = use_sync_clients(world, requests, self._thread)
                    self.clients["sync"].tasks.append(world.spawn(using))
                case ["watches"]:
                    Watches(world, requests).start(world.rng(name))
                case ["streams"]:
                    Streams(world, requests).start()
                case ["locks"]:
                    self._locks.start(world.rng(name))
                case ["node_locks"]:
                    on_every_node(partial(self._calls.repeat, name, self._locks.attempt_on_node))
                case ["flood"]:
                    self.clients["client"].tasks.append(world.spawn(self._leases.flood()))
                case ["cut_off_reads"]:
                    on_every_node(self._fresh.read_when_cut_off)
                case ["evictions"]:
                    world.spawn(evict_sessions(world))
                case ["outrun"]:
                    world.spawn(world.snapshots.outrun())
                case ["leader_loop" | "fenced_calls"]:
                    on_every_node(partial(leading.start, name))

    async def _fill(self):
        """Make the state so large that a snapshot takes several windows of chunks."""
        client = self.clients["client"].api
        if self._world.environment.has_class:
            await client.call(Counters.add, "filling" * 1_000)
        else:
            await client.transact(*(Put(f"filling/{number}", bytes(190)) for number in range(40)))

    async def finish(self):
        """Go on until every deadline applies again, then stop, and check the final state."""
        world, environment = self._world, self._world.environment
        world.activity = 0.15
        if world.plan.has_faults or world.client_machines:
            await world.until(lambda: world.conditions.calm(world.now))
            await asyncio.sleep(environment.poll_pause + environment.prompt)
            await asyncio.sleep(self._locks.expiry if self._locks else environment.prompt)
        world.is_ending = True
        world.conditions.mark(Condition.STEP)
        world.stir()
        for machine in world.client_machines:
            machine.life.kill()
        await self._holding.release(self.clients["client"].api)
        processes = [*self.clients.values(), *(one.process for one in world.cluster.open)]
        await world.until(lambda: all(task.done() for one in processes for task in one.tasks))
        world.conditions.mark(Condition.STEP)
        await self._leases.until_all_expired()
        for process in (one.process for one in world.cluster.open):
            await world.spawn(self._counting.check_all(process), process.life)
            if "node draw" in world.plan.callers:
                await world.spawn(self._drawing.check_all(process), process.life)
        self._model.check_all()
        await self.clients["client"].api.aclose()
        await self.clients["custom"].api.aclose()
        await self.clients["sync"].api.close()


def _custom_client(world):
    """Return a client whose errors are not predicted, although they must still be true."""
    rng, addresses = world.rng("custom"), list(world.network.addresses.values())
    patience = Patience(
        total=world.environment.timeout,
        server=rng.choice([None, None, 0.01, 0.3]),
        hops=rng.choice([0, 1, 3, 3]),
        retries=rng.random() < 0.7,
        obey_retry_after=rng.random() < 0.8,
        sessions=rng.random() < 0.4,
    )
    endpoints = rng.choice(
        [addresses, addresses, rng.choice(addresses[: world.environment.voters])]
    )
    client = Client(endpoints, patience=patience)
    return Process(f"a client with {patience}", "custom", client, patience=patience)
