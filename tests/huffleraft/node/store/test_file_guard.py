"""A store acknowledges no write to files that another program has taken away or overwritten."""

from __future__ import annotations

import errno
import fcntl
import os
import shutil
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry
from huffleraft.core.types import Vote
from huffleraft.errors import DataDirLocked, StorageCorrupt, StorageFailed, StorageFull
from huffleraft.node.store import file_guard, writer
from huffleraft.node.store.database import CHECKPOINT_FRAMES
from huffleraft.node.store.directory import DATABASE, LOCK, WAL
from huffleraft.node.store.snapshots.files import INCOMING, PART
from huffleraft.node.store.snapshots.format import STAGED_MAGIC
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.directories import contents, in_memory
from tests.huffleraft.node.store.strategies import FOUNDING, commands
from tests.huffleraft.node.store.system_calls import hooked, refusing
from tests.support.seed import SEED

pytestmark = pytest.mark.anyio

Change = Callable[[Path], object]


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture
def node() -> Iterator[Path]:
    """The path of a data directory, two levels below a temporary folder."""
    with TemporaryDirectory(dir=in_memory()) as name:
        yield Path(name) / "parent" / "node"


async def append(store: SqliteStore, index: int) -> None:
    await store.write((Persist(index, entries=commands(index, 1)),))


async def started(node: Path) -> SqliteStore:
    """Open a store that has acknowledged entries up to 5, and copy it to `old` after entry 2."""
    store, _ = await open_sqlite(node, found=FOUNDING)
    store._writer.on_idle = lambda: False
    await append(store, 2)
    shutil.copytree(node, node.with_name("old"))
    for index in (3, 4, 5):
        await append(store, index)
    return store


def last_index(node: Path) -> int:
    return contents(node)[0].entries[-1].index


def files_in(path: Path) -> dict[str, bytes]:
    return {one.name: one.read_bytes() for one in path.iterdir() if one.is_file()}


def pass_a_tick(folder: Path) -> None:
    """Touch *folder* until the file system's clock has advanced."""
    folder.touch()
    before = folder.stat().st_ctime_ns
    while folder.stat().st_ctime_ns == before:
        folder.touch()


def delete(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink()


def rename(path: Path) -> None:
    path.rename(f"{path}.moved")


def replace(path: Path) -> None:
    rename(path)
    (shutil.copytree if Path(f"{path}.moved").is_dir() else shutil.copy2)(f"{path}.moved", path)


@pytest.mark.long
@pytest.mark.parametrize("change", [delete, replace])
@pytest.mark.parametrize("name", [f"node/{DATABASE}", f"node/{WAL}", "node", ""])
async def test_the_first_write_after_a_file_was_deleted_or_replaced_fails(
    change: Change, name: str, node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_guard, "_THOROUGH_EVERY", 3600)
    monkeypatch.setattr(file_guard, "time_ns", lambda: 0)  # the directory changed long ago
    store = await started(node)
    pass_a_tick(node.parents[1])
    change(node.parent / name)
    with pytest.raises(StorageFailed, match=r"was (deleted or moved|replaced) while the node was"):
        await store.write((Persist(6, vote=Vote(2, "n2")),))
    await store.close()


@pytest.mark.parametrize(
    "name", [f"node/{DATABASE}", f"node/{WAL}", "node", pytest.param("", marks=pytest.mark.long)]
)
async def test_a_write_waits_until_a_moved_file_is_back(name, node, monkeypatch):
    def wait(_):
        waits.append(store._guard.path_error)
        if len(waits) == 3:
            Path(f"{path}.moved").rename(path)

    monkeypatch.setattr(file_guard, "sleep", wait)
    store, path, waits = await started(node), node.parent / name, []
    rename(path)
    await append(store, 6)
    assert len(waits) == 3, "write-held: the write was acknowledged while its file had no name"
    assert "No such file" in waits[0]
    assert store._guard.path_error is None
    await store.close()
    assert last_index(node) == 6


@pytest.mark.parametrize(
    "change, message",
    [
        (delete, "was deleted"),
        (lambda moved: shutil.copytree(moved, moved.with_name("node")), "was replaced"),
        (lambda moved: os.truncate(moved / WAL, 0), "was truncated"),
    ],
)
async def test_a_waiting_write_fails_if_the_files_change_meanwhile(
    change, message, node, monkeypatch
):
    monkeypatch.setattr(file_guard, "sleep", lambda _: change(Path(f"{node}.moved")))
    store = await started(node)
    rename(node)
    with pytest.raises(StorageFailed, match=message):
        await append(store, 6)
    await store.close()


async def use_every_path(store: SqliteStore) -> None:
    def use_snapshot_files():
        files.create(PART)
        files.append(PART, STAGED_MAGIC, durable=True)
        files.rename(PART, INCOMING)
        assert files.exists(INCOMING)
        with files.reading(INCOMING) as file:
            assert file.read() == STAGED_MAGIC
        files.remove(INCOMING)
        assert not files.exists(INCOMING)

    files = store._files
    await store._run(use_snapshot_files)
    await store._run(store._maintenance._checkpoint_and_vacuum)
    await store.disk_use()


@pytest.mark.long
@pytest.mark.parametrize("fault", ["moved", "forbidden"])
async def test_a_path_may_fail_before_any_system_call(fault, node, monkeypatch):
    """Root is never refused, so the refusals are injected."""

    def before_call(name, _):
        nonlocal calls_left, is_failing
        if threading.current_thread() is not store._writer._thread:
            return
        calls_left -= 1
        if calls_left == 0:
            is_failing = True
            if fault == "moved":
                rename(node)
        if is_failing and fault == "forbidden" and name.startswith(("open", "os.")):
            raise PermissionError(errno.EACCES, "Permission denied", str(node))

    def repair(_):
        nonlocal is_failing
        if is_failing and fault == "moved":
            Path(f"{node}.moved").rename(node)
        is_failing = False

    monkeypatch.setattr(file_guard, "sleep", repair)
    store, index, calls_left, is_failing = await started(node), 5, 0, False
    store._writer.on_quiet = lambda: None
    while calls_left <= 0:
        index += 1
        await store.write((Persist(index, entries=(Entry(1, index, bytes(9_000)),)),))
        calls_left = index - 5
        with hooked(before_call):
            await use_every_path(store)
        repair(0)
    await store.close()
    assert last_index(node) == index > 15


async def test_a_file_missing_from_a_directory_that_has_not_moved_is_not_waited_for(node):
    store = await started(node)
    with pytest.raises(FileNotFoundError):
        await store._writer.run(lambda: store._guard.retrying((node / "missing").stat))
    await store.close()


async def test_a_change_in_the_same_tick_as_the_last_one_is_noticed(
    node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stat = os.stat
    frozen = stat(node.parents[1])
    monkeypatch.setattr(file_guard, "_THOROUGH_EVERY", 3600)
    monkeypatch.setattr(file_guard, "time_ns", lambda: frozen.st_ctime_ns + 4_000_000)
    monkeypatch.setattr(
        os, "stat", lambda at, **how: frozen if at == str(node) else stat(at, **how)
    )
    store = await started(node)
    delete(node / WAL)
    with pytest.raises(StorageFailed, match=f"{WAL} was deleted"):
        await append(store, 6)
    await store.close()


async def test_a_commit_to_an_unchanged_directory_costs_one_stat(
    node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_guard, "_THOROUGH_EVERY", 3600)
    monkeypatch.setattr(file_guard, "time_ns", lambda: 0)
    store = await started(node)
    paths, stat = [], os.stat
    with monkeypatch.context() as system:
        system.setattr(os, "stat", lambda at, **how: paths.append(at) or stat(at, **how))
        await append(store, 6)
    await store.close()
    assert paths == [str(node)]


@pytest.mark.long
@pytest.mark.parametrize(
    "change", [delete, rename, lambda wal: (wal.parents[1] / "old" / WAL).replace(wal)]
)
async def test_the_writes_in_a_log_that_was_deleted_renamed_or_replaced_are_saved(
    change: Change, node: Path
) -> None:
    store = await started(node)
    change(node / WAL)
    await store.close()
    assert last_index(node) == 5


@pytest.mark.parametrize("name", [f"node/{DATABASE}", "node"])
async def test_nothing_is_lost_if_a_moved_file_is_put_back(name: str, node: Path) -> None:
    store = await started(node)
    path = node.parent / name
    rename(path)
    await store.close()
    shutil.move(f"{path}.moved", path)
    assert last_index(shutil.copytree(node, node.with_name("restarted"))) == 5


async def test_another_directory_that_took_over_the_path_is_not_modified(node: Path) -> None:
    store = await started(node)
    rename(node)
    node.with_name("old").rename(node)
    before = files_in(node)
    store._database._frames = CHECKPOINT_FRAMES
    await store._writer.run(store._maintenance.checkpoint_if_due)
    await store.close()
    assert files_in(node) == before


@pytest.mark.long
@pytest.mark.parametrize(
    "change",
    [
        lambda node: shutil.copyfile(node.with_name("old") / WAL, node / WAL),
        lambda node: shutil.copytree(node.with_name("old"), node, dirs_exist_ok=True),
        lambda node: os.truncate(node / WAL, 0),
        lambda node: os.truncate(node / DATABASE, 0),
    ],
)
@pytest.mark.parametrize("seconds", [0, 3600], ids=["after a commit", "before a checkpoint"])
async def test_a_file_that_is_overwritten_in_place_is_noticed_and_never_checkpointed(
    change: Change, seconds: int, node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_guard, "_THOROUGH_EVERY", seconds)
    store = await started(node)
    change(node)
    database = (node / DATABASE).read_bytes()
    store._database._frames = CHECKPOINT_FRAMES
    with suppress(StorageFailed):
        await append(store, 6)
        assert seconds
    with pytest.raises(StorageFailed, match="overwritten while the node was running"):
        await append(store, 7)
    await store.close()
    assert (node / DATABASE).read_bytes() == database


async def test_a_log_that_is_truncated_to_free_space_on_a_full_disk_is_noticed(
    node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_guard, "_THOROUGH_EVERY", 0)
    store = await started(node)
    with refusing(errno.ENOSPC, node / WAL), pytest.raises(StorageFull):
        await append(store, 6)
    os.truncate(node / WAL, 0)
    with pytest.raises(StorageFailed, match="was truncated"):
        await store._run(store._guard.check)
    await store.close()


async def test_the_gaps_that_a_rolled_back_transaction_leaves_do_not_stop_a_store(
    node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Once a transaction has written a page twice, its later frames lack salts until it commits."""

    def roll_back(cache_pages: int, size: int) -> None:
        store._database.pragma(f"cache_size={cache_pages}")
        with suppress(InterruptedError), store._database.transaction(frames=0) as connection:
            connection.exec_driver_sql(f"CREATE TABLE filler AS SELECT zeroblob({size})")
            raise InterruptedError

    monkeypatch.setattr(file_guard, "_THOROUGH_EVERY", 0)
    store = await started(node)
    await store._run(lambda: roll_back(cache_pages=50, size=600_000))
    await store._run(lambda: roll_back(cache_pages=1, size=100_000))
    log = (node / WAL).read_bytes()
    salts = [log[at : at + 8] for at in range(40, len(log), 4120)]
    assert log[16:24] in salts[salts.index(bytes(8)) :]
    await append(store, 6)
    await store.close()
    assert last_index(node) == 6


async def test_a_truncated_log_is_refused_at_the_next_start(node: Path) -> None:
    store = await started(node)
    os.truncate(node / WAL, 0)
    await store.close()
    with pytest.raises(StorageCorrupt, match=WAL):
        contents(node)


@pytest.mark.parametrize("anyio_backend", ["asyncio", "trio"])
async def test_an_idle_store_reports_that_its_files_are_gone(
    node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer, "_QUIET_EVERY", 0.001)
    store, errors, failed = await started(node), [], anyio.Event()
    store.on_failure = lambda error: (errors.append(error), failed.set())
    delete(node)
    with anyio.fail_after(10):
        await failed.wait()
    await store.close()
    assert "was deleted or moved" in str(errors[0])


@pytest.mark.long
async def test_harmless_changes_and_failed_writes_do_not_stop_a_store(
    node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_space(*_: object) -> None:
        if rng.random() < 0.02:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    rng, last = Random(SEED), 5
    monkeypatch.setattr(file_guard, "_THOROUGH_EVERY", 0)
    monkeypatch.chdir(node.parents[1])
    store = await started(Path("parent/node"))
    monkeypatch.chdir(node)
    for name in (DATABASE, WAL):
        (node / name).touch()
        (node / name).chmod(0o600)
        os.link(node / name, node / f"{name}.link")
    for _ in range(60):
        entry = Entry(1, last + 1, bytes(rng.choice((10, 10, 5_000, 300_000))))
        refuses = rng.random() < 0.3
        with (
            suppress(StorageFull),
            hooked(lambda name, _, on=refuses: no_space() if on and "write" in name else None),
        ):
            await store.write((Persist(1, entries=(entry,)),))
            last += 1
    await store.close()
    assert last_index(node) == last


# The lock on the database.

needs_descriptor_locks = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has them")

READER = "import sqlite3, sys; sqlite3.connect(sys.argv[1], timeout=0).execute('SELECT * FROM kv')"


def read_in_another_process(node: Path) -> str:
    """Return the error output of a program that reads the database."""
    command = [sys.executable, "-S", "-c", READER, node / DATABASE]
    return subprocess.run(command, capture_output=True, text=True, check=False).stderr


@needs_descriptor_locks
async def test_other_connections_stay_locked_out_after_the_directory_was_copied(node: Path) -> None:
    store = await started(node)
    assert "database is locked" in read_in_another_process(node)
    with (
        closing(sqlite3.connect(node / DATABASE, timeout=0)) as connection,
        pytest.raises(sqlite3.OperationalError, match="database is locked"),
    ):
        connection.execute("SELECT * FROM kv")
    await append(store, 6)
    assert last_index(shutil.copytree(node, node.with_name("killed"))) == 6
    await store.close()
    assert not read_in_another_process(node)


@needs_descriptor_locks
async def test_a_second_store_is_refused_even_if_the_lock_file_was_deleted(node: Path) -> None:
    store = await started(node)
    delete(node / LOCK)
    with pytest.raises(DataDirLocked):
        await open_sqlite(node)
    await append(store, 6)
    await store.close()
    assert last_index(node) == 6


async def test_without_descriptor_locks_the_write_after_another_reader_fails(
    node: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(fcntl, "F_OFD_SETLK", raising=False)
    store, _ = await open_sqlite(node, found=FOUNDING)
    await append(store, 2)
    assert "database is locked" in read_in_another_process(node)
    (node / DATABASE).read_bytes()
    assert not read_in_another_process(node)
    with pytest.raises(StorageFailed, match=f"{WAL} was deleted"):
        await append(store, 3)
    await store.close()
    assert last_index(shutil.copytree(node, node.with_name("copy"))) == 2
