"""A database file returns its unused space to the file system, in small steps."""

from __future__ import annotations

import sqlite3
import threading
from pathlib import Path

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import EntryId
from huffleraft.node.ports import Flush
from huffleraft.node.store.database import PAGE_BYTES
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from huffleraft.node.store.vacuum import KEPT_PAGES
from huffleraft.node.store.writer import Writer
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING

pytestmark = pytest.mark.anyio

MEBIBYTE = 1 << 20
COMPACTION = Persist(2, snapshot=Snapshot(16, 1, CONFIGURATION), base=EntryId(1, 16))
"""A write that compacts all entries but the last."""


async def large_store(path: Path) -> SqliteStore:
    """Open a store with a log of 16 MiB, whose idle work runs only when the test starts it."""
    store, _ = await open_sqlite(path, found=FOUNDING)
    store._writer.on_idle = lambda: False
    for index in range(2, 18):
        await store.write((Persist(1, entries=(Entry(1, index, bytes(MEBIBYTE)),)),))
    await store.flush(Flush(16, {}, {}))
    return store


@pytest.mark.long
async def test_an_idle_store_releases_the_space_of_deleted_entries(tmp_path: Path) -> None:
    store = await large_store(tmp_path)
    await store.write((COMPACTION,))
    assert (tmp_path / DATABASE).stat().st_size > 15 * MEBIBYTE
    portions = 0
    while await store._writer.run(store._maintenance.when_idle):
        portions += 1
    assert portions > 8
    held = (KEPT_PAGES + 300) * PAGE_BYTES
    assert (tmp_path / DATABASE).stat().st_size < held
    await store.close()
    store, recovered = await open_sqlite(tmp_path)
    await store.close()
    assert [entry.size for entry in recovered.entries] == [MEBIBYTE]


@pytest.mark.long
async def test_a_database_without_auto_vacuum_is_rebuilt_when_it_is_opened(
    tmp_path: Path,
) -> None:
    store = await large_store(tmp_path)
    await store.close()
    with sqlite3.connect(tmp_path / DATABASE) as connection:
        connection.executescript("PRAGMA auto_vacuum = NONE; VACUUM")
    connection.close()
    store, _ = await open_sqlite(tmp_path)
    await store.write((COMPACTION,))  # such a database cannot shrink in steps
    assert not await store._writer.run(store._maintenance.when_idle)
    await store.close()
    assert (tmp_path / DATABASE).stat().st_size > 15 * MEBIBYTE
    store, recovered = await open_sqlite(tmp_path)
    assert (tmp_path / DATABASE).stat().st_size < 2 * MEBIBYTE
    assert [entry.size for entry in recovered.entries] == [MEBIBYTE]
    assert await store._writer.run(lambda: store._database.pragma("auto_vacuum")) == 2
    await store.close()


async def test_idle_work_continues_until_none_is_left() -> None:
    writer = Writer("a writer at rest")
    left = [2, 1, 0]
    done = threading.Event()

    def on_idle() -> bool:
        more = left.pop(0) > 0
        if not more:
            done.set()
        return more

    writer.on_idle = on_idle
    await writer.run(lambda: None)
    assert await anyio.to_thread.run_sync(done.wait, 30)
    await writer.stop()
    assert left == []
