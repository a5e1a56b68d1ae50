"""What the system refuses for now makes a store late, and nothing is lost or done by halves."""

from __future__ import annotations

import errno
import os
import resource
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry
from huffleraft.errors import StorageFailed, StorageFull
from huffleraft.store.database import CHECKPOINT_FRAMES
from huffleraft.store.directory import WAL, DataDirectory
from huffleraft.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.store.strategies import FOUNDING, commands
from tests.huffleraft.store.system_calls import refusing

pytestmark = pytest.mark.anyio


async def require_all_of(path: Path, store: SqliteStore, last: int) -> None:
    """After a close the directory holds the entries up to *last*."""
    await store.close()
    store, recovered = await open_sqlite(path)
    await store.close()
    assert [entry.index for entry in recovered.entries] == list(range(1, last + 1))


@contextmanager
def limited(what: int, to: int) -> Iterator[None]:
    """Have the system hold this process to a lower limit."""
    before, hard = resource.getrlimit(what)
    resource.setrlimit(what, (to, hard))
    try:
        yield
    finally:
        resource.setrlimit(what, (before, hard))


@pytest.mark.long
@pytest.mark.parametrize("error", [errno.ENOSPC, errno.EDQUOT])
async def test_a_write_without_room_is_late_and_can_be_made_again(
    error: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_room(*_: object) -> None:
        raise OSError(error, os.strerror(error))

    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    write = Persist(1, entries=(Entry(1, 2, bytes(20_000)),))
    with monkeypatch.context() as system, refusing(error, tmp_path / WAL):
        system.setattr("os.pwrite", no_room)
        for _ in range(2):
            with pytest.raises(StorageFull, match="writes will"):
                await store.write((write,))
    await store.write((write,))
    await require_all_of(tmp_path, store, 2)


async def test_a_file_that_may_grow_no_further_makes_writes_late(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    write = Persist(1, entries=(Entry(1, 2, bytes(900_000)),))
    with limited(resource.RLIMIT_FSIZE, 600_000):
        with pytest.raises(StorageFull, match="File too large; writes will be retried"):
            await store.write((write,))
        await store.write((Persist(1, entries=commands(2, 1)),))
    await require_all_of(tmp_path, store, 2)


async def test_a_database_that_may_grow_no_further_makes_the_checkpoint_late(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.write((Persist(1, entries=(Entry(1, 2, bytes(900_000)),)),))
    with limited(resource.RLIMIT_FSIZE, 1_100_000):
        store._database._frames = CHECKPOINT_FRAMES
        for index in (3, 4):
            await store.write((Persist(1, entries=(Entry(1, index, bytes(90_000)),)),))
    await require_all_of(tmp_path, store, 4)


@contextmanager
def no_descriptor_left() -> Iterator[None]:
    """Have this process hold as many files open as it may."""
    taken = []
    with limited(resource.RLIMIT_NOFILE, 256):
        with suppress(OSError):
            while True:
                taken.append(os.open(os.devnull, os.O_RDONLY))
        try:
            yield
        finally:
            for one in taken:
                os.close(one)


async def test_a_process_without_descriptors_waits_for_one(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    with no_descriptor_left():
        with pytest.raises(StorageFull, match="Too many open files; writes will be retried"):
            await store.copy_rows()
        with pytest.raises(StorageFull, match="Too many open files"):
            DataDirectory.claim(tmp_path)
        await store.write((Persist(1, entries=commands(2, 1)),))
    await store.copy_rows()
    await require_all_of(tmp_path, store, 2)


async def test_a_broken_disk_is_no_full_one(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    with (
        refusing(errno.EIO, tmp_path / WAL),
        pytest.raises(StorageFailed, match="SQLITE_IOERR_WRITE"),
    ):
        await store.write((Persist(1, entries=commands(2, 1)),))
    await store.close()
