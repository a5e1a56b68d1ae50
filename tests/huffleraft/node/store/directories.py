"""Builds data directories as a crash or a clean close leaves them, for tests to damage."""

from __future__ import annotations

import shutil
from pathlib import Path

import anyio

from huffleraft.core.effects import Persist
from huffleraft.core.log import Snapshot
from huffleraft.core.types import EntryId, Vote
from huffleraft.node.ports import Flush, Recovered, Row, SessionRow
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.recovery import close_as_after_crash, open_directory
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING, commands

VALUE = b"the value of apple"
COMMAND = b"command 17"
SNAPSHOT = Snapshot(11, 1, CONFIGURATION)
CANDIDATE = "candidate-7"


def in_memory() -> Path | None:
    """Return a parent for temporary folders that is in memory, if this machine has one."""
    memory = Path("/dev/shm")
    return memory if memory.is_dir() else None


async def _write_some_of_everything(store: SqliteStore) -> None:
    """Write every kind of data that a store holds, in transactions of one page and of many."""
    for i in range(2, 12):
        await store.write((Persist(i, entries=commands(i, 1)),))
    await store.write((Persist(12, entries=commands(12, 60)),))
    await store.write((Persist(13, vote=Vote(3, CANDIDATE), truncate_from=60),))
    rows = {f"key {i}": Row(b"%d" % i * 40, 1, 5) for i in range(100)}
    await store.flush(Flush(20, {**rows, "apple": Row(VALUE, 2, 19)}, {}))
    await store.flush(Flush(21, {"key 3": None}, {5: SessionRow(1, 20, b"the answer")}))
    await store.write((Persist(14, snapshot=SNAPSHOT, base=EntryId(1, 10)),))
    await store.write((Persist(15, entries=commands(60, 900, term=3)),))


def crashed(path: Path, *, restarted_log: bool = False) -> None:
    """Create in `path / "image"` what `kill -9` leaves of an idle store.

    With *restarted_log*, the write-ahead log also has frames from before its last restart.
    """

    async def run() -> None:
        store, _ = await open_sqlite(path / "live", found=FOUNDING)
        await _write_some_of_everything(store)
        if restarted_log:
            store._database._frames = 10_000  # a checkpoint is due after the next write
            await store.write((Persist(16, vote=Vote(4, CANDIDATE)),))
            await store.write((Persist(17, vote=Vote(5, CANDIDATE)),))
            await store.write((Persist(18, entries=commands(960, 2, term=5)),))
        await store._writer.run(store._maintenance.when_idle)
        shutil.copytree(path / "live", path / "image")
        await store.close()

    anyio.run(run)


def closed(path: Path) -> None:
    """Create in `path / "image"` what a clean close leaves."""

    async def run() -> None:
        store, _ = await open_sqlite(path / "image", found=FOUNDING)
        await _write_some_of_everything(store)
        await store.close()

    anyio.run(run)


def contents(path: Path) -> tuple[Recovered, bytes]:
    """Open the directory, close it as a crash would, and return its state and the rows' digest.

    Errors from opening it are not caught.
    """
    directory = DataDirectory.claim(path)
    try:
        opened = open_directory(directory, FOUNDING, None)
        digest = opened.rows.digest()
        close_as_after_crash(directory, opened.database)
    finally:
        directory.release()
    return opened.recovered, digest


def copy(image: Path, to: Path) -> Path:
    """Replace *to* with a fresh copy of *image*."""
    shutil.rmtree(to, ignore_errors=True)
    shutil.copytree(image, to)
    return to


def flip(path: Path, file: str, offset: int, bit: int) -> None:
    """Flip one bit of one file."""
    with (path / file).open("r+b") as opened:
        opened.seek(offset)
        (byte,) = opened.read(1)
        opened.seek(offset)
        opened.write(bytes([byte ^ (1 << bit)]))


def size(path: Path, file: str) -> int:
    """The file's size in bytes."""
    return (path / file).stat().st_size
