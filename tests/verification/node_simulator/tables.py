"""Simulates the state machines of a class with tables, on SQLite and in memory, without Raft.

They share a log, and take turns in leading. Each applies, flushes, restarts and installs snapshots
on its own, while queries run. Every result must be the one that dicts give at the same index.
"""

import asyncio
from collections import Counter
from contextvars import Context
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import partial

from huffleraft import Table, command, query
from huffleraft.core import Configuration, Entry, Persist, Snapshot
from huffleraft.core.invariants import require
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import Returned, decode_result, encode_entry
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import open_memory
from huffleraft.node.store.sqlite import open_sqlite
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from tests.huffleraft.node.classes.replica import call
from tests.huffleraft.node.store.strategies import SMALL_STORE
from tests.huffleraft.node.store.transfers import read_whole, receive
from tests.support import table_operations
from tests.support.small_limits import SMALL, small_limits
from tests.support.table_operations import COMMAND, QUERY, REPLAYED, Crate
from tests.verification.node_simulator.disks import DISKS, QUICK, Disk
from tests.verification.node_simulator.limits import small_bounds
from tests.verification.node_simulator.running import simulate

ROUNDS = 40
COMPLETES = (
    *("batches of several calls", "unfinished batches", "calls on every node", "failed calls"),
    *("queries during a change", "restarts", "snapshots"),
)


class TakenBackError(Exception):
    """The command fails after it has made its changes."""


class OnlyTables:
    shelf: Table[int]
    shelf2: Table[Crate]
    """Its rows follow those of the other table directly."""

    @command
    def change(self, seed: int, kind: str, fails: bool) -> list[str]:
        results = [*table_operations.operate(self.shelf, self.shelf2, seed, kind), self.note(seed)]
        if fails:
            raise TakenBackError
        return results

    @query
    def look(self, seed: int) -> list[str]:
        return [*table_operations.operate(self.shelf, self.shelf2, seed, QUERY), self.note(seed)]

    def note(self, _seed):
        return ""


class OnEveryNode(OnlyTables):
    __runs_on__ = "every-node"


class WithAttributes(OnlyTables):
    crate: Crate

    def __init__(self):
        self.crate = Crate(0)

    def note(self, seed):
        self.crate.touch(seed)
        return repr(self.crate)


@dataclass(frozen=True)
class State:
    """The model of a class."""

    crate: Crate | None
    numbers: dict = field(default_factory=dict)
    crates: dict = field(default_factory=dict)

    def after(self, seed, kind):
        """Return the results of a call, and the state that it leaves."""
        results, *rows = table_operations.predict(self.numbers, self.crates, seed, kind)
        if crate := deepcopy(self.crate):
            crate.touch(seed)
        return [*results, repr(crate) if crate else ""], State(crate, *rows)


class Member:
    """A state machine, and a store that *open_store* opens."""

    def __init__(self, name, shop, open_store):
        self.name, self._shop, self._open_store = name, shop, open_store
        self.store = self.machine = None
        self._logged = 1

    async def start(self):
        """Start, or start again without what has not been flushed."""
        shop = self._shop
        if self.store is not None:
            await self.store.close()
        self.store, found = await self._open_store(found=Founding("n1", "c0ffee", shop.members))
        bounds = replace(small_bounds(shop.rng), cached_rows=shop.rng.choice([1, 3, 100]))
        self.machine = await ClassMachine.open(
            self.store, found.last_applied, bounds, kind=shop.kind
        )

    async def apply(self, last):
        """Apply the entries up to the index *last*, in random portions."""
        shop = self._shop
        if self._logged < last:
            entries, self._logged = shop.log[self._logged : last], last
            await self.store.write([Persist(1, entries=tuple(entries))])
        while (done := self.machine.last_applied) < last:
            entries = shop.log[done : min(last, done + shop.rng.choice([1, 4, 100]))]
            for entry, result in zip(entries, await self.machine.apply(entries), strict=True):
                if entry.index in shop.results:
                    shop.check(self, "change", result, shop.results[entry.index])

    async def install_from(self, other):
        copy = await other.machine.copy()
        if copy.index > self._logged:
            snapshot, self._logged = Snapshot(copy.index, 1, self._shop.members), copy.index
            await receive(self.store, snapshot, copy, await read_whole(other.store, copy))
            await self.store.write([Persist(1, snapshot=snapshot, base=snapshot.id)])
            await self.machine.restore(snapshot)
            self._shop.counts["snapshots"] += 1

    async def flush(self):
        await asyncio.sleep(self._shop.rng.uniform(0, 4 * QUICK))
        await self.machine.flush()

    async def look(self):
        shop, machine = self._shop, self.machine
        await asyncio.sleep(shop.rng.uniform(0, 4 * QUICK))
        seed, before = shop.rng.getrandbits(32), machine.last_applied
        if before:
            asked = call(shop.kind, "look", seed)
            result = machine.recall(asked) or await machine.query(asked)
            shop.check(
                self, "look", result, shop.states[machine.last_applied].after(seed, QUERY)[0]
            )
            shop.counts["queries during a change"] += machine.last_applied > before


class Shop:
    """The log, and the model's state after each of its entries."""

    def __init__(self, kind, rng):
        self.kind, self.rng, self.counts = kind, rng, Counter()
        self.members = Configuration.of({"n1": "n1:1"}, level=NEWEST, machine=kind.__name__)
        self.log = [Entry(1, 1, self.members)]
        self.states = [State(Crate(0) if kind is WithAttributes else None)] * 2
        self.results = {}
        """What each call that runs on every node must return, by its index."""

    def check(self, member, method, result, expected):
        """Check the encoded *result*. *expected* is None if the method must have raised."""
        outcome = decode_result(result)
        if expected is None or not isinstance(outcome, Returned):
            is_right = expected is None and getattr(outcome, "error", "") == "TakenBackError"
            require(is_right, "TableIsADict", "{} on {}: {}", method, member.name, outcome)
            self.counts["failed calls"] += 1
            return
        found = member.machine.methods[method].result(outcome.value)
        wrong = table_operations.first_difference(found, expected)
        require(not wrong, "TableIsADict", "{} on {}: {}", method, member.name, wrong)

    def _append(self, payload, state):
        self.log.append(Entry(1, len(self.log) + 1, payload))
        self.states.append(state)

    def _draw_call(self, kind):
        return self.rng.getrandbits(32), kind, self.rng.random() < 0.1

    @staticmethod
    def _predict(state, seed, kind, fails):
        return (None, state) if fails else state.after(seed, kind)

    def log_a_call(self):
        arguments = self._draw_call(REPLAYED)
        expected, state = self._predict(self.states[-1], *arguments)
        self._append(encode_entry(call(self.kind, "change", *arguments), 0, 1e9), state)
        self.results[len(self.log)] = expected
        self.counts["calls on every node"] += 1

    async def lead(self, leader):
        """Log a few calls. Of some batches, only a part reaches the log."""
        rng = self.rng
        await leader.apply(len(self.log))
        size = rng.choice([1, 2, 3, 6])
        if self.kind is OnEveryNode:
            for _ in range(size):
                self.log_a_call()
            return
        calls = [self._draw_call(COMMAND) for _ in range(size)]
        commands = [call(self.kind, "change", *one) for one in calls]
        try:
            batch = leader.machine.run_batch(commands, 1, 0.0, rng.choice([200, 1 << 20]), 1.0)
        except TimeoutError:
            return
        before = state = self.states[-1]
        for arguments, result in zip(calls, batch.results, strict=False):
            expected, state = self._predict(state, *arguments)
            self.check(leader, "change", result, expected)
        is_lost = rng.random() < 0.1
        for payload in batch.entries[: rng.randrange(len(batch.entries)) if is_lost else -1]:
            self._append(payload, before)
        if not is_lost:
            self._append(batch.entries[-1], state)
        self.counts["unfinished batches"] += is_lost
        self.counts["batches of several calls"] += len(batch.results) > 1


def run(seed, clock):
    """Run *seed*, and return how often it completed each kind of work."""
    limits = {name: value for name, value in SMALL.items() if name.startswith("node.machine.")}
    pages = table_operations.small_pages(seed, rows_max=len(table_operations.KEYS))
    with small_limits(limits | SMALL_STORE), pages:
        kind = (OnlyTables, WithAttributes, OnlyTables, OnEveryNode)[seed % 4]
        return simulate(partial(_run_as_a_node, kind), seed, clock)


async def _run_as_a_node(kind, folder, rng):
    context, DISKS["shop"] = Context(), Disk(rng, lambda: None)
    context.run(NODE.set, Incarnation("shop", 0, MachineClock(0.0)))
    return await asyncio.create_task(_run(Shop(kind, rng), folder), context=context)


async def _run(shop, folder):
    rng = shop.rng
    members = [
        Member("SQLite", shop, partial(open_sqlite, folder / "data")),
        Member("memory", shop, partial(open_memory, SimulatedDisk(slowness=QUICK))),
    ]
    for member in members:
        await member.start()
    for _ in range(ROUNDS):
        if rng.random() < 0.15:
            members.reverse()
        await _round(shop, *members)
    for member in members:
        await member.apply(len(shop.log))
    digests = {await member.machine.digest() for member in members}
    require(len(digests) == 1, "MachinesAgree", "{}", digests)
    return shop.counts


async def _round(shop, leader, follower):
    rng = shop.rng

    async def lead():
        for _ in range(rng.choice([1, 1, 3])):
            await shop.lead(leader)
            await asyncio.sleep(rng.uniform(0, QUICK))

    async def follow():
        if rng.random() < 0.2:
            await follower.install_from(leader)
        if rng.random() < 0.5:
            await follower.apply(rng.randint(follower.machine.last_applied, len(shop.log)))

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(lead())
        tasks.create_task(follow())
        for member in (leader, follower):
            for work in (member.flush, member.flush, member.look, member.look, member.look):
                if rng.random() < (0.25 if work == member.flush else 0.6):
                    tasks.create_task(work())
    if rng.random() < 0.06:
        await rng.choice([leader, follower]).start()
        shop.counts["restarts"] += 1
