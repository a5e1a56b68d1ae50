"""The write-ahead log is checkpointed before it grows without bound."""

from __future__ import annotations

import errno
import os
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry
from huffleraft.core.types import Vote
from huffleraft.errors import StorageFailed
from huffleraft.node.store import raft_log, wal
from huffleraft.node.store.database import CHECKPOINT_FRAMES, PAGE_BYTES
from huffleraft.node.store.directory import DATABASE, WAL
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store.strategies import FOUNDING
from tests.huffleraft.node.store.system_calls import hooked, refusing

pytestmark = pytest.mark.anyio

FRAME_BYTES = PAGE_BYTES + 24


@pytest.mark.long
async def test_the_log_stays_near_its_bound_and_is_gone_after_a_clean_close(
    tmp_path: Path,
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    for index in range(2, 62):
        await store.write((Persist(index, entries=(Entry(1, index, bytes(200_000)),)),))
    assert (tmp_path / WAL).stat().st_size < 1.2 * CHECKPOINT_FRAMES * FRAME_BYTES
    assert (tmp_path / DATABASE).stat().st_size > 6_000_000
    await store.close()
    assert not (tmp_path / WAL).exists()
    store, recovered = await open_sqlite(tmp_path)
    await store.close()
    assert len(recovered.entries) == 61


@pytest.mark.long
async def test_a_batch_that_is_too_large_for_one_row_is_written_in_parts(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    entries = tuple(Entry(1, 2 + i, bytes(1_000_000)) for i in range(10))
    await store.write((Persist(1, entries=entries),))
    await store.write((Persist(2, truncate_from=8),))
    await store.close()
    store, recovered = await open_sqlite(tmp_path)
    await store.close()
    assert recovered.entries[1:] == entries[:6]


@pytest.mark.long
@pytest.mark.parametrize("how", ["in several parts", "with a vote", "after a truncation"])
@pytest.mark.parametrize("anyio_backend", ["asyncio"])
async def test_the_pages_of_every_kind_of_append_count_towards_a_checkpoint(
    how: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if how == "in several parts":
        monkeypatch.setattr(raft_log, "BATCH_BYTES_MAX", 100_000)
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    for index in range(2, 44, 3):
        write = Persist(
            index,
            entries=tuple(Entry(1, index + n, bytes(100_000)) for n in range(3)),
            vote=Vote(index, None) if how == "with a vote" else None,
            truncate_from=index if how == "after a truncation" else None,
        )
        await store.write((write,))
    size = (tmp_path / WAL).stat().st_size
    await store.close()
    assert size < CHECKPOINT_FRAMES * FRAME_BYTES + 2 * 330_000


@pytest.mark.long
@pytest.mark.parametrize("mebibytes,kept", [(9, 9), (20, 16)])
@pytest.mark.parametrize("anyio_backend", ["asyncio"])
async def test_the_log_keeps_its_largest_size_up_to_16_mib(
    mebibytes: int, kept: int, tmp_path: Path
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    entries = tuple(Entry(1, 2 + n, bytes(1 << 20)) for n in range(mebibytes))
    await store.write((Persist(1, entries=entries),))
    for term in (2, 3):
        await store.write((Persist(term, vote=Vote(term, None)),))
    size, frames = (tmp_path / WAL).stat().st_size, wal.scan(tmp_path / WAL).good
    await store.close()
    assert frames < 10
    assert size >> 20 == kept


async def test_the_connection_has_the_pragmas_that_durability_needs(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    pragmas = ("journal_mode", "synchronous", "locking_mode", "wal_autocheckpoint", "page_size")
    values = await store._writer.run(lambda: [store._database.pragma(name) for name in pragmas])
    await store.close()
    assert values == ["wal", 2, "exclusive", 0, PAGE_BYTES]  # 2 is FULL


async def test_a_checkpoint_that_fails_stops_the_store_and_loses_nothing(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    for index in range(2, 12):
        await store.write((Persist(index, entries=(Entry(1, index, bytes(200_000)),)),))
    await store.close()  # the database file is now large, and the log starts empty
    store, _ = await open_sqlite(tmp_path)
    store._database._frames = CHECKPOINT_FRAMES
    last = Entry(1, 12, b"this commit is in the log")
    with refusing(errno.EIO, tmp_path / DATABASE):
        await store.write((Persist(1, entries=(last,)),))
        with pytest.raises(StorageFailed, match="SQLITE_IOERR"):
            await store.write((Persist(2, entries=(Entry(1, 13, b"never"),)),))
    await store.close()
    assert "checkpoint failed: the storage failed: disk I/O error" in caplog.text
    store, recovered = await open_sqlite(tmp_path)
    await store.close()
    assert (len(recovered.entries), recovered.entries[-1]) == (12, last)


async def test_a_checkpoint_without_space_for_its_spare_file_is_not_retried_at_once(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_space(*_: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    with monkeypatch.context() as patch:
        patch.setattr(Path, "write_bytes", no_space)
        store._database._frames = CHECKPOINT_FRAMES
        for index in range(2, 12):
            await store.write((Persist(index, entries=(Entry(1, index, bytes(9_000)),)),))
    await store.close()
    assert caplog.text.count("checkpoint postponed") == 1


@pytest.mark.long
async def test_opening_fails_if_the_restart_counter_cannot_be_written_to_the_database_file(
    tmp_path: Path,
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    for index in range(2, 12):
        await store.write((Persist(index, entries=(Entry(1, index, bytes(200_000)),)),))
    await store.close()
    with (
        refusing(errno.EIO, tmp_path / DATABASE),
        pytest.raises(StorageFailed, match="SQLITE_IOERR"),
    ):
        await open_sqlite(tmp_path)
    store, recovered = await open_sqlite(tmp_path)
    await store.close()
    assert (recovered.boot, len(recovered.entries)) == (3, 11)


@contextmanager
def disk_with_space_for(more: int, path: Path) -> Iterator[None]:
    """Fail SQLite's writes once the files in *path* have grown by *more* bytes."""

    def used() -> int:
        files = {one.stat().st_ino: one.stat().st_size for one in path.iterdir()}
        return sum(files.values())  # hard links count only once

    full = used() + more

    def refuse(name: str, _: int) -> None:
        if "write" in name and used() >= full:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    with hooked(refuse):
        yield


async def test_a_checkpoint_that_fills_the_disk_leaves_a_log_that_may_be_checkpointed_by_others(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    entries = tuple(Entry(1, index, bytes(100_000)) for index in range(2, 6))
    await store.write((Persist(1, entries=entries),))
    with disk_with_space_for(100_000, tmp_path):
        await store.close()
    assert "checkpoint postponed: there is no space left" in caplog.text
    connection = sqlite3.connect(tmp_path / DATABASE)
    connection.execute("SELECT * FROM boot")
    connection.close()
    assert not (tmp_path / WAL).exists()
    store, recovered = await open_sqlite(tmp_path)
    await store.close()
    assert recovered.entries[1:] == entries
