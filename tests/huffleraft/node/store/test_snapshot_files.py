"""Snapshot files survive a crash at any step, are checked for damage, and do not block writes."""

from __future__ import annotations

import errno
import os
import shutil
from collections.abc import Generator
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.errors import StorageCorrupt, StorageFailed, StorageFull
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store.directory import WAL
from huffleraft.node.store.snapshots.files import FOLDER, INCOMING, OUTGOING, PART
from huffleraft.node.store.snapshots.format import PAGE_BYTES
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.directories import contents, copy, flip
from tests.huffleraft.node.store.strategies import FOUNDING, commands
from tests.huffleraft.node.store.test_snapshots import INSTALL, SNAPSHOT, STATE, sender
from tests.huffleraft.node.store.transfers import receive

pytestmark = pytest.mark.anyio

TABLES = {
    "identity",
    "storage",
    "history",
    "boot",
    "vote",
    "snapshot",
    "base",
    "machine",
    "log",
    "kv",
    "session",
}


async def installed(path: Path) -> tuple[SqliteStore, bytes, bytes]:
    """Return a store whose rows a snapshot will replace, its digest, and the sender's digest.

    The store has restarted since the transfer, so it has yet to insert the snapshot's rows.
    """
    theirs, announced, data = await sender()
    store, _ = await open_sqlite(path, found=FOUNDING)
    rows = {f"mine {i}": Row(bytes(3000), 1, 1) for i in range(1200)}
    await store.flush(Flush(1, rows, {}))
    await receive(store, SNAPSHOT, announced, data)
    await store.write((INSTALL,))
    await store.close()
    store, _ = await open_sqlite(path)
    return store, await store.digest(), await theirs.digest()


async def store_with_state(path: Path) -> SqliteStore:
    """Open a store that holds STATE and its log, with no checkpoint due."""
    store, _ = await open_sqlite(path, found=FOUNDING)
    await store.write((Persist(1, entries=commands(2, 39)),))
    await store.flush(STATE)
    await store.sessions()
    return store


def files(path: Path) -> set[str]:
    """Return the names of the files in the snapshot folder."""
    folder = path / FOLDER
    return {entry.name for entry in folder.iterdir()} if folder.is_dir() else set()


async def tables(store: SqliteStore) -> set[str]:
    """Return the names of the tables in the store's database."""

    def names() -> set[str]:
        found = store._database.connection.exec_driver_sql("SELECT name FROM sqlite_master")
        return {name for (name,) in found if not name.startswith("sqlite_")}

    return await store._writer.run(names)


async def images_of_each_step(
    store: SqliteStore, steps: Generator[None, None, object], path: Path, to: Path
) -> list[Path]:
    """Return what `kill -9` would leave before, between and after the *steps*."""

    def all_of_them() -> list[Path]:
        taken = [copy(path, to / "0")]
        for _ in steps:
            taken.append(copy(path, to / str(len(taken))))
        taken.append(copy(path, to / str(len(taken))))
        return taken

    return await store._writer.run(all_of_them)


# Crashes.


@pytest.mark.long
async def test_a_crash_at_any_step_of_a_restore_leaves_the_old_rows_or_the_new(
    tmp_path: Path,
) -> None:
    store, mine, theirs = await installed(tmp_path / "node")
    steps = store._restore(SNAPSHOT)
    images = await images_of_each_step(store, steps, tmp_path / "node", tmp_path / "images")
    await store.close()
    assert len(images) >= 4, "before, with a part of the rows, with all of them, and after"
    for image in images[:-1]:
        recovered, digest = contents(image)
        assert (recovered.last_applied, digest) == (1, mine)
        assert files(image) == {INCOMING}
        again, _ = await open_sqlite(image)
        assert await tables(again) == TABLES
        await again.restore(SNAPSHOT)
        assert await again.digest() == theirs
        await again.close()
    recovered, digest = contents(images[-1])
    assert (recovered.last_applied, digest) == (40, theirs)
    assert files(images[-1]) == set()


@pytest.mark.long
async def test_a_snapshot_file_left_by_a_crash_after_its_restore_is_removed_at_the_next_start(
    tmp_path: Path,
) -> None:
    store, _, theirs = await installed(tmp_path / "node")
    shutil.copyfile(tmp_path / "node" / FOLDER / INCOMING, tmp_path / "kept")
    await store.restore(SNAPSHOT)
    await store.close()
    shutil.copyfile(tmp_path / "kept", tmp_path / "node" / FOLDER / INCOMING)
    recovered, digest = contents(tmp_path / "node")
    assert (recovered.last_applied, digest) == (40, theirs)
    assert files(tmp_path / "node") == set()


@pytest.mark.long
async def test_a_crash_at_any_step_of_making_a_snapshot_leaves_no_file(tmp_path: Path) -> None:
    store = await store_with_state(tmp_path / "node")
    steps = store._outgoing.make()
    images = await images_of_each_step(store, steps, tmp_path / "node", tmp_path / "images")
    held = await store.digest()
    await store.close()
    assert len(images) > 4
    for image in images:
        assert contents(image)[1] == held
        assert files(image) == set()


@pytest.mark.long
async def test_a_crash_at_any_step_of_finishing_a_transfer_keeps_all_received_bytes(
    tmp_path: Path,
) -> None:
    _, announced, data = await sender()
    store, _ = await open_sqlite(tmp_path / "node", found=FOUNDING)
    await store.stage(SNAPSHOT, announced)
    await store.stage_bytes(0, data)
    steps = store._incoming.finish()
    images = await images_of_each_step(store, steps, tmp_path / "node", tmp_path / "images")
    await store.close()
    assert [files(image) for image in images] == [{PART}] * (len(images) - 1) + [{INCOMING}]
    for image in images:
        again, _ = await open_sqlite(image)
        assert files(image) == {PART}
        assert await again.stage(SNAPSHOT, announced) == announced.size
        await again.finish_staged()
        await again.close()


async def test_a_store_removes_only_its_own_leftover_files_when_it_opens(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.copy_rows()
    await store.close()
    (tmp_path / FOLDER / PART).write_bytes(b"huffleraft st")
    (tmp_path / FOLDER / OUTGOING).write_bytes(bytes(100))  # as a power loss can leave it
    (tmp_path / FOLDER / "stranger").touch()
    assert files(tmp_path) == {OUTGOING, PART, "stranger"}
    store, _ = await open_sqlite(tmp_path)
    assert files(tmp_path) == {"stranger"}
    await store.close()


@pytest.mark.long
async def test_a_refused_open_removes_nothing(tmp_path: Path) -> None:
    store, _, _ = await installed(tmp_path)
    await store.close()
    flip(tmp_path, f"{FOLDER}/{INCOMING}", 5000, 3)
    (tmp_path / FOLDER / "evidence").touch()
    with pytest.raises(StorageCorrupt):
        await open_sqlite(tmp_path)
    assert files(tmp_path) == {INCOMING, "evidence"}


# Damage.


@pytest.mark.long
async def test_a_flipped_bit_in_a_staged_snapshot_is_found_before_any_of_it_is_installed(
    tmp_path: Path,
) -> None:
    store, mine, _ = await installed(tmp_path / "node")
    size = (tmp_path / "node" / FOLDER / INCOMING).stat().st_size
    images = [copy(tmp_path / "node", tmp_path / f"at {o}") for o in (3, 40, 300, size // 2)]
    images.append(copy(tmp_path / "node", tmp_path / f"at {size - 1}"))
    flip(tmp_path / "node", f"{FOLDER}/{INCOMING}", size - 1, 0)
    with pytest.raises(
        StorageCorrupt, match=r"^snapshots/incoming is damaged at the snapshot at index 40"
    ):
        await store.restore(SNAPSHOT)
    with pytest.raises(StorageFailed):
        await store.digest()
    await store.close()
    flip(tmp_path / "node", f"{FOLDER}/{INCOMING}", size - 1, 0)
    assert contents(tmp_path / "node")[1] == mine
    for image in images:
        flip(image, f"{FOLDER}/{INCOMING}", int(image.name[3:]), 5)
        with pytest.raises(
            StorageCorrupt, match=r"^snapshots/incoming is damaged at the snapshot at"
        ):
            contents(image)


@pytest.mark.long
async def test_a_staged_file_that_belongs_to_another_snapshot_is_refused(tmp_path: Path) -> None:
    store, _, _ = await installed(tmp_path / "node")
    await store.close()
    _, announced, data = await sender()
    other, _ = await open_sqlite(tmp_path / "other", found=FOUNDING)
    await receive(other, replace(SNAPSHOT, last_included_term=4), announced, data)
    await other.close()
    shutil.copyfile(tmp_path / "other" / FOLDER / INCOMING, tmp_path / "node" / FOLDER / INCOMING)
    with pytest.raises(StorageCorrupt, match="at index 40: the file holds Snapshot"):
        await open_sqlite(tmp_path / "node")


async def test_a_damaged_row_is_not_copied(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.flush(Flush(1, {"a": Row(b"1", 1, 1)}, {}))

    def damage() -> None:
        store._database.connection.exec_driver_sql("UPDATE kv SET value = x'32'")

    await store._writer.run(damage)
    with pytest.raises(StorageCorrupt, match="key 'a'"):
        await store.copy_rows()
    assert files(tmp_path) == set()
    await store.close()


# Snapshots do not block other work.


@pytest.mark.long
async def test_replaced_tables_are_removed_in_small_steps(tmp_path: Path) -> None:
    store, _, theirs = await installed(tmp_path)
    await store.restore(SNAPSHOT)
    iterations = 0
    while (left := await tables(store)) != TABLES:
        assert left - TABLES <= {"kv_old", "session_old"}
        iterations += 1
        assert iterations < 50
    assert iterations > 2
    assert await store.digest() == theirs
    await store.close()


@pytest.mark.long
async def test_replaced_tables_that_remain_at_close_are_removed_at_the_next_open(
    tmp_path: Path,
) -> None:
    store, _, theirs = await installed(tmp_path / "node")
    steps = store._restore(SNAPSHOT)
    images = await images_of_each_step(store, steps, tmp_path / "node", tmp_path / "images")
    await store.close()
    for path in (tmp_path / "node", images[-1]):
        again, _ = await open_sqlite(path)
        assert await tables(again) == TABLES
        assert await again.digest() == theirs
        await again.close()


@pytest.mark.long
@pytest.mark.parametrize("inserts_early", [True, False])
async def test_a_write_waits_for_one_page_and_not_for_the_whole_snapshot(
    tmp_path: Path, monkeypatch, inserts_early: bool
) -> None:
    # Otherwise further steps run whenever this test is late with its next write.
    monkeypatch.setattr("huffleraft.node.store.snapshots.store._JOB_SECONDS", 0)
    theirs, announced, data = await sender()
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.flush(STATE)
    store._incoming.early_rows.lacks_space = not inserts_early
    await store.stage(SNAPSHOT, announced)
    await store.stage_bytes(0, data)
    calls = (store.copy_rows, store.finish_staged, lambda: store.restore(SNAPSHOT))
    index = 2
    for call in calls:
        done = anyio.Event()
        written = 0
        async with anyio.create_task_group() as group:

            async def work() -> None:
                await call()  # noqa: B023  # awaited before the next iteration
                done.set()  # noqa: B023

            group.start_soon(work)
            while not done.is_set():
                await store.write((Persist(index, entries=commands(index, 1)),))
                written += not done.is_set()
                index += 1
        only_swaps = inserts_early and call is calls[-1]
        assert only_swaps or written >= announced.size // (2 * PAGE_BYTES)
    assert await store.digest() == await theirs.digest()
    await store.close()


# Space.


@pytest.mark.long
async def test_snapshot_files_count_towards_the_quota(tmp_path: Path) -> None:
    _, announced, data = await sender()
    store, _ = await open_sqlite(tmp_path, found=FOUNDING, page_limit=60)
    await store.stage(SNAPSHOT, announced)
    with pytest.raises(StorageFull):
        await store.stage_bytes(0, data)
    assert files(tmp_path) == set()
    await store.limit_pages(60 + announced.size // 4096)
    await receive(store, SNAPSHOT, announced, data)
    await store.close()


def fail_next_sync(monkeypatch: pytest.MonkeyPatch, code: int) -> None:
    failing = Mock(side_effect=[OSError(code, os.strerror(code)), None])
    monkeypatch.setattr("huffleraft.node.store.snapshots.files.sync_file", failing)


async def test_enospc_on_a_snapshot_file_raises_storage_full(tmp_path: Path, monkeypatch) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    fail_next_sync(monkeypatch, errno.ENOSPC)
    with pytest.raises(StorageFull):
        await store.copy_rows()
    assert files(tmp_path) == set()
    await store.copy_rows()
    await store.close()


async def test_any_other_error_on_a_snapshot_file_stops_the_store(
    tmp_path: Path, monkeypatch
) -> None:
    store = await store_with_state(tmp_path)
    fail_next_sync(monkeypatch, errno.EIO)
    with pytest.raises(StorageFailed, match=os.strerror(errno.EIO)):
        await store.copy_rows()
    with pytest.raises(StorageFailed):
        await store.write((Persist(1, entries=commands(2, 1)),))
    assert files(tmp_path) == set()
    await store.close()


@pytest.mark.parametrize("anyio_backend", ["asyncio"])
async def test_a_transfer_is_not_resumed_after_its_sync_has_failed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, announced, data = await sender()
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.stage_bytes(await store.stage(SNAPSHOT, announced), data)
    with monkeypatch.context() as system:
        system.setattr(os, "fsync", Mock(side_effect=OSError(errno.EIO, "Input/output error")))
        with pytest.raises(StorageFailed, match=f"{PART}: Input/output error"):
            await store.finish_staged()
    await store.close()
    store, _ = await open_sqlite(tmp_path)
    offset = await store.stage(SNAPSHOT, announced)
    await store.close()
    assert offset == 0


async def test_disk_use_matches_the_sizes_of_the_files(tmp_path: Path) -> None:
    _, announced, data = await sender()
    store = await store_with_state(tmp_path)
    await store.copy_rows()
    await store.stage(SNAPSHOT, announced)
    await store.stage_bytes(0, data[:100_000])
    use = await store.disk_use()
    folder = tmp_path / FOLDER
    assert use.outgoing == (folder / OUTGOING).stat().st_size == announced.size
    assert use.incoming == (folder / PART).stat().st_size > 100_000
    assert use.database + use.write_ahead_log > announced.size
    assert use.write_ahead_log == (tmp_path / WAL).stat().st_size
    assert use.total == use.database + use.write_ahead_log + use.outgoing + use.incoming
    assert (await store.copy_for_backup()).size == announced.size
    assert (await store.disk_use()).outgoing == 2 * announced.size
    await store.close()


@pytest.mark.long
@pytest.mark.parametrize("beyond", [0, 1, 2**53 - 1, 2**64])
async def test_a_read_past_the_end_of_a_snapshot_returns_no_bytes(
    tmp_path: Path, beyond: int
) -> None:
    """A file system refuses to seek that far, which is not a disk failure."""
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    copy = await store.copy_rows()
    assert await store.read_copy(copy, copy.size + beyond, 10) == b""
    assert await store.copy_for_backup() == copy
    assert await store.read_backup(copy.size + beyond, 10) == (copy, b"")
    await store.close()


@pytest.mark.long
async def test_the_space_of_dropped_entries_and_replaced_rows_is_reused(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    uses = []
    index = 1
    for _ in range(8):
        entries = commands(index + 1, 3000)
        index += 3000
        await store.write((Persist(1, entries=entries),))
        await store.flush(Flush(index, {}, {}))
        snapshot = replace(SNAPSHOT, last_included_index=index, last_included_term=1)
        await store.write((Persist(2, snapshot=snapshot, base=entries[-10].id),))
        uses.append(await store.disk_use())
    assert uses[-1].database == uses[1].database
    assert uses[-1].free > uses[-1].database // 4
    await store.close()


# The order of syncs, which a process crash alone cannot reveal.


async def test_a_received_snapshot_is_synced_before_its_rename_and_its_folder_afterwards(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, announced, data = await sender()
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.stage(SNAPSHOT, announced)
    await store.stage_bytes(0, data)
    folder = tmp_path / FOLDER
    copy_inode, folder_inode = (folder / PART).stat().st_ino, folder.stat().st_ino
    synced: list[tuple[int, set[str]]] = []
    fsync = os.fsync

    def recorded(opened: int) -> None:
        synced.append((os.fstat(opened).st_ino, files(tmp_path)))
        fsync(opened)

    monkeypatch.setattr(os, "fsync", recorded)
    await store.finish_staged()
    assert synced == [(copy_inode, {PART}), (folder_inode, {INCOMING})]
    await store.close()


@pytest.mark.long
@pytest.mark.parametrize("is_lost", [True, False])
async def test_a_lost_or_damaged_snapshot_for_peers_is_made_again(tmp_path: Path, is_lost) -> None:
    store = await store_with_state(tmp_path)
    made, path = await store.copy_rows(), tmp_path / FOLDER / OUTGOING
    data = path.read_bytes()
    if is_lost:
        path.unlink()
        with pytest.raises(KeyError):
            await store.read_copy(made, 0, 1)
    else:
        path.write_bytes(data[:-3] + b"rot")
    assert await store.read_copy(await store.copy_rows(), 0, made.size) == data
    await store.close()
