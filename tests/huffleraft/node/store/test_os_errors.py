"""A temporary error of the operating system delays writes, and none is lost or half done."""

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
from huffleraft.node.store.database import CHECKPOINT_FRAMES
from huffleraft.node.store.directory import WAL, DataDirectory
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.strategies import FOUNDING, commands
from tests.huffleraft.node.store.system_calls import refusing

pytestmark = pytest.mark.anyio


async def assert_has_entries(path: Path, store: SqliteStore, last: int) -> None:
    """Close the store, and assert that its directory holds the entries up to *last*."""
    await store.close()
    store, recovered = await open_sqlite(path)
    await store.close()
    assert [entry.index for entry in recovered.entries] == list(range(1, last + 1))


@contextmanager
def limited(resource_id: int, to: int) -> Iterator[None]:
    """Lower a resource limit of this process, within the block."""
    before, hard = resource.getrlimit(resource_id)
    resource.setrlimit(resource_id, (to, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource_id, (before, hard))


@pytest.mark.long
@pytest.mark.parametrize("error", [errno.ENOSPC, errno.EDQUOT])
async def test_a_write_without_space_raises_storage_full_and_can_be_retried(
    error: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_space(*_: object) -> None:
        raise OSError(error, os.strerror(error))

    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    write = Persist(1, entries=(Entry(1, 2, bytes(20_000)),))
    with monkeypatch.context() as system, refusing(error, tmp_path / WAL):
        system.setattr("os.pwrite", no_space)
        for _ in range(2):
            with pytest.raises(StorageFull, match="writes will"):
                await store.write((write,))
    await store.write((write,))
    await assert_has_entries(tmp_path, store, 2)


async def test_a_file_size_limit_raises_storage_full_and_smaller_writes_succeed(
    tmp_path: Path,
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    write = Persist(1, entries=(Entry(1, 2, bytes(900_000)),))
    with limited(resource.RLIMIT_FSIZE, 600_000):
        with pytest.raises(StorageFull, match="File too large; writes will be retried"):
            await store.write((write,))
        await store.write((Persist(1, entries=commands(2, 1)),))
    await assert_has_entries(tmp_path, store, 2)


async def test_a_file_size_limit_only_delays_the_checkpoint(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.write((Persist(1, entries=(Entry(1, 2, bytes(900_000)),)),))
    with limited(resource.RLIMIT_FSIZE, 1_100_000):
        store._database._frames = CHECKPOINT_FRAMES
        for index in (3, 4):
            await store.write((Persist(1, entries=(Entry(1, index, bytes(90_000)),)),))
    await assert_has_entries(tmp_path, store, 4)


@contextmanager
def no_descriptor_left() -> Iterator[None]:
    """Use up all file descriptors of this process, within the block."""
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


async def test_running_out_of_descriptors_raises_storage_full_until_one_is_free(
    tmp_path: Path,
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    with no_descriptor_left():
        with pytest.raises(StorageFull, match="Too many open files; writes will be retried"):
            await store.copy_rows()
        with pytest.raises(StorageFull, match="Too many open files"):
            DataDirectory.claim(tmp_path)
        await store.write((Persist(1, entries=commands(2, 1)),))
    await store.copy_rows()
    await assert_has_entries(tmp_path, store, 2)


async def test_a_broken_disk_is_not_reported_as_full(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    with (
        refusing(errno.EIO, tmp_path / WAL),
        pytest.raises(StorageFailed, match="SQLITE_IOERR_WRITE"),
    ):
        await store.write((Persist(1, entries=commands(2, 1)),))
    await store.close()
