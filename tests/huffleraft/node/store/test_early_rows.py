"""A snapshot's rows are inserted while it arrives, and take effect only when it is installed."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from huffleraft.errors import SnapshotDamaged, StorageFull
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store.snapshots import restore
from huffleraft.node.store.snapshots.files import FOLDER, PART
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.directories import contents, flip
from tests.huffleraft.node.store.directories import copy as copy_directory
from tests.huffleraft.node.store.strategies import FOUNDING
from tests.huffleraft.node.store.test_snapshot_files import TABLES, files, tables
from tests.huffleraft.node.store.test_snapshots import INSTALL, SNAPSHOT, STATE, sender
from tests.huffleraft.node.store.transfers import draft_of, receive, receive_draft

pytestmark = pytest.mark.anyio

PIECE = 50_000


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


class Transfer:
    """A store with a row of its own, which has received most of a snapshot as a draft."""

    async def begin(self, path: Path) -> None:
        theirs, self.copy, self.data = await sender()
        self.path, self.received = path, len(self.data) * 3 // 4
        self.store, _ = await open_sqlite(path, found=FOUNDING)
        await self.store.flush(Flush(1, {"mine": Row(b"1", 1, 1)}, {}))
        self.mine, self.theirs = await self.store.digest(), await theirs.digest()
        await receive_draft(self.store, SNAPSHOT, self.copy, self.data[: self.received], PIECE)

    async def finish(self) -> None:
        await receive(self.store, SNAPSHOT, self.copy, self.data, PIECE)

    async def install(self) -> None:
        await self.store.write((INSTALL,))
        assert await self.store.digest() == self.mine
        await self.store.restore(SNAPSHOT)
        assert await self.store.digest() == self.theirs


@pytest.fixture
async def transfer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(restore, "BATCH_PAGES", 1)
    made = Transfer()
    await made.begin(tmp_path / "node")
    yield made
    await made.store.close()


async def early_rows(store: SqliteStore) -> int:
    """Return the number of rows in the staging table."""

    def count() -> int:
        return store._database.connection.exec_driver_sql("SELECT count(*) FROM kv_next").scalar()

    return await store._writer.run(count) if "kv_next" in await tables(store) else 0


async def until_tidy(store: SqliteStore) -> None:
    """Let the background deletion take one step after another, until it has finished."""
    for _ in range(20):
        if await tables(store) == TABLES:
            return
    pytest.fail("tables are left")


async def test_rows_are_inserted_as_they_arrive_and_take_effect_only_at_the_end(
    transfer: Transfer, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert 0 < await early_rows(transfer.store) < len(STATE.rows)
    assert await transfer.store.digest() == transfer.mine
    await transfer.finish()
    assert await early_rows(transfer.store) == len(STATE.rows)
    monkeypatch.delattr(restore, "insert_batch")
    await transfer.install()
    await until_tidy(transfer.store)


async def test_valid_pages_with_the_wrong_hash_are_refused_and_removed(transfer: Transfer) -> None:
    other = replace(transfer.copy, digest=bytes(32))
    offset = await transfer.store.stage(SNAPSHOT, other, draft_of(transfer.copy))
    await transfer.store.stage_bytes(offset, transfer.data[offset:])
    with pytest.raises(SnapshotDamaged, match="its hash does not match"):
        await transfer.store.finish_staged()
    await until_tidy(transfer.store)
    assert (await transfer.store.digest(), files(transfer.path)) == (transfer.mine, set())


async def test_damage_to_a_part_of_the_file_that_was_inserted_repeats_the_transfer(
    transfer: Transfer,
) -> None:
    flip(transfer.path, f"{FOLDER}/{PART}", 5000, 0)
    with pytest.raises(SnapshotDamaged, match="its file has changed"):
        await transfer.finish()
    await transfer.finish()
    await transfer.install()


async def test_rows_from_a_file_that_read_differently_at_first_are_not_installed(
    transfer: Transfer,
) -> None:
    store, _, _ = await sender()
    await store.flush(Flush(40, {"key 1": Row(b"2", 2, 40)}, {}))
    other = await store.copy_for_backup()
    _, data = await store.read_backup(0, other.size)
    await transfer.store.discard_staged()
    await until_tidy(transfer.store)
    await transfer.store.stage_bytes(await transfer.store.stage(SNAPSHOT, transfer.copy), data)
    while await transfer.store._run(transfer.store._incoming.early_rows.insert_batch):
        pass
    part = transfer.path / FOLDER / PART
    part.write_bytes(part.read_bytes().removesuffix(data) + transfer.data)
    await transfer.store.finish_staged()
    await transfer.install()


@pytest.mark.long
async def test_a_crash_leaves_the_earlier_state_and_a_transfer_that_resumes(
    transfer: Transfer, tmp_path: Path
) -> None:
    async def image(name: str) -> Path:
        return await transfer.store._writer.run(
            lambda: copy_directory(transfer.path, tmp_path / name)
        )

    images = {await image("draft"): transfer.received}
    await transfer.store.stage(SNAPSHOT, transfer.copy, draft_of(transfer.copy))
    images[await image("known")] = transfer.received
    await transfer.finish()
    images[await image("whole")] = transfer.copy.size
    for path, received in images.items():
        await transfer.store.close()
        transfer.store, _ = await open_sqlite(path)
        assert await tables(transfer.store) == TABLES
        assert await transfer.store.digest() == transfer.mine
        offset = await transfer.store.stage(SNAPSHOT, transfer.copy, draft_of(transfer.copy))
        assert offset == received
        await transfer.finish()
        await transfer.install()


@pytest.mark.long
async def test_a_torn_header_starts_the_transfer_over(transfer: Transfer) -> None:
    part = transfer.path / FOLDER / PART
    before = part.read_bytes()
    await transfer.store.stage(SNAPSHOT, transfer.copy, draft_of(transfer.copy))
    await transfer.store.close()
    torn_at = part.read_bytes().index(transfer.copy.digest)
    part.write_bytes(part.read_bytes()[:torn_at] + before[torn_at:])
    assert (contents(transfer.path)[1], files(transfer.path)) == (transfer.mine, set())


async def test_the_data_of_another_draft_is_not_continued(transfer: Transfer) -> None:
    other = replace(draft_of(transfer.copy), digest=bytes(32))
    assert await transfer.store.stage(SNAPSHOT, transfer.copy, other) == 0
    await transfer.finish()
    await transfer.install()


async def test_abandoned_rows_are_deleted_in_small_steps(
    transfer: Transfer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(restore, "_BATCH_ROWS", 200)
    jobs = []
    monkeypatch.setattr(transfer.store._writer, "submit", jobs.append)
    await transfer.store.discard_staged()
    for job in jobs:
        await transfer.store._writer.run(job)
    assert len(jobs) > 5
    assert await tables(transfer.store) == TABLES


async def test_a_transfer_goes_on_if_only_its_rows_do_not_fit(transfer: Transfer) -> None:
    store = transfer.store
    offset = await store.stage(SNAPSHOT, transfer.copy, draft_of(transfer.copy))
    await store.stage_bytes(offset, transfer.data[offset:])
    await store.limit_pages(1)
    await store.finish_staged()
    assert await early_rows(store) == 0
    await store.limit_pages(None)
    await transfer.install()


async def test_after_a_full_disk_the_rows_wait_for_the_installation(transfer: Transfer) -> None:
    await transfer.store.limit_pages(1)
    with pytest.raises(StorageFull):
        await transfer.finish()
    await transfer.store.limit_pages(None)
    await until_tidy(transfer.store)
    await transfer.finish()
    assert await early_rows(transfer.store) == 0
    await transfer.install()
