"""A backup holds the state at one index. A restore starts a new cluster or writes nothing."""

from __future__ import annotations

import os
import shutil
from contextlib import suppress
from functools import partial
from io import BytesIO
from itertools import chain, combinations
from pathlib import Path

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.core import Configuration, Persist, Snapshot, Vote
from huffleraft.errors import BackupUnusable, ConfigurationInvalid, DataDirLocked, StorageCorrupt
from huffleraft.node.codec.digest import digest
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.store.backup import Backup, header_of, read_backup
from huffleraft.node.store.directory import DATABASE, IDENTITY, LOCK, RESTORING, WAL, DataDirectory
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.inspection import find_identity, inspect
from huffleraft.node.store.snapshots.format import Page, RowsPage
from huffleraft.node.store.sqlite import open_sqlite
from huffleraft.raftstore.restore.backup import INDEXES_SKIPPED, restore_backup
from huffleraft.raftstore.restore.survivor import restore_survivor
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.store.directories import contents
from tests.huffleraft.node.store.mixtures import read_files, write_files
from tests.huffleraft.node.store.system_calls import hooked
from tests.huffleraft.raftstore.stores import stores, write_keys

GOLDEN = Path(__file__).with_name("backup-1")
"""A backup in format 1, in which `a` is 2 (version 2, index 5) and `b` is 3 (index 6).

It also holds a session.
"""


async def fetch_backup(store: RaftStore, piece: int = 1000) -> bytes:
    """Make a backup through *store*, and read it in chunks."""
    outcome = await store.local_api.make_backup()
    data = b""
    while found := await store.local_api.read_backup(len(data), piece):
        assert found[0] == outcome.result
        if not found[1]:
            break
        data += found[1]
    return header_of(Backup(store.cluster_id, outcome.term, outcome.result)) + data


def hash_of(pages: list[Page]) -> bytes:
    rows = [row for page in pages if isinstance(page, RowsPage) for row in page.records]
    sessions = [one for page in pages if not isinstance(page, RowsPage) for one in page.records]
    return digest(rows, sessions)


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("on_disk", [False, True])
async def test_a_backup_under_load_holds_the_state_at_its_index(
    tmp_path: Path, *, on_disk: bool
) -> None:
    async with stores(tmp_path if on_disk else None) as cluster:
        follower = (await cluster.followers())[0]
        leader = await cluster.leader()
        session = await leader.register_session()
        acknowledged = (await leader.set("first", b"1")).index
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(write_keys, leader, 300)
            file = await fetch_backup(follower)
            during = leader.server.log.last_index
        backup, pages = read_backup(BytesIO(file))

        assert session < acknowledged <= backup.copy.index <= during
        machine = KvStateMachine(MemoryRows(), 0, {})
        await machine.apply(follower.server.log.between(1, backup.copy.index))
        assert (hash_of(list(pages)), backup.copy.index) == await machine.digest()


@pytest.mark.anyio
async def test_a_backup_stays_unchanged_while_newer_snapshots_are_made(tmp_path: Path) -> None:
    async with stores(tmp_path, count=1) as cluster:
        store = await cluster.leader()
        made = (await store.local_api.make_backup()).result
        await store.set("a", b"1")
        opened = store.local_api._opened
        newer = await opened.machine.copy()

        assert newer.index > made.index
        found = await store.local_api.read_backup(0, made.size + 1)
        assert found is not None
        assert (found[0], len(found[1])) == (made, made.size)
        assert await opened.store.read_copy(newer, 0, 10)


def test_a_file_of_the_first_format_is_restored(tmp_path: Path) -> None:
    identity = restore_backup(GOLDEN, tmp_path / "new", "n1")

    found = inspect(tmp_path / "new")
    holds = found.holds
    assert (holds.node_id, holds.cluster_id) == ("n1", identity.cluster_id)
    assert holds.last_applied > INDEXES_SKIPPED
    assert (found.keys, found.sessions) == (2, 0)
    assert restore_backup(GOLDEN, tmp_path / "other", "n1").cluster_id != identity.cluster_id


@pytest.mark.anyio
async def test_a_restored_node_continues_above_all_old_indexes(tmp_path: Path) -> None:
    await anyio.to_thread.run_sync(restore_backup, GOLDEN, tmp_path / "new", "n2")

    async with RaftStore.open(tmp_path / "new") as store:
        await store.leader_known()
        a, b = await store.get("a"), await store.get("b")
        assert a.index > INDEXES_SKIPPED + 5
        assert (a.value, a.version) == (b"2", 2)
        assert (b.value, b.version, b.index) == (b"3", 1, a.index + 1)
        changed = await store.set("a", b"4")
        assert changed.version == 3
        assert await store.register_session() > changed.index > b.index
        assert not store.local_api._node.has_left("n1")


@pytest.mark.long
@pytest.mark.anyio
async def test_two_clusters_restored_from_one_backup_never_share_a_session_id(
    tmp_path: Path,
) -> None:
    """A client of the abandoned first cluster may still be running when the second one starts."""
    given = []
    for name in ("first", "second"):
        await anyio.to_thread.run_sync(restore_backup, GOLDEN, tmp_path / name, "n1")
        async with RaftStore.open(tmp_path / name) as store:
            await store.leader_known()
            given.append(await store.register_session())
    assert given[0] < given[1]


def refused(file: Path, data_dir: Path) -> str:
    """Assert that restoring *file* fails and writes nothing, and return the reason."""
    with pytest.raises(BackupUnusable) as refusal:
        restore_backup(file, data_dir)
    assert not data_dir.exists()
    return refusal.value.why


@pytest.mark.long
def test_any_damage_is_refused_before_anything_is_written(tmp_path: Path) -> None:
    whole, file = GOLDEN.read_bytes(), tmp_path / "file"
    damaged = [whole[:size] for size in range(len(whole))]
    damaged += [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :] for at in range(len(whole))]
    for data in (*damaged, whole + b"\0"):
        file.write_bytes(data)
        assert refused(file, tmp_path / "new")


def test_a_newer_format_is_refused_and_the_error_names_both_versions(tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_bytes(GOLDEN.read_bytes().replace(b"backup\n\0\0\0\1", b"backup\n\0\0\0\2"))

    assert "format version is 2, but only 1 is supported" in refused(file, tmp_path / "new")


def test_a_missing_file_is_refused(tmp_path: Path) -> None:
    assert refused(tmp_path / "missing", tmp_path / "new") == "No such file or directory"


@pytest.fixture(params=["backup", "survivor"])
def restore(request, tmp_path):
    """A function that restores two keys into a directory."""
    if request.param == "backup":
        return partial(restore_backup, GOLDEN)
    restore_backup(GOLDEN, tmp_path / "survivor")
    return partial(restore_survivor, tmp_path / "survivor")


def test_a_restore_stays_inside_its_volume_and_leaves_other_files_alone(tmp_path, restore):
    volume = tmp_path / "mounts" / "volume"
    (volume / "lost+found").mkdir(parents=True)
    (volume / "note").write_text("mine")
    os.utime(volume.parent, (1, 1))
    assert find_identity(volume) is None

    assert restore(volume) == find_identity(volume)

    assert inspect(volume).files.keys() == {"lost+found", "note", DATABASE, IDENTITY, LOCK}
    assert volume.parent.stat().st_mtime == 1


@pytest.mark.long
def test_no_part_of_a_node_is_overwritten_or_mistaken_for_an_empty_directory(tmp_path, restore):
    contents(tmp_path / "node")
    whole = read_files(tmp_path / "node")
    assert whole.keys() == {DATABASE, WAL, IDENTITY}
    for names in chain.from_iterable(combinations(whole, count) for count in (1, 2, 3)):
        files = {name: whole[name] for name in names}
        node = write_files(files, tmp_path / "node")
        with pytest.raises(ConfigurationInvalid, match="is not empty"):
            restore(node)
        with suppress(StorageCorrupt):
            assert find_identity(node) is not None
        assert read_files(node) == files


@pytest.mark.full
def test_a_killed_restore_is_complete_or_blocks_a_start_until_it_is_repeated(tmp_path, restore):
    node, images = tmp_path / "node", {}
    node.mkdir()

    def copy(*_):
        names = frozenset(node.rglob("*"))
        if names - {node / LOCK} and names not in images:
            images[names] = shutil.copytree(node, tmp_path / str(len(images)))

    with hooked(copy):
        restore(node)
    assert {(image / DATABASE).exists() for image in images.values()} == {False, True}
    for image in images.values():
        if not (image / DATABASE).exists():
            for start in (find_identity, contents):
                with pytest.raises(ConfigurationInvalid, match="was interrupted"):
                    start(image)
            restore_backup(GOLDEN, image)
            assert not (image / RESTORING).exists()
        assert find_identity(image) is not None
        assert inspect(image).keys == 2


@pytest.mark.parametrize("name", ["entries-lost.txt", "other-cluster.txt", "diverged.json"])
def test_a_restored_node_does_not_inherit_the_evidence_against_another(tmp_path, name):
    (tmp_path / name).touch()
    with pytest.raises(ConfigurationInvalid, match=f"{name} is left from another node"):
        restore_backup(GOLDEN, tmp_path)
    assert [file.name for file in tmp_path.iterdir()] == [name]


@pytest.mark.anyio
async def test_a_node_starts_once_the_restored_database_is_in_place(tmp_path: Path) -> None:
    await anyio.to_thread.run_sync(restore_backup, GOLDEN, tmp_path)
    (tmp_path / IDENTITY).unlink()
    async with RaftStore.open(tmp_path, create=False) as store:
        await store.leader_known()
        assert (await store.get("a")).value == b"2"


def test_a_directory_in_which_a_node_is_starting_is_left_alone(tmp_path: Path) -> None:
    directory = DataDirectory.claim(tmp_path)
    with pytest.raises(DataDirLocked):
        restore_backup(GOLDEN, tmp_path)
    directory.release()
    assert [file.name for file in tmp_path.iterdir()] == [LOCK]


def test_a_survivor_is_not_copied_into_itself(tmp_path: Path) -> None:
    restore_backup(GOLDEN, tmp_path / "old", "n1")
    before = inspect(tmp_path / "old")
    with pytest.raises(ConfigurationInvalid, match="copied into itself"):
        restore_survivor(tmp_path / "old", tmp_path / "old" / "new", "n1")
    assert inspect(tmp_path / "old") == before


@pytest.mark.long
@pytest.mark.anyio
async def test_a_survivor_that_was_stopped_during_an_install_restores_the_received_snapshot(
    tmp_path: Path,
) -> None:
    with GOLDEN.open("rb") as stream:
        backup, _ = read_backup(stream)
    copy, survivor = backup.copy, tmp_path / "survivor"
    snapshot = Snapshot(copy.index, backup.term, Configuration.of({"n1": "a:1", "n2": "b:1"}))
    store, _ = await open_sqlite(survivor, found=Founding("n2", backup.cluster_id, None))
    await store.stage(snapshot, copy)
    await store.stage_bytes(0, GOLDEN.read_bytes()[-copy.size :])
    await store.finish_staged()
    vote = Vote(backup.term, None)
    await store.write([Persist(1, vote=vote, snapshot=snapshot, base=snapshot.id)])
    await store.close()
    assert inspect(survivor).holds.last_applied == 0

    await anyio.to_thread.run_sync(restore_survivor, survivor, tmp_path / "new", "n1")

    assert inspect(tmp_path / "new").keys == 2
