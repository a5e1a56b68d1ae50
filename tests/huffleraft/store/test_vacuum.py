"""A file that holds less than it did gives the rest back to the disk, in small pieces."""

from __future__ import annotations

import sqlite3
import threading
from pathlib import Path

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import EntryId
from huffleraft.ports import Flush
from huffleraft.store.database import PAGE_BYTES
from huffleraft.store.directory import DATABASE
from huffleraft.store.sqlite import SqliteStore, open_sqlite
from huffleraft.store.vacuum import KEPT_PAGES
from huffleraft.store.writer import Writer
from tests.huffleraft.store.strategies import CONFIGURATION, FOUNDING

pytestmark = pytest.mark.anyio

MEBIBYTE = 1 << 20
CUT = Persist(2, snapshot=Snapshot(16, 1, CONFIGURATION), base=EntryId(1, 16))
"""All but the last of the entries go."""


async def large(path: Path) -> SqliteStore:
    """A store whose log has 16 MiB, and that does nothing at rest until it is told to."""
    store, _ = await open_sqlite(path, found=FOUNDING)
    store._writer.on_idle = lambda: False
    for index in range(2, 18):
        await store.write((Persist(1, entries=(Entry(1, index, bytes(MEBIBYTE)),)),))
    await store.flush(Flush(16, {}, {}))
    return store


@pytest.mark.long
async def test_a_store_at_rest_gives_back_what_was_deleted(tmp_path: Path) -> None:
    store = await large(tmp_path)
    await store.write((CUT,))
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
async def test_a_database_that_was_not_made_to_shrink_is_written_anew_when_it_is_opened(
    tmp_path: Path,
) -> None:
    store = await large(tmp_path)
    await store.close()
    with sqlite3.connect(tmp_path / DATABASE) as connection:
        connection.executescript("PRAGMA auto_vacuum = NONE; VACUUM")
    connection.close()
    store, _ = await open_sqlite(tmp_path)
    await store.write((CUT,))  # a database like this cannot give anything back in portions
    assert not await store._writer.run(store._maintenance.when_idle)
    await store.close()
    assert (tmp_path / DATABASE).stat().st_size > 15 * MEBIBYTE
    store, recovered = await open_sqlite(tmp_path)
    assert (tmp_path / DATABASE).stat().st_size < 2 * MEBIBYTE
    assert [entry.size for entry in recovered.entries] == [MEBIBYTE]
    assert await store._writer.run(lambda: store._database.pragma("auto_vacuum")) == 2
    await store.close()


async def test_what_is_done_at_rest_goes_on_until_there_is_no_more() -> None:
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
