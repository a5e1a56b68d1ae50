"""A copy has exactly the state at its index, whatever is flushed while it is being made."""

import resource
import shutil
import sqlite3
from contextlib import closing
from random import Random

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Snapshot
from huffleraft.errors import StorageCorrupt, StorageFull
from huffleraft.node.codec.keys import OWN
from huffleraft.node.ports import Flush, Row, SessionRow
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.memory import open_memory
from huffleraft.node.store.snapshots import format as file_format
from huffleraft.node.store.snapshots import frozen, saved
from huffleraft.node.store.snapshots import store as snapshot_store
from huffleraft.node.store.snapshots.files import FOLDER
from tests.huffleraft.node.store.strategies import CONFIGURATION, SMALL_STORE, commands
from tests.huffleraft.node.store.test_deferred_rows import initial_state, open_busy
from tests.huffleraft.node.store.test_os_errors import limited
from tests.huffleraft.node.store.transfers import read_whole, receive
from tests.support.small_limits import small_limits

pytestmark = pytest.mark.anyio

KEYS = ["", "a\0", "ä", *(f"{prefix}{n}" for prefix in ("a", "k", OWN) for n in range(12))]


class Both:
    """A store on disk, and the store in memory as its model."""

    async def open(self, path):
        self.path, self.index = path, 0
        self.store, _ = await open_busy(path)
        await self.run(lambda: self.store._database.pragma("synchronous=OFF"))
        self.model, _ = await open_memory(found=initial_state(6))

    async def run(self, work):
        return await self.store._run(work)

    async def flush(self, rows, sessions=None):
        changes = Flush(self.index, rows, sessions or {})
        await self.model.flush(changes)
        await self.store.flush(changes)

    async def put(self, keys, size):
        self.index += 1
        await self.flush({key: Row(bytes([self.index]) * size, 1, self.index) for key in keys})

    async def flush_at_random(self, dice):
        self.index += 1
        kept = dice.choice([0.1, 0.6, 1])

        def row():
            return Row(dice.randbytes(dice.choice([0, 3, 20, 200])), dice.randint(1, 9), self.index)

        def session():
            return SessionRow(dice.randrange(9), self.index, dice.randbytes(dice.choice([0, 90])))

        keys = dice.sample(KEYS, dice.choice([0, 1, 5, 20]))
        ids = dice.sample(range(1, 12), dice.choice([0, 1, 5]))
        await self.flush(
            {key: row() if dice.random() < kept else None for key in keys},
            {id_: session() if dice.random() < kept else None for id_ in ids},
        )
        if dice.random() < 0.2:
            await self.run(self.store._rows.merge_some)

    async def begin_copy(self):
        """Return the steps of a copy that has read one page, and the bytes that it must have."""
        steps = self.store._outgoing.make()
        await self.run(lambda: next(steps))
        return steps, await read_whole(self.model, await self.model.copy_rows())

    async def finish(self, steps):
        return await read_whole(self.store, await self.store._in_steps(steps))

    async def sql(self, statement):
        return await self.run(lambda: self.store._database._driver.execute(statement).fetchall())

    async def saved_tables(self):
        """Return the tables of saved records, once the background work has ended."""
        while await self.run(lambda: self.store._maintenance._is_removing):
            pass
        return await self.sql("SELECT name FROM sqlite_master WHERE name LIKE '%saved%'")


@pytest.fixture
async def both(tmp_path, monkeypatch):
    monkeypatch.setattr(file_format, "PAGE_BYTES", 300)
    monkeypatch.setattr(snapshot_store, "_JOB_SECONDS", 0)
    monkeypatch.setattr(frozen, "STEP_BYTES", 100)
    monkeypatch.setattr(saved, "_AT_ONCE", 6)
    opened = Both()
    await opened.open(tmp_path / "node")
    with small_limits(SMALL_STORE):
        yield opened
    await opened.store.close()


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(n, marks=pytest.mark.long) for n in range(1, 13))]
)
async def test_a_copy_has_the_bytes_that_it_would_have_without_flushes(both, seed):
    dice = Random(seed)
    for _ in range(4):
        for _ in range(3):
            await both.flush_at_random(dice)
        expected = await read_whole(both.model, await both.model.copy_rows())
        steps, done = both.store._outgoing.make(), None
        while not (done := await both.run(lambda: both.store._advance(steps, 0, 0))):  # noqa: B023
            if dice.random() < 0.4:
                await both.flush_at_random(dice)
        assert await read_whole(both.store, done.value) == expected
    assert await both.store.digest() == await both.model.digest()
    assert await both.saved_tables() == []


async def test_a_hash_ignores_the_flushes_after_the_store_has_said_that_it_is_frozen(both):
    await both.put(KEYS, 100)
    expected, is_frozen, found = await both.model.digest(), anyio.Event(), []

    async def digest():
        found.append(await both.store.digest(is_frozen.set))

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(digest)
        await is_frozen.wait()
        await both.put([*KEYS, "new"], 1)
        assert not found
    assert found == [expected]


async def test_log_writes_pass_a_flush_that_deletes_many_unread_values(both):
    await both.put(KEYS, 1_000)
    steps, expected = await both.begin_copy()
    saved_bytes = [0]
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(both.flush, dict.fromkeys(KEYS))
        while await both.store.fetch(["k1"]):
            await both.store.write([Persist(1, entries=commands(len(saved_bytes) + 1, 1))])
            sizes = "SELECT sum(length(value)) FROM kv_saved_1"
            has_table = both.store._frozen._saved[0].exists
            saved_bytes.append((await both.sql(sizes))[0][0] if has_table else 0)
    assert len(set(saved_bytes)) > len(KEYS) / 5
    assert await both.finish(steps) == expected


async def test_a_copy_that_begins_between_the_steps_of_a_flush_gets_its_own_records(both):
    await both.put(KEYS, 1_000)
    first, expected = await both.begin_copy()
    changes = Flush(2, dict.fromkeys(KEYS), {})
    saving = both.store._frozen.save(changes)
    for _ in range(5):
        assert not await both.run(lambda: both.store._flush_once_saved(changes, saving))
    await both.run(first.close)
    second, _ = await both.begin_copy()
    while not await both.run(lambda: both.store._flush_once_saved(changes, saving)):
        pass
    assert await both.finish(second) == expected


async def test_a_step_does_not_pass_over_any_number_of_new_rows(both):
    await both.put(["a", "z"], 1_000)
    steps, _ = await both.begin_copy()
    await both.put([f"new {n}" for n in range(40)], 100)
    assert await both.run(lambda: sum(1 for _ in steps)) >= 40 * 100 / 400


async def test_a_restore_waits_for_a_copy(both):
    await both.put(KEYS, 100)
    expected, is_frozen = await both.model.digest(), anyio.Event()
    await both.model.flush(Flush(9, dict.fromkeys(KEYS[1:]), {}))
    copy, snapshot = await both.model.copy_rows(), Snapshot(9, 1, CONFIGURATION)
    await receive(both.store, snapshot, copy, await read_whole(both.model, copy))

    async def restore():
        await is_frozen.wait()
        await both.store.restore(snapshot)

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(restore)
        assert await both.store.digest(is_frozen.set) == expected
    assert await both.store.digest() == await both.model.digest()


async def test_a_damaged_saved_row_is_not_copied(both):
    await both.put(KEYS, 100)
    steps, _ = await both.begin_copy()
    await both.put(["k1"], 1)
    await both.sql("UPDATE kv_saved_1 SET version = 7")
    with pytest.raises(StorageCorrupt, match="k1"):
        await both.finish(steps)


async def test_a_start_drops_what_was_saved_before_a_crash(both, tmp_path):
    await both.store.write([Persist(1, entries=commands(2, 1))])
    await both.put(KEYS, 100)
    steps, _ = await both.begin_copy()
    await both.flush({"k1": None}, {5: SessionRow(1, 1, b"")})
    assert (
        len(await both.sql("SELECT 1 FROM sqlite_master WHERE tbl_name = 'session_saved_1'")) == 1
    )
    crashed = shutil.copytree(both.path, tmp_path / "crashed")
    await both.run(steps.close)
    store, _ = await open_busy(crashed)
    assert await store.digest() == await both.model.digest()
    await store.close()
    with closing(sqlite3.connect(crashed / DATABASE)) as connection:
        assert not connection.execute(
            "SELECT 1 FROM sqlite_master WHERE name LIKE '%saved%'"
        ).fetchall()
    assert not list((crashed / FOLDER).iterdir())


async def fill_quota(both, _monkeypatch):
    await both.store.limit_pages((await both.sql("PRAGMA page_count"))[0][0] + 20)
    await both.flush(dict.fromkeys(KEYS))


async def fill_disk(both, monkeypatch):
    monkeypatch.setattr(frozen, "_SPARE_BYTES", shutil.disk_usage(both.path).total)
    await both.flush(dict.fromkeys(KEYS))


async def fail_a_log_write(both, _monkeypatch):
    await both.store.limit_pages((await both.sql("PRAGMA page_count"))[0][0])
    write = [Persist(1, entries=commands(2, 1_500))]
    with pytest.raises(StorageFull):
        await both.store.write(write)
    await both.run(lambda: None)
    await both.saved_tables()
    await both.store.write(write)


@pytest.mark.parametrize("fill", [fill_quota, fill_disk, fail_a_log_write])
async def test_on_a_full_disk_a_copy_fails_and_frees_its_space_for_the_writes(
    both, monkeypatch, fill
):
    await both.put(KEYS, 9_000)
    steps, _ = await both.begin_copy()
    await both.put(KEYS[-10:], 9_000)
    await fill(both, monkeypatch)
    assert await both.saved_tables() == []
    await both.store.limit_pages(None)
    with pytest.raises(StorageFull):
        await both.finish(steps)
    assert not list((both.path / FOLDER).iterdir())
    assert await both.store.digest() == await both.model.digest()


@pytest.mark.long
async def test_saved_rows_that_a_checkpoint_cannot_fit_into_the_file_are_cut_off_again(both):
    await both.put(KEYS, 200_000)
    await both.store.shrink()
    steps, _ = await both.begin_copy()
    with limited(resource.RLIMIT_FSIZE, 10 << 20):
        for key in KEYS[::-1] * 2:  # more than the write-ahead log can take
            await both.put([key], 200_000)
            await both.saved_tables()
    with pytest.raises(StorageFull):
        await both.finish(steps)
    assert await both.store.digest() == await both.model.digest()
