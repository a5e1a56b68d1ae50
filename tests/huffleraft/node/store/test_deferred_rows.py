"""Deferred rows read like any other rows, and no write has to merge many of them."""

import shutil
import sqlite3
import tempfile
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from statistics import median

import anyio
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from sqlalchemy.schema import CreateTable

from huffleraft import RaftStore
from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import replace
from huffleraft.errors import StorageCorrupt, StorageFull
from huffleraft.node.codec.keys import OWN
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store import flushed_rows, keyspace, schema
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.inspection import inspect
from huffleraft.node.store.memory import open_memory
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store.directories import in_memory
from tests.huffleraft.node.store.strategies import CONFIGURATION, SMALL_STORE
from tests.huffleraft.node.store.transfers import read_whole, receive
from tests.huffleraft.raftstore.test_cluster_versions import unpacked
from tests.support.small_limits import small_limits

KEYS = ("a", "a\0", "ab", "b", "c", "d", "e", "ä", "\U0001f34e", f"{OWN}own")
keys = st.sampled_from(KEYS)
values = st.sampled_from([None, 0, 1, 2, 3, 60, 9_000])
"""The size of a value, or None for a deletion. Sizes of 60 and more are not deferred."""


def initial_state(level):
    return Founding("n1", "cluster", replace(CONFIGURATION, level=level))


async def open_busy(path, level=6):
    """Open a store that never counts as idle, so that only the test decides when rows merge."""
    store, recovered = await open_sqlite(path, found=initial_state(level))
    store._writer.on_idle = lambda: False
    return store, recovered.base.index + len(recovered.entries)


def batches_in(path):
    with closing(sqlite3.connect(path / DATABASE)) as connection:
        try:
            return connection.execute("SELECT count(*) FROM kv_deferred").fetchone()[0]
        except sqlite3.OperationalError:
            return 0


class Both:
    """A store on disk, and the store in memory as its model."""

    async def open(self, path):
        self.path = path
        self.store, self.index = await open_busy(path)
        self.model, _ = await open_memory(found=initial_state(6))

    async def append(self):
        await self.store.write((Persist(1, entries=(Entry(1, self.index + 1, b"x"),)),))
        self.index += 1

    def changes(self, sizes):
        fill = bytes([self.index % 256])
        rows = {
            key: None if size is None else Row(fill * size, 1, self.index)
            for key, size in sizes.items()
        }
        return Flush(self.index, rows, {})

    async def flush(self, sizes):
        await self.append()
        await self.store.flush(self.changes(sizes))
        await self.model.flush(self.changes(sizes))

    async def flush_on_a_full_disk(self, sizes):
        await self.store.limit_pages(1)
        with suppress(StorageFull):
            await self.store.flush(self.changes(sizes))
            await self.model.flush(self.changes(sizes))
        with pytest.raises(StorageFull):
            await self.store.write((Persist(1, entries=(Entry(1, self.index + 1, bytes(10**6)),)),))
        await self.store.limit_pages(None)

    async def rest(self):
        await self.store._writer.run(self.store._maintenance.when_idle)

    async def restart(self):
        await self.store.close()
        found = inspect(self.path)
        assert found.state_hash == await self.model.digest()
        assert found.keys == len((await self.model.scan("", "", rows_max=99, bytes_max=10**6)).rows)
        self.store, self.index = await open_busy(self.path)

    async def install(self, sizes):
        self.index += 1
        self.model, _ = await open_memory(found=initial_state(6))
        await self.model.flush(self.changes(sizes))
        copy = await self.model.copy_rows()
        snapshot = Snapshot(self.index, 1, initial_state(6).configuration)
        await receive(self.store, snapshot, copy, await read_whole(self.model, copy), 100_000)
        await self.store.write((Persist(1, snapshot=snapshot, base=snapshot.id),))
        await self.store.restore(snapshot)

    async def scan(self, prefix, first, rows_max):
        found, wanted = [
            await one.scan(prefix, first, rows_max=rows_max, bytes_max=10_000)
            for one in (self.store, self.model)
        ]
        assert found == wanted

    async def compare(self):
        assert await self.store.fetch(KEYS) == await self.model.fetch(KEYS)
        assert await self.store.digest() == await self.model.digest()


changes = st.dictionaries(keys, values, min_size=1, max_size=6)
steps = st.one_of(
    *[st.tuples(st.just(Both.flush), changes) for _ in range(4)],
    st.tuples(st.just(Both.flush_on_a_full_disk), changes),
    st.tuples(st.just(Both.install), changes),
    st.tuples(st.sampled_from([Both.append, Both.rest, Both.restart])),
    st.tuples(st.just(Both.scan), st.sampled_from(["", "a", OWN]), keys, st.integers(1, 9)),
)


@pytest.mark.long
@settings(max_examples=settings().max_examples // 3)
@given(st.lists(steps, min_size=15, max_size=30))
def test_every_read_agrees_with_the_store_in_memory(all_steps):
    async def scenario(path):
        both = Both()
        await both.open(path)
        try:
            for step, *arguments in [*all_steps, (Both.restart,)]:
                await step(both, *arguments)
                await both.compare()
            await both.store.shrink()
            await both.compare()
        finally:
            await both.store.close()
        assert batches_in(path) == 0

    with tempfile.TemporaryDirectory(dir=in_memory()) as name, small_limits(SMALL_STORE):
        anyio.run(scenario, Path(name))


def random_rows(count, index, rng):
    return {f"key {rng.random()}": Row(b"value", 1, index) for _ in range(count)}


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("appends", [1, 8])
async def test_under_load_few_rows_are_merged_at_once_and_few_stay_deferred(
    tmp_path, monkeypatch, appends
):
    """The limits are a sixteenth of the real ones, as is the size of a flush."""
    written, write_rows = [], keyspace.write_rows
    monkeypatch.setattr(
        keyspace, "write_rows", lambda on, rows: written.append(len(rows)) or write_rows(on, rows)
    )
    for name in ("GENERATION_ROWS", "MERGED_AT_ONCE", "DEFERRED_FROM_ROWS"):
        monkeypatch.setattr(flushed_rows, name, getattr(flushed_rows, name) // 16)
    both, rng, deferred = Both(), Random(1), []
    with tempfile.TemporaryDirectory(dir=in_memory() or tmp_path) as name:
        await both.open(Path(name))
        for _ in range(300):
            for _ in range(appends):
                await both.append()
            await both.store.flush(Flush(both.index, random_rows(32, both.index, rng), {}))
            deferred.append(len(both.store._rows._young.rows) + len(both.store._rows._old.rows))
        await both.store.close()
    assert max(written) <= 2 * 32
    assert median(filter(None, written)) <= 32 / appends
    assert max(deferred) < 2.5 * flushed_rows.GENERATION_ROWS < 300 * 32


@pytest.mark.anyio
async def test_few_deleted_rows_stay_deferred_because_a_scan_has_to_skip_them(tmp_path):
    both, rng, deleted = Both(), Random(1), []
    with small_limits({"node.store.flushed_rows.GENERATION_ROWS": 2_048}):
        await both.open(tmp_path)
        for _ in range(40):
            rows = random_rows(64, both.index, rng)
            await both.store.flush(Flush(both.index, rows, {}))
            await both.store.flush(Flush(both.index, dict.fromkeys(rows), {}))
            generations = both.store._rows._young, both.store._rows._old
            deleted.append(sum(row is None for one in generations for row in one.rows.values()))
        await both.store.close()
    assert 0 < max(deleted) <= 2_048 // 3


@pytest.mark.anyio
async def test_a_full_disk_logs_no_warnings_and_does_not_stop_the_store_from_shrinking(
    tmp_path, caplog
):
    store, index = await open_busy(tmp_path)
    await store.flush(Flush(index, random_rows(1_000, index, Random(1)), {}))
    await store.limit_pages(1)
    assert not await store._writer.run(store._maintenance.when_idle)
    await store.shrink()
    await store.close()
    assert batches_in(tmp_path) == 2
    assert not caplog.records


@pytest.mark.parametrize("version", [(3, 23, 1), (3, 24, 0)])
def test_a_row_is_overwritten_with_any_version_of_sqlite(monkeypatch, version):
    monkeypatch.setattr(sqlite3, "sqlite_version_info", version)
    statement = keyspace._upsert(schema.rows)
    assert ("ON CONFLICT" in statement) == (version >= (3, 24))
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.execute(schema.compiled(CreateTable(schema.rows)))
        connection.executemany(statement, [(b"k", b"old", 1, 1, b""), (b"k", b"new", 2, 3, b"s")])
        assert connection.execute("SELECT * FROM kv").fetchall() == [(b"k", b"new", 2, 3, b"s")]


async def write_three_batches(path, level):
    store, index = await open_busy(path, level)
    rng = Random(1)
    for _ in range(3):
        await store.flush(Flush(index, random_rows(100, index, rng), {}))
    await store.close()


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("level, batches", [(1, 0), (5, 0), (6, 3)])
async def test_no_rows_are_deferred_while_an_older_release_may_open_the_directory(
    tmp_path, level, batches
):
    await write_three_batches(tmp_path, level)
    assert batches_in(tmp_path) == batches


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize(
    "damage, where",
    [
        ("DELETE FROM kv_deferred WHERE number = 2", "batch 2"),
        ("UPDATE kv_deferred SET number = 4 WHERE number = 3", "batch 4"),
        (
            "UPDATE kv_deferred SET rows = x'80' WHERE number = 1",
            "batch 1",
        ),
    ],
)
async def test_a_damaged_or_missing_batch_is_refused(tmp_path, damage, where):
    await write_three_batches(tmp_path, 6)
    with closing(sqlite3.connect(tmp_path / DATABASE, isolation_level=None)) as connection:
        connection.execute(damage)
    with pytest.raises(StorageCorrupt, match=f"{where} of the deferred rows"):
        await open_sqlite(tmp_path)


@pytest.mark.anyio
async def test_a_saved_directory_with_deferred_rows_opens_with_all_of_them(tmp_path):
    """In the first batch `key/0` to `key/99` were set. In the second, two of them were changed."""
    unpacked(6, tmp_path / "node")
    assert batches_in(shutil.copytree(tmp_path / "node", tmp_path / "copy")) == 2
    async with RaftStore.open(tmp_path / "node") as store:
        found = {number: await store.get(f"key/{number}") for number in range(100)}
    wanted = {number: b"%d" % number for number in range(100)} | {1: b"new", 2: None}
    assert {number: getattr(one, "value", None) for number, one in found.items()} == wanted
