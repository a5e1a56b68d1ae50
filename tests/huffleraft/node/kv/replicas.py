"""Replicas in memory that apply one random log at their own pace, each compared with the model.

They flush, restart and install each other's snapshots at different moments, and are read and
watched meanwhile. The limits must be small already: `tests.support.small_limits`.
"""

from dataclasses import replace

from huffleraft.core import Configuration, Entry, Snapshot
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.core.invariants import require
from huffleraft.errors import BadRequest, InvalidKey, ValueTooLarge
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.kv.commands import encode_command
from huffleraft.node.kv.queries import encode_query
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine.format import encode
from huffleraft.node.machine.memtable import Bounds
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.kv.referee import LEASE_ID_LIMIT, Referee
from tests.huffleraft.node.kv.reference.commands import empty_state
from tests.huffleraft.node.kv.reference_adapter import FULL_SIZE, plain_command, plain_query
from tests.huffleraft.node.kv.watchers import Watcher
from tests.huffleraft.node.kv.workload import Workload
from tests.support.small_limits import SMALL

REACHABLE = {
    name
    for name in (*SMALL, *FULL_SIZE)
    if not name.startswith(("raftstore.", "node.machine.frozen_state."))
}
"""The limits that these replicas reach. The others need whole nodes."""

REJECTIONS = BadRequest, InvalidKey, ValueTooLarge, ValueError


def first_index(chance, steps_max):
    """Return where a log starts: at 0, or as after a restore, soon before lease ids wrap around."""
    return chance.choice([0, 0, LEASE_ID_LIMIT // steps_max - chance.randint(5, 60)])


def valid_command(workload, referee, term):
    """Return an encoded command. The store may reject only those that the model calls invalid."""
    while True:
        command = workload.command(term)
        try:
            return encode_command(command)
        except REJECTIONS as error:
            referee.check_rejected(plain_command(encode(command)), error)


def valid_query(workload, referee):
    """Return an encoded query, with the same check."""
    while True:
        query = workload.query()
        try:
            return encode_query(query)
        except REJECTIONS as error:
            referee.check_rejected(plain_query(encode(query)), error)


class Replica:
    """One state machine, with some open watches from level 4 on."""

    def __init__(self, chance, referee, workload, start):
        self._chance, self._referee, self._workload = chance, referee, workload
        self._flushes = chance.choice([0.03, 0.3, 0.8])
        self._bounds = Bounds(cached_rows=chance.choice([1, 100]))
        self._watchers = []
        self.rows = MemoryRows()
        self.rows.last_applied = start

    async def restart(self):
        self.close_watches()
        self.machine = await KvStateMachine.open(self.rows, self.rows.last_applied, self._bounds)

    async def apply(self, count):
        done, known = self.machine.last_applied, self._referee.entries
        entries = [known[index] for index in range(done + 1, done + count + 1) if index in known]
        results = self.machine.apply_at_once(entries) if self._chance.random() < 0.5 else None
        self._referee.check_results(entries, results or await self.machine.apply(entries))
        self._referee.check_memory(self.machine)
        if self._chance.random() < self._flushes:
            await self.machine.flush()

    async def install(self, other):
        if other.machine.last_applied > self.machine.last_applied:
            copy = await other.machine.copy()
            self.rows.staged = other.rows.copies[copy.digest]
            await self.machine.restore(Snapshot(copy.index, 1, _members(NEWEST)))
            for watcher in self._watchers:
                watcher.is_caught_up = False
            self._referee.check_memory(self.machine)

    async def read(self):
        query = valid_query(self._workload, self._referee)
        answer = await self.machine.query(query)
        self._referee.check_answer(query, answer, self.machine.last_applied)

    async def watch(self):
        """Open a watch if there are few, and read some of them."""
        if self.machine.watches is not None and len(self._watchers) < 4:
            parts = self._chance, self._referee, self._workload, self.machine
            self._watchers.append(Watcher(*parts))
        for watcher in [one for one in self._watchers if self._chance.random() < 0.5]:
            if not await watcher.read() or self._chance.random() < 0.1:
                watcher.close()
                self._watchers.remove(watcher)

    def close_watches(self):
        while self._watchers:
            self._watchers.pop().close()


def _members(level):
    """The identity makes generated lease ids wrap around after a few entries."""
    identities = Identities(ClusterIdentity(2**60 - 1_000, 1)) if level >= 7 else None
    return replace(Configuration.of({"n1": "a:1"}, level=level), identities=identities)


async def run_replicas(chance, entries):
    """Apply a log of so many *entries* on two replicas. Raises InvariantViolation."""
    start = first_index(chance, Referee().limits["STEPS_MAX"])
    referee = Referee(empty_state(start))
    workload = Workload(chance, referee)
    replicas = [Replica(chance, referee, workload, start) for _ in range(2)]
    for replica in replicas:
        await replica.restart()
    level, term = chance.choice([1, 3, 4, 4, 7, NEWEST, NEWEST]), 1
    for index in range(start + 1, start + entries + 1):
        if level < NEWEST and chance.random() < (0.1 if level < 4 else 1.5 / entries):
            level += 1
        if level != referee.state["level"]:
            payload = _members(level)
        elif chance.random() < 0.02:
            payload, term = None, term + 1
        else:
            payload = valid_command(workload, referee, term)
        referee.apply(Entry(term, index, payload))
        await _act(chance, *chance.sample(replicas, 2))
    for replica in replicas:
        await replica.apply(entries)
        replica.close_watches()
    hashes = {await replica.machine.digest() for replica in replicas}
    require(len(hashes) == 1, "MachinesAgree", "{}", hashes)


async def _act(chance, replica, other):
    if chance.random() < 0.7:
        await replica.apply(chance.randint(1, 8))
    await replica.read()
    if chance.random() < 0.2:
        await replica.watch()
    if chance.random() < 0.02:
        await replica.restart()
    if chance.random() < 0.03:
        await replica.install(other)
