"""Copies of a data directory from every moment of a node's run, and a check of their mixtures."""

from __future__ import annotations

import shutil
import sqlite3
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from typing import TypeAlias

from huffleraft.core import EntryId, Persist, Snapshot, Vote
from huffleraft.errors import StorageCorrupt
from huffleraft.node.ports import Flush, Recovered, Row
from huffleraft.node.store.database import PAGE_BYTES
from huffleraft.node.store.directory import DATABASE, LOCK
from huffleraft.node.store.inspection import inspect
from huffleraft.node.store.memory import MemoryDisk, open_memory
from huffleraft.node.store.snapshots.restore import remove_replaced
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from huffleraft.node.store.vacuum import Vacuum
from tests.huffleraft.node.store.directories import contents
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING, commands
from tests.huffleraft.node.store.system_calls import hooked
from tests.huffleraft.node.store.transfers import read_whole, receive

Files: TypeAlias = dict[str, bytes]
State: TypeAlias = tuple[Recovered, bytes]


def read_files(path: Path) -> Files:
    """Return the contents of all files in *path*, except for the lock's process id."""
    files = (file for file in path.rglob("*") if file.is_file() and file.name != LOCK)
    return {str(file.relative_to(path)): file.read_bytes() for file in files}


def write_files(files: Files, path: Path) -> Path:
    """Make *path* a directory with exactly these *files*."""
    shutil.rmtree(path, ignore_errors=True)
    (path / "snapshots").mkdir(parents=True)
    for name, data in files.items():
        (path / name).write_bytes(data)
    return path


def served(files: Files, path: Path) -> State | None:
    """Return what a node serves from *files*, or None if it refuses them and changes nothing.

    An inspection must come to the same result.
    """
    write_files(files, path)
    try:
        found = inspect(path)
        inspected = replace(found.holds, boot=0, storage=0), found.state_hash
    except StorageCorrupt as error:
        inspected = str(error)
    try:
        recovered, digest = contents(path)
    except StorageCorrupt as error:
        refusal = str(error)
    else:
        assert (replace(recovered, boot=0, storage=0), digest) == inspected
        return inspected
    assert refusal == inspected
    assert read_files(path) == files
    return None


def torn(before: bytes, after: bytes, rng: Random) -> bytes:
    """Return a database file in which a checkpoint has written a random half of its pages."""
    size = max(len(before), len(after))
    versions = before.ljust(size, b"\0"), after + before[len(after) :]
    return b"".join(rng.choice(versions)[at : at + PAGE_BYTES] for at in range(0, size, PAGE_BYTES))


def run_other_tool(path: Path, script: str = "SELECT * FROM boot") -> None:
    """Use the database as `sqlite3` does, which merges and deletes the write-ahead log."""
    with closing(sqlite3.connect(path / DATABASE)) as connection:
        connection.executescript(script)


async def run_checkpoint(store: SqliteStore) -> None:
    await store._run(store._maintenance._checkpoint_and_vacuum)


@dataclass
class Recording:
    """The files of the directory *path* at each sync, and after each step of `run`."""

    path: Path
    moments: list[Files] = field(default_factory=list)
    steps: dict[str, Files] = field(default_factory=dict)
    _index: int = 1
    _synced_database: bytes = b""

    async def run(self) -> None:
        with hooked(lambda *_: None):  # Only files that are opened under a hook report syncs.
            store, _ = await open_sqlite(self.path, found=FOUNDING)
        await self._step("created", store)
        with hooked(self._before_call):
            await self._write("first write", store)
            await self._write("second write", store)
            await run_checkpoint(store)
            await self._step("checkpoint", store)
            await self._overwrite_rows(store, b"x")
            await run_checkpoint(store)
            await self._install_snapshot(store)
            assert await store._run(lambda: Vacuum(store._database).step(0))
            await run_checkpoint(store)
            await self._write("after a vacuum", store)
        store = await self._kill(store, "after a vacuum", other_tool=False)
        await self._write("after a kill", store)
        await store.write([Persist(1, entries=commands(self._next_index(), 1))])
        await self._step("append", store)
        await store.write([Persist(1, vote=Vote(1, "n2"))])
        await self._step("vote", store)
        store = await self._kill(store, "vote", other_tool=True)
        with hooked(self._before_call):
            await self._write("before the stop", store)
            await store.close()
            self.steps["stopped"] = self._copy()
            store, _ = await open_sqlite(self.path)
            await self._write("restarted", store)
            await store.close()
        self.steps["stopped again"] = self._copy()

    def _next_index(self) -> int:
        self._index += 1
        return self._index

    async def _write(self, name: str, store: SqliteStore) -> None:
        await store.write([Persist(1, entries=commands(self._next_index(), 1))])
        await self._overwrite_rows(store, b"%d" % (self._index % 10))
        await self._step(name, store)

    async def _overwrite_rows(self, store: SqliteStore, letter: bytes) -> None:
        """Change rows in place, so that a stale page leaves the structure intact."""
        rows = {key: Row(letter * 3000, 1, 2) for key in "abc"}
        await store.flush(Flush(self._index, rows, {}))

    async def _install_snapshot(self, store: SqliteStore) -> None:
        await store.copy_rows()
        await self._step("snapshot made", store)
        self._index = 20
        leader, _ = await open_memory(MemoryDisk(), found=FOUNDING)
        await leader.write([Persist(1, entries=commands(2, 19))])
        await leader.flush(Flush(20, {"sent": Row(b"value", 1, 20)}, {}))
        copy, snapshot = await leader.copy_rows(), Snapshot(20, 1, CONFIGURATION)
        await receive(store, snapshot, copy, await read_whole(leader, copy))
        await store.write([Persist(1, snapshot=snapshot, base=EntryId(1, 20))])
        await self._step("snapshot received", store)
        await store.restore(snapshot)
        for _ in range(4):
            await store._run(lambda: remove_replaced(store._database))
        await self._step("snapshot installed", store)

    async def _kill(self, store: SqliteStore, step: str, *, other_tool: bool) -> SqliteStore:
        await store.close()
        write_files(self.steps[step], self.path)
        if other_tool:
            run_other_tool(self.path)
            self.steps["merged by another tool"] = self._copy()
        with hooked(self._before_call):
            return (await open_sqlite(self.path))[0]

    async def _step(self, name: str, store: SqliteStore) -> None:
        self.steps[name] = await store._run(self._copy)

    def _before_call(self, name: str, _: int) -> None:
        if name == "fsync":
            files, before = read_files(self.path), self._synced_database
            for seed in range(3):
                self._add(files | {DATABASE: torn(before, files[DATABASE], Random(seed))})
            self._copy()

    def _copy(self) -> Files:
        files = read_files(self.path)
        self._synced_database = files[DATABASE]
        self._add(files)
        return files

    def _add(self, files: Files) -> None:
        if files not in self.moments:
            self.moments.append(files)
