"""Simulates one state machine and its database, with kills and a full disk but no cluster.

Its results and reads must equal those of the reference model. Its hashes must equal those of a
second state machine, which gets the same entries, runs in memory and is never killed. After a kill
during a write, the log must be as it was either before or after that write.
"""

from __future__ import annotations

import asyncio
import math
import shutil
from collections import Counter
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from contextvars import Context
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import TypeAlias, TypeVar

import anyio

from huffleraft.core import Configuration, Entry, EntryId, Log, Persist, Snapshot, Vote
from huffleraft.core.invariants import Image, InvariantViolation, replay, require
from huffleraft.errors import (
    HuffleraftError,
    IndexMissed,
    SnapshotDamaged,
    StorageFailed,
    StorageFull,
)
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.kv import watching
from huffleraft.node.kv.commands import Set, Transact, encode_command
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import Get, Transaction
from huffleraft.node.ports import Recovered, SnapshotCopy
from huffleraft.node.store import metadata
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.sqlite import open_sqlite
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.loop import SimulatedLoop
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from tests.huffleraft.node.kv.referee import Referee
from tests.huffleraft.node.kv.replicas import run_replicas, valid_command, valid_query
from tests.huffleraft.node.kv.workload import KEYS, Workload
from tests.huffleraft.node.store.transfers import draft_of, receive, receive_draft
from tests.verification.node_simulator.disks import DISKS, QUICK, Disk
from tests.verification.node_simulator.limits import small_bounds
from tests.verification.node_simulator.quiet import check_machine, saved_tables
from tests.verification.node_simulator.rot import change_a_value, flip_a_bit
from tests.verification.node_simulator.second import Second
from tests.verification.node_simulator.tally import Tally
from tests.verification.progress.completions import (
    COMPACTIONS,
    READS,
    RECOVERIES,
    SNAPSHOTS,
    WRITES,
)

T = TypeVar("T")
Copies: TypeAlias = dict[int, tuple[SnapshotCopy, bytes]]

ACTIONS = 70
STEPS_OF_AN_ACTION = 20
"""An action takes about as long as this many steps of the core."""
COMPLETES = (WRITES, READS, COMPACTIONS, SNAPSHOTS, RECOVERIES)
CHUNK_BYTES = 700
ENTRIES_IN_MEMORY = 400
"""A database is slow, so each run also applies this many entries to replicas in memory."""


class Died(Exception):  # noqa: N818  # our style omits the Error suffix
    """The process was killed."""


class Alone:
    """The state machine, its store, and the state that both are expected to have."""

    def __init__(self, folder: Path, chance: Random) -> None:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, SimulatedLoop)
        self.loop, self.folder, self.chance = loop, folder, chance
        self.disk = DISKS["alone"] = Disk(chance, self._die)
        self.copies = 0
        self.bounds, self.level = small_bounds(chance), chance.choice([4, NEWEST])
        self.referee = Referee()
        self.workload = Workload(chance, self.referee)
        self.founding = Founding("alone", "c0ffee", self.members())
        self.image = Image(self.founding.vote, None, Log().append(self.founding.entries))
        self.risk = chance.choice([0.04, 0.3])
        """The probability of a kill in each action. Runs with few kills have warm caches."""
        self.applied = self.flushed = 0
        self.under_way: Sequence[Persist] = ()
        self.kept: list[object] = []
        self.completed = Counter[str]()

    def members(self, *learners: str) -> Configuration:
        """Return a configuration with this node as the only voter, and with *learners*."""
        addresses = {one: f"{one}:1" for one in learners}
        return Configuration.of({"alone": "a:1"}, addresses, level=self.level)

    # Starting and dying.

    async def open(self) -> None:
        """Open the database, check its contents, and apply the rest of the log."""
        life = Incarnation("alone", 0, MachineClock(0.0))
        self.context, self.died = Context(), self.loop.create_future()
        self.context.run(NODE.set, life)
        self.life, self.disk.is_full, self.disk.fuse = life, False, 0
        self.disk.is_broken = False
        self.store, found = await self.do(open_sqlite(self.data_dir, found=self.founding))
        self.require_kept(found)
        require(not (left := saved_tables(self.store)), "NothingIsKept", "{}", left)
        opening = KvStateMachine.open(self.store, found.last_applied, self.bounds)
        self.machine = await self.do(opening)
        if found.last_applied < _included(self.image):
            await self.do(self.machine.restore(self.image.snapshot))
        else:
            require(found.last_applied >= self.flushed, "FlushedIsKept", "{}", found.last_applied)
        entries = self.image.log.between(self.machine.last_applied + 1, self.applied)
        if entries:
            self.referee.check_results(entries, await self.do(self.machine.apply(entries)))
        self.applied = self.machine.last_applied
        await self.look()

    def require_kept(self, found: Recovered) -> None:
        """Check that the log is as it was either before or after the interrupted write."""
        there = Image(found.vote, found.snapshot, Log(found.base, found.entries))
        may_be = (self.image, replay_all(self.under_way, self.image))
        require(there in may_be, "WrittenWhole", "{}, not {}", there, may_be)
        self.image, self.under_way = there, ()

    @property
    def data_dir(self) -> Path:
        """The current data directory."""
        return self.folder / f"alone.{self.copies}"

    def _die(self) -> None:
        self.life.kill()
        self.kept.append((self.store, self.machine, self.context))
        left = self.data_dir
        self.copies += 1
        shutil.copytree(left, self.data_dir)
        self.died.set_result(None)

    async def do(self, work: Coroutine[object, object, T]) -> T:
        """Run *work* in the simulated process. Raises `Died` if the process is killed."""
        task = self.loop.create_task(work, context=self.context)
        self.kept.append(task)
        died = self.died  # another task may open the store again
        await asyncio.wait([task, died], return_when=asyncio.FIRST_COMPLETED)
        if died.done():
            raise Died
        return task.result()

    async def patiently(self, work: Callable[[], Coroutine[object, object, T]]) -> T:
        """Run *work* like `do`. If the disk is full, free some space and try again."""
        with suppress(StorageFull):
            return await self.do(work())
        self.disk.is_full = False
        return await self.do(work())

    # Actions.

    async def write(self, *writes: Persist) -> None:
        """Write *writes* to the log in one batch."""
        self.under_way = writes
        await self.patiently(lambda: self.store.write(writes))
        self.image, self.under_way = replay_all(writes, self.image), ()

    def some(self, first: int, term: int) -> tuple[Entry, ...]:
        """Return a few new entries, starting at index *first*."""
        places = range(self.chance.randint(1, 4))
        return tuple(Entry(term, first + place, self.payload(term)) for place in places)

    def payload(self, term: int) -> bytes | Configuration:
        """Return a command, or sometimes a configuration, which may raise the cluster version."""
        if self.chance.random() < 0.96:
            return valid_command(self.workload, self.referee, term)
        self.level = self.chance.choice([self.level, NEWEST])
        return self.members(f"m{self.chance.randrange(1_000_000)}")

    async def append(self) -> None:
        """Write a random batch of snapshots, votes, entries and truncations."""
        writes, image = [], self.image
        for _ in range(self.chance.randint(1, 4)):
            compacts = self.machine.flushed_index > _included(image) and self.chance.random() < 0.3
            writes.append(self.compaction(image) if compacts else self.continuation(image))
            image = replay(writes[-1], image)
        await self.write(*writes)
        self.completed[COMPACTIONS] += sum(write.snapshot is not None for write in writes)

    def continuation(self, image: Image) -> Persist:
        """Return a write that appends to the log in *image*, possibly in a new term."""
        last, vote, cut = image.log.last_index, None, None
        if self.chance.random() < 0.4:
            vote = Vote(image.vote.current_term + 1, self.chance.choice([None, "alone"]))
            if last > self.applied:
                cut = self.chance.randint(self.applied + 1, last)
        term = (vote or image.vote).current_term
        first = last + 1 if cut is None else cut
        entries = self.some(first, term) if self.chance.random() < 0.8 else ()
        return Persist(1, vote=vote, truncate_from=cut, entries=entries)

    def compaction(self, image: Image) -> Persist:
        """Return a write that replaces a flushed prefix of the log in *image* by a snapshot."""
        index = self.chance.randint(_included(image) + 1, self.machine.flushed_index)
        base, term_at = self.chance.randint(image.log.base.index, index), image.log.term_at
        snapshot = Snapshot(index, term_at(index) or 0, self.members())
        return Persist(1, snapshot=snapshot, base=EntryId(term_at(base) or 0, base))

    async def apply(self, count: int = 0) -> None:
        """Apply *count* more entries, or a random number of them, during concurrent reads."""
        last = min(self.image.log.last_index, self.applied + (count or self.chance.randint(1, 6)))
        entries = self.image.log.between(self.applied + 1, last)
        if not entries:
            return
        await self.apply_to_second(entries)
        self.applied = last
        results = await self.while_reading(self.do(self.machine.apply(entries)))
        self.referee.check_results(entries, results)
        self.completed[WRITES] += len(entries)

    async def apply_to_second(self, entries: Sequence[Entry]) -> None:
        """Apply *entries* to the reference model and to the reference state machine."""
        self.referee.check_results(entries, await self.second.apply(entries))

    async def while_reading(self, work: Coroutine[object, object, T]) -> T:
        """Run *work*, and keep sending queries until it is done."""
        working = self.loop.create_task(work)
        try:
            while not working.done():
                await self.do(self.read(valid_query(self.workload, self.referee)))
                await asyncio.sleep(self.chance.uniform(0, QUICK))
        finally:
            await asyncio.wait([working])
        return working.result()

    async def read(self, query: bytes) -> None:
        """Compare the answer to *query* with the model."""
        before = self.machine.last_applied
        answer = await self.machine.query(query)
        index = self.machine.last_applied
        self.referee.check_answer(query, answer, index, settled=index == before)
        self.completed[READS] += 1

    async def flush(self) -> None:
        """Flush the state machine to disk while more entries are applied and read."""
        await self.append()
        await self.flush_beside(self.apply())

    async def overtake_flush(self) -> None:
        """Change a key while its old value is being flushed, and read it in a range query."""
        key, term = "n", self.image.vote.current_term + 1
        read = Transact(Transaction(then=(Get(prefix=key),)))
        commands = map(encode_command, (Set(key, b"1"), Set(key, b"2"), read))
        first = self.image.log.last_index + 1
        entries = tuple(Entry(term, at, one) for at, one in enumerate(commands, first))
        await self.write(Persist(1, vote=Vote(term), entries=entries))
        await self.apply(first - self.applied)
        await self.flush_beside(self.apply(2))

    async def flush_beside(self, applying: Coroutine[object, object, None]) -> None:
        """Flush the state machine, perhaps to a full disk, while *applying* runs."""
        stands, self.disk.is_full = self.applied, self.chance.random() < 0.3
        flushing = self.while_reading(self.do(self.machine.flush()))
        outcomes = await asyncio.gather(flushing, applying, return_exceptions=True)
        for outcome in outcomes:
            if isinstance(outcome, Exception) and not isinstance(outcome, StorageFull):
                raise outcome
        if outcomes[0] is None:
            self.flushed = max(self.flushed, stands)

    async def install(self) -> None:
        """Install a snapshot of the second machine, during concurrent reads.

        The snapshot diverges from the log at a random index, so the entries after that are
        discarded.
        """
        term, last = self.image.vote.current_term + 1, self.image.log.last_index
        shared = self.chance.randint(self.applied, last)
        entries = self.image.log.between(self.applied + 1, shared) + self.some(shared + 1, term)
        await self.apply_to_second(entries)
        snapshot = Snapshot(entries[-1].index, term, self.members())
        copy, data = await self.second.copy()
        self.disk.room = self.chance.choice([self.disk.room] * 3 + [1, 2, 4])
        while not await self.received(snapshot, copy, data):
            await self.open()  # and go on where it stopped
        before = self.some(last + 1, term - 1)[: self.chance.randint(0, 2)]
        cut = copy.index + 1 if last + len(before) > copy.index else None
        await self.write(
            Persist(1, entries=before),
            Persist(1, vote=Vote(term), snapshot=snapshot, base=snapshot.id, truncate_from=cut),
        )
        self.applied = self.flushed = copy.index
        self.disk.room = self.chance.choice([0, 1, 2, *[math.inf] * 4])
        await self.while_reading(self.patiently(lambda: self.machine.restore(snapshot)))
        self.completed[SNAPSHOTS] += 1

    async def abandon(self) -> None:
        """Receive the first part of a snapshot whose rest never arrives, or has a wrong hash."""
        copy, data = await self.second.copy()
        snapshot = Snapshot(copy.index, self.image.vote.current_term, self.members())
        copy = replace(copy, digest=self.chance.randbytes(32))
        start = data[: self.chance.randrange(copy.size)]
        await self.do(receive_draft(self.store, snapshot, copy, start, CHUNK_BYTES))
        if self.chance.random() < 0.5:
            with suppress(SnapshotDamaged):
                await self.do(receive(self.store, snapshot, copy, data, CHUNK_BYTES))
                require(False, "OnlyTheRightHashIsTaken", "at {}", copy.index)
        await self.look()

    async def received(self, snapshot: Snapshot, copy: SnapshotCopy, data: bytes) -> bool:
        """Receive the snapshot *copy*. Return False if the process was killed meanwhile."""
        draft = draft_of(copy)
        try:
            if self.chance.random() < 0.5:
                start = data[: self.chance.randint(0, copy.size)]
                await self.send(await self.do(self.store.stage(snapshot, draft)), start)
            await self.send(await self.do(self.store.stage(snapshot, copy, draft)), data)
            await self.do(self.store.finish_staged())
        except Died:
            return False
        except StorageFull:
            self.disk.is_full = False
            return await self.received(snapshot, copy, data)
        return True

    async def send(self, offset: int, data: bytes) -> None:
        """Pass on *data* from *offset* in chunks. The process may be killed after each."""
        while offset < len(data):
            part = data[offset : offset + CHUNK_BYTES]
            offset = await self.do(self.store.stage_bytes(offset, part))
            await self.do(self.store.prepare_staged())
            if self.disk.is_full and self.chance.random() < 0.5:
                self.disk.is_full = False  # so only the early rows did not fit
            if self.chance.random() < 0.03:
                self._die()

    async def copy(self) -> None:
        """Make a snapshot, a backup or a hash, while entries are applied and flushed.

        Now and then, a snapshot is installed meanwhile, or the copy is given up.
        """
        expected = {self.applied: await self.second.copy()}
        make = self.chance.choice([self.snapshot, self.back_up, self.hash_state])
        scope = anyio.CancelScope()

        async def make_unless_given_up() -> None:
            with scope, suppress(StorageFull):
                await make(expected)

        self.disk.idle_steps = self.chance.choice([0, 20, 60])
        making = self.loop.create_task(self.do(make_unless_given_up()))
        self.disk.room = self.chance.choice([self.disk.room] * 5 + [3, 8])
        try:
            while not making.done() and self.chance.random() < 0.9:
                await self.append()
                await self.apply(self.image.log.last_index)
                expected[self.applied] = await self.second.copy()
                await self.patiently(self.machine.flush)
                self.flushed = self.applied
            if not making.done():
                if self.chance.random() < 0.7:
                    await self.install()
                else:
                    scope.cancel()
        finally:
            (outcome,) = await asyncio.gather(making, return_exceptions=True)
            if isinstance(outcome, Exception) and not isinstance(outcome, Died):
                raise outcome
        if self.died.done():
            raise Died

    async def snapshot(self, expected: Copies) -> None:
        """Check that a snapshot has the bytes of the reference machine's at the same index."""
        copy, data = await self.machine.copy(), b""
        with suppress(KeyError):  # the log was compacted beyond it
            while len(data) < copy.size:
                data += await self.store.read_copy(copy, len(data), CHUNK_BYTES)
            require(data == expected[copy.index][1], "CopiesAreTheSame", "at {}", copy)
        require(copy == expected[copy.index][0], "CopiesAreTheSame", "at {}", copy)

    async def back_up(self, expected: Copies) -> None:
        """Like `snapshot`, for a backup."""
        copy = await self.machine.copy(self.store.copy_for_backup)
        found = await self.store.read_backup(0, copy.size)
        require(found == expected[copy.index], "CopiesAreTheSame", "at {}", copy)

    async def hash_state(self, _expected: Copies) -> None:
        """Check the state hash against the reference machine's."""
        self.second.require_digest(*await self.machine.digest())

    async def hash_ahead(self) -> None:
        """Hash the state at an index that is yet to be applied, also in the middle of a batch."""
        await self.append()
        if indexes := range(self.applied + 1, self.image.log.last_index + 1):
            index = self.second.wanted_index = self.chance.choice(indexes)
            with suppress(IndexMissed):  # the entries may overtake a flush that comes first
                digest, self.flushed = await self.while_applying(self.machine.digest(index))
                require(self.flushed == index, "MachinesAgree", "{}, not {}", self.flushed, index)
                self.second.require_digest(digest, index)

    async def while_applying(self, work: Coroutine[object, object, T]) -> T:
        """Begin *work*, and apply the rest of the log meanwhile."""

        async def apply_soon() -> None:
            await asyncio.sleep(self.chance.uniform(0, QUICK))
            await self.apply(self.image.log.last_index)

        outcomes = await asyncio.gather(self.do(work), apply_soon(), return_exceptions=True)
        for outcome in reversed(outcomes):
            if isinstance(outcome, Exception):
                raise outcome
        return outcomes[0]

    async def shrink(self) -> None:
        """Return the free pages to the file system."""
        await self.do(self.store.shrink())

    async def rot_below(self) -> None:
        """Flip a bit in an open database's file. Later reads must be correct or fail."""
        rotten, self.disk.is_full = await self._copy_to_rot(), False
        store, _ = await self.do(open_sqlite(rotten, found=self.founding))
        before = await self.do(store.fetch(KEYS)), await self.do(store.sessions())
        await self.do(store._run(lambda: store._database.pragma("shrink_memory")))
        where = flip_a_bit(rotten / DATABASE, self.chance)
        with suppress(HuffleraftError):
            after = await self.do(store.fetch(KEYS)), await self.do(store.sessions())
            if after[0].items() < before[0].items():
                # A lookup cannot find a row whose key is damaged.  The state check's scan must.
                await self.do(store.scan("", "", rows_max=10_000, bytes_max=1 << 30))
            require(after == before, "RotIsNoticed", "{}", where)
        await self.do(store.close())
        await self.open()

    async def _copy_to_rot(self) -> Path:
        await self.do(self.store.close())
        rotten = self.folder / "rotten"
        shutil.rmtree(rotten, ignore_errors=True)
        shutil.copytree(self.data_dir, rotten)
        return rotten

    async def rot(self) -> None:
        """Change one value in a closed database. Opening it must then fail."""
        rotten = await self._copy_to_rot()
        where = change_a_value(rotten / DATABASE, self.chance)
        try:
            await self.do(open_sqlite(rotten, found=self.founding))
        except HuffleraftError:
            await self.open()
        else:
            require(False, "RotIsNoticed", "{}", where)

    async def fail(self) -> None:
        """Make a write fail. Later calls must fail too, because the disk's state is unknown."""
        works = (self.store.write((Persist(1, vote=self.image.vote),)), self.store.fetch(KEYS))
        for is_broken, work in zip((True, False), works, strict=True):
            self.disk.is_broken = is_broken
            try:
                await self.do(work)
            except HuffleraftError as error:
                require(isinstance(error, StorageFailed), "FailedForGood", "{}", error)
            else:
                require(False, "FailedForGood", "after {}", is_broken)
        self._die()
        await self.open()

    async def close(self) -> None:
        """Close the store cleanly, and reopen it."""
        await self.do(self.store.close())
        await self.open()

    async def look(self) -> None:
        """Check that this state machine has the same data as the reference. This flushes it."""
        digest, self.flushed = await self.patiently(self.machine.digest)
        self.second.require_digest(digest, self.flushed)

    def look_at_memory(self) -> None:
        """Compare the state machine's memory with the reference machine, the model and the disk."""
        check_machine(self.machine)
        self.second.require_memory(self.machine)
        self.referee.check_memory(self.machine)
        told = self.machine.flushed_index
        durable = metadata.read_last_applied(self.store._database.connection)
        require(told == durable, "FlushedIsDurable", "{}, not {}", durable, told)

    # A whole run.

    async def begin(self) -> None:
        """Create the state machine under test and the reference state machine."""
        self.second = await Second.new(self.founding)
        await self.open()

    async def act(self) -> None:
        """Take a random action, during which the disk may be full or the process killed."""
        if self.chance.random() < self.risk:
            self.disk.fuse = self.chance.randint(1, 4)
        self.disk.is_full = self.chance.random() < 0.15
        actions = [self.append] * 4 + [self.apply] * 6 + [self.flush] * 4 + [self.overtake_flush]
        actions += [self.install, self.rot, self.copy] * 2
        actions += [self.close, self.look, self.abandon, self.fail, self.rot_below]
        actions += [self.hash_ahead, self.shrink]
        try:
            await self.chance.choice(actions)()
        except StorageFull:
            self.disk.is_full = False
        except Died:
            await self.open()
            self.completed[RECOVERIES] += 1
        self.look_at_memory()


def _included(image: Image) -> int:
    return image.snapshot.last_included_index if image.snapshot else 0


def replay_all(writes: Sequence[Persist], image: Image) -> Image:
    """Return *image* after *writes*."""
    for write in writes:
        image = replay(write, image)
    return image


async def run_alone(folder: Path, chance: Random) -> Tally:
    """Run a series of random actions."""
    watching.STEPS_MAX = chance.choice([1, watching.STEPS_MAX])  # when an entry has many keys
    await run_replicas(chance, ENTRIES_IN_MEMORY)
    one = Alone(folder, chance)
    try:
        await one.begin()
        for _ in range(ACTIONS):
            await one.act()
    except HuffleraftError as error:
        raise InvariantViolation("MachineGoesOn", f"{type(error).__name__}: {error}") from error
    return Tally(ACTIONS * STEPS_OF_AN_ACTION, one.applied, completed=one.completed)
