"""Runs a node's store while recording its file operations and the data that it acknowledges.

Every call is first made on a store in memory, which serves as the model. After a power loss, the
disk must match the model. If power fails during a call, the disk may match the model's state before
or after that call.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from copy import copy
from dataclasses import replace
from math import inf
from pathlib import Path
from random import Random
from unittest.mock import patch

from huffleraft.core.effects import Persist
from huffleraft.core.invariants import require
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import Vote
from huffleraft.node.ports import Flush, Row, SessionRow
from huffleraft.node.store import maintenance, vacuum
from huffleraft.node.store.database import CHECKPOINT_FRAMES
from huffleraft.node.store.memory import MemoryDisk, MemoryStore, open_memory
from huffleraft.node.store.snapshots import format as file_format
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING, id_at, snapshot_index
from tests.huffleraft.node.store.transfers import read_whole, receive, receive_draft
from tests.verification.power_loss.recorder import Recorder

NODE = "node"
"""The name of the node's data directory."""

Promise = Collection[MemoryDisk]
"""The states that a restart may find."""


def copied(disk: MemoryDisk) -> MemoryDisk:
    """Return a copy of *disk*."""
    return replace(
        disk,
        entries=list(disk.entries),
        rows=dict(disk.rows),
        sessions=dict(disk.sessions),
        staged=copy(disk.staged),
        locked=False,
    )


class Node:
    """A real store whose file operations are recorded, paired with an in-memory model of it."""

    def __init__(self, recorder: Recorder[Promise], disk: MemoryDisk, rng: Random) -> None:
        self._recorder = recorder
        self._disk = disk
        self._dice = rng
        self._writes = 0

    async def live(self, path: Path, steps: int) -> None:
        """Open the store at *path*, perform *steps* random operations, and close the store."""
        self._model, _ = await open_memory(self._disk, found=FOUNDING)
        self._recorder.promise([replace(copied(self._disk), boot=self._disk.boot - 1)])
        self._store, _ = await open_sqlite(path, found=FOUNDING)
        # Background jobs wait until the current call has returned, so that a seed always gives
        # the same order of operations.
        self._later: list[Callable[[], object]] = []
        self._store._writer.submit = self._later.append
        self._store._writer.on_idle = lambda: False
        self._store._writer.on_quiet = lambda: None
        database = self._store._database
        await self._store._run(lambda: database.pragma("journal_size_limit=65536"))
        self._recorder.promise([copied(self._disk)])
        if snapshot_index(self._disk) > self._disk.last_applied:  # it died before it was restored
            await self._do(lambda store: store.restore(self._disk.snapshot))
        things = (
            *[self._append] * 6,
            self._vote,
            self._replace_entries,
            *[self._flush] * 3,
            self._compact,
            self._copy,
            self._install,
            self._shrink,
            self._rest,
        )
        for _ in range(steps):
            if self._dice.random() < 0.2:
                database._frames = CHECKPOINT_FRAMES  # one is due after this call
            await self._dice.choice(things)()
        await self._store.close()

    async def _do(self, call: Callable[[SqliteStore | MemoryStore], Awaitable[object]]) -> None:
        """Run *call* on the model and on the real store. Then run the store's background jobs."""
        before = copied(self._disk)
        await call(self._model)
        after = copied(self._disk)
        self._recorder.promise([before, after])
        await call(self._store)
        self._recorder.promise([after])
        while self._later:
            await self._store._writer.run(self._later.pop(0))

    async def _write(self, **asked: object) -> None:
        self._writes += 1
        write = Persist(self._writes, **asked)
        await self._do(lambda store: store.write((write,)))

    def _entries(self, first: int, term: int) -> tuple[Entry, ...]:
        size = self._dice.choice((10, 10, 10, 1000, 9000))
        return tuple(
            Entry(term, first + i, self._dice.randbytes(self._dice.randrange(1, size)))
            for i in range(self._dice.choice((1, 1, 1, 2, 20)))
        )

    @property
    def _last(self) -> int:
        return self._disk.base.index + len(self._disk.entries)

    async def _append(self) -> None:
        await self._write(entries=self._entries(self._last + 1, self._disk.vote.current_term))

    async def _vote(self) -> None:
        term = self._disk.vote.current_term + 1
        await self._write(vote=Vote(term, self._dice.choice(("n1", "n2"))))

    async def _replace_entries(self) -> None:
        """Replace the last entries with those of a new leader."""
        if self._last > max(self._disk.last_applied, self._disk.base.index):
            first = self._dice.randint(self._disk.last_applied + 1, self._last)
            term = self._disk.vote.current_term + 1
            await self._write(
                vote=Vote(term, None), truncate_from=first, entries=self._entries(first, term)
            )

    async def _flush(self) -> None:
        index = self._dice.randint(self._disk.last_applied, self._last)
        size = self._dice.choice((10, 100, 3000))
        keys = self._dice.sample(range(40), self._dice.choice((1, 5, 20)))
        rows = {
            f"key {key}": Row(self._dice.randbytes(size), 1, index)
            if self._dice.random() < 0.8
            else None
            for key in keys
        }
        sessions = {self._dice.randint(1, 5): SessionRow(index, index, b"answer")}
        await self._do(lambda store: store.flush(Flush(index, rows, sessions)))

    async def _compact(self) -> None:
        """Replace a prefix of the log with a snapshot."""
        if self._disk.last_applied > snapshot_index(self._disk):
            included = id_at(self._disk, self._disk.last_applied)
            base = id_at(self._disk, self._dice.randint(self._disk.base.index, included.index))
            snapshot = Snapshot(included.index, included.term, CONFIGURATION)
            await self._write(snapshot=snapshot, base=base)

    async def _copy(self) -> None:
        """Export a snapshot of the state, as for a follower or a backup, while flushes go on."""
        store = self._store
        file = self._dice.choice((store._outgoing, store._backup))
        # Unlike a real node, this one can have two states at one index, so a file may be reused.
        reused = file.copy if file.copy and file.copy.index == self._disk.last_applied else None
        with patch.object(file_format, "PAGE_BYTES", 5_000):
            expected, steps = reused or await self._model.copy_for_backup(), file.make()
            await store._run(lambda: next(steps))
            for _ in range(self._dice.randint(0, 2)):
                await self._flush()
            found = await store._in_steps(steps)
        require(found == expected, "CopiesAreTheSame", "{}, not {}", found, expected)

    async def _install(self) -> None:
        """Receive a snapshot from a leader, and usually install it."""
        term, index = self._disk.vote.current_term + 1, self._last + self._dice.randint(1, 9)
        snapshot = Snapshot(index, term, CONFIGURATION)
        leader, _ = await open_memory(found=FOUNDING)
        value = self._dice.randbytes(self._dice.choice((10, 3000)))
        rows = {f"key {key}": Row(value, 1, index) for key in range(0, 40, 2)}
        await leader.flush(Flush(index, rows, {}))
        sent = await leader.copy_rows()
        data = await read_whole(leader, sent)
        start = data[: self._dice.randint(0, len(data))]
        await self._do(lambda store: receive_draft(store, snapshot, sent, start, piece=10_000))
        await self._do(lambda store: receive(store, snapshot, sent, data, piece=10_000))
        if self._dice.random() < 0.2:
            await self._do(lambda store: store.discard_staged())
            return
        await self._write(vote=Vote(term, None), snapshot=snapshot, base=snapshot.id)
        await self._do(lambda store: store.restore(snapshot))

    async def _shrink(self) -> None:
        # Lift the time limit of a step, so that a seed always makes the same calls.
        with patch.object(maintenance, "KEPT_PAGES", 4), patch.object(vacuum, "_STEP_SECONDS", inf):
            await self._do(lambda store: store.shrink())

    async def _rest(self) -> None:
        """Run the maintenance that an idle store does."""
        await self._store._writer.run(self._store._maintenance.when_idle)
