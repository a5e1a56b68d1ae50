"""A node finds, counts and deletes its own files, and leaves all others alone."""

import os
import shutil
from pathlib import Path
from unittest.mock import Mock

import anyio
import pytest

from huffleraft import RaftStore, TlsFiles
from huffleraft.cli.common.output import Output
from huffleraft.cli.inspect.snapshot import show_snapshot
from huffleraft.client.token import Authorization
from huffleraft.core import EntryId, Persist, Snapshot
from huffleraft.driver import SweepSnapshots
from huffleraft.driver.replica.snapshots.file_names import generate_name
from huffleraft.errors import StorageFull
from huffleraft.node.http.access import Access
from huffleraft.node.http.access_file import Role, create_token
from huffleraft.node.store.database import Database
from huffleraft.node.store.directory import DATABASE
from huffleraft.node.store.inspection import inspect
from huffleraft.node.store.snapshots.files import NAMES
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from huffleraft.node.tls.authority import create_authority, issue
from huffleraft.node.tls.client import client_contexts
from huffleraft.node.tls.credentials import Credentials
from huffleraft.raftstore.restore.backup import restore_backup
from huffleraft.raftstore.restore.survivor import restore_survivor
from huffleraft.snapshot_files import SnapshotFiles
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING, commands
from tests.huffleraft.node.store.test_snapshot_files import files, store_with_state
from tests.huffleraft.node.store.test_snapshots import SNAPSHOT, sender
from tests.huffleraft.node.store.transfers import receive
from tests.huffleraft.raftstore.test_restoring import GOLDEN

pytestmark = [pytest.mark.long, pytest.mark.anyio]


@pytest.mark.parametrize("name", ["monday", "old/monday", "backup", "backup/monday", "incoming"])
async def test_a_saved_backup_survives_a_restart_and_the_next_backup(tmp_path, name):
    await (await store_with_state(tmp_path)).close()
    saved = tmp_path / "snapshots" / name
    saved.parent.mkdir(parents=True)
    shutil.copyfile(GOLDEN, saved)
    store, _ = await open_sqlite(tmp_path)
    shutil.copyfile(GOLDEN, tmp_path / "snapshots" / "backup")
    await store.drop_backup((await store.copy_for_backup()).digest)
    await store.close()
    left = [one.read_bytes() for one in (tmp_path / "snapshots").rglob("*") if one.is_file()]
    assert left == [GOLDEN.read_bytes()] * 2


FOREIGN_FILES = {
    "folder": Path.mkdir,
    "notes": lambda path: path.write_bytes(b"notes"),
    "disk image": lambda path: path.write_bytes(bytes(1024) + b"superblock"),
    "dangling link": lambda path: path.symlink_to("elsewhere"),
    "pipe": os.mkfifo,
}


@pytest.mark.parametrize("anyio_backend", ["asyncio"])
@pytest.mark.parametrize("kind", FOREIGN_FILES)
async def test_a_foreign_file_with_a_name_that_the_node_uses_is_kept_and_stops_nothing(
    tmp_path, kind
):
    folder, planted = tmp_path / "snapshots", set()

    def describe(path):
        return path.lstat().st_ino, path.lstat().st_size

    def plant():
        for path in (folder / name for name in NAMES if not os.path.lexists(folder / name)):
            FOREIGN_FILES[kind](path)
            planted.add(describe(path))

    await (await open_sqlite(tmp_path, found=FOUNDING))[0].close()
    folder.mkdir()
    plant()
    store, _ = await open_sqlite(tmp_path)
    plant()
    _, copy, data = await sender()
    await store.stage(SNAPSHOT, copy)
    await store.stage_bytes(0, data)
    plant()
    await store.finish_staged()
    await store.copy_rows()
    await store.copy_for_backup()
    await store.close()
    assert set(map(describe, folder.glob("*.found-*"))) == planted


async def test_a_file_in_place_of_the_folder_is_kept(tmp_path):
    await (await open_sqlite(tmp_path, found=FOUNDING))[0].close()
    (tmp_path / "snapshots").write_bytes(b"notes")
    store, _ = await open_sqlite(tmp_path)
    await receive(store, SNAPSHOT, *(await sender())[1:])
    await store.close()
    assert [one.read_bytes() for one in tmp_path.glob("snapshots.found-*")] == [b"notes"]


async def test_an_inspection_skips_other_files(tmp_path, capsys):
    store = await store_with_state(tmp_path)
    await store.copy_rows()
    await store.close()
    (tmp_path / "snapshots" / "notes").touch()
    show_snapshot(tmp_path, Output.TABLE, values=False)
    assert "outgoing" in capsys.readouterr().out


async def test_a_start_frees_sent_snapshots_before_it_writes(tmp_path, monkeypatch):
    store = await store_with_state(tmp_path)
    await store.copy_rows()
    await store.copy_for_backup()
    await store.close()
    monkeypatch.setattr(Database, "transaction", Mock(side_effect=StorageFull("disk")))
    with pytest.raises(StorageFull):
        await open_sqlite(tmp_path)
    assert files(tmp_path) == set()


async def test_a_sent_snapshot_is_deleted_once_the_log_does_not_continue_it(tmp_path):
    store = await store_with_state(tmp_path)
    assert (await store.copy_rows()).index == 40
    await store.write([Persist(2, entries=commands(41, 1))])
    left = []
    for base in (40, 41):
        snapshot = Snapshot(base, 1, CONFIGURATION)
        await store.write([Persist(base, snapshot=snapshot, base=EntryId(1, base))])
        left.append(files(tmp_path))
    await store.close()
    assert left == [{"outgoing"}, set()]


async def test_a_sent_snapshot_is_counted_and_freed_on_request_unless_in_use(tmp_path):
    async with RaftStore.open(tmp_path) as store:
        await store.set("key", bytes(100_000))
        copies = store._node._loop.transfers._copies
        for _ in range(2):
            async with copies.borrowed("peer") as kept:
                await store.local_api.take_snapshot()
                assert await copies.read(kept.copying.latest, 0, 1)
            assert (await store.local_api.measured_facts()).disk_bytes["other"] > 100_000
            await store.local_api.take_snapshot()
            assert files(tmp_path) == set()


@pytest.mark.parametrize("others", [[], ["notes"]])
def test_a_failed_restore_removes_only_its_own_files(tmp_path, monkeypatch, others):
    def fail(*_):
        for name in others:
            (tmp_path / "new" / name).touch()
        raise StorageFull("disk")

    monkeypatch.setattr(SqliteStore, "replace_rows", fail)
    with pytest.raises(StorageFull):
        restore_backup(GOLDEN, tmp_path / "new")
    assert [one.name for one in tmp_path.glob("new/*")] == others
    assert (tmp_path / "new").exists() == bool(others)


def test_a_killed_survivor_with_a_linked_database_is_restored(tmp_path):
    live, killed = tmp_path / "live", tmp_path / "killed"
    (live / "node").mkdir(parents=True)
    (live / "node" / DATABASE).symlink_to("../big")

    async def run():
        async with RaftStore.open(live / "node") as store:
            await store.set("key", b"1")
            writer = store.local_api._opened.store._writer
            await writer.run(lambda: shutil.copytree(live, killed, symlinks=True))

    anyio.run(run)
    restore_survivor(killed / "node", tmp_path / "new")
    assert inspect(tmp_path / "new").keys == 1


def test_a_sweep_keeps_entries_that_no_replica_would_create(tmp_path):
    snapshots = SnapshotFiles(tmp_path / "journal")
    snapshots.add(b"")
    (folder := snapshots.path(generate_name(1, 2, 3))).mkdir()
    snapshots.perform(SweepSnapshots(None))
    assert list(tmp_path.iterdir()) == [folder]


async def test_a_node_keeps_its_directory_after_chdir(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    async with RaftStore.open("data") as store:
        monkeypatch.chdir("data")
        assert (await store.local_api.measured_facts()).disk_bytes["database"]


def test_files_are_still_reloaded_after_chdir(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    authority = create_authority(Path("tls"), "test")
    issue(Path("tls"), "node", "n1", ["localhost"], ends=authority.certificate.not_valid_after_utc)
    tls = TlsFiles("tls/ca.crt", "tls/n1.crt", "tls/n1.key")
    Path("token").write_text(create_token(Path("access.toml"), "me", Role.ADMIN, ""))
    holders = (
        Access("access.toml")._file,
        Credentials(tls),
        client_contexts(tls).__self__,
        Authorization(Path("token"), [], encrypted=True)._headers.__self__,
    )
    monkeypatch.chdir("tls")
    for holder in holders:
        holder.reload()
    assert "cannot be read" not in caplog.text
