"""A database behind a symbolic link is checked and recovered like any other."""

import errno
import os
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import Mock

import pytest

from huffleraft.errors import StorageCorrupt, StorageFull
from huffleraft.node.store import disk_use
from huffleraft.node.store.database import Database
from huffleraft.node.store.directory import DATABASE, WAL, DataDirectory
from huffleraft.node.store.inspection import inspect
from tests.huffleraft.node.store.directories import contents, crashed, flip, in_memory, size

pytestmark = pytest.mark.long


@pytest.fixture
def target():
    """A folder on another file system, if this machine has one."""
    with TemporaryDirectory(dir=in_memory()) as folder:
        yield Path(folder).resolve()


@pytest.fixture
def node(tmp_path, target):
    """A killed node's directory, whose database is a link to the file `big` in *target*."""
    crashed(tmp_path)
    path = tmp_path / "image"
    for old, new in ((DATABASE, "big"), (WAL, "big-wal")):
        (target / new).write_bytes((path / old).read_bytes())
        (path / old).unlink()
    (path / DATABASE).symlink_to(os.path.relpath(target / "big", path))
    return path


def test_damage_is_refused(node, target):
    flip(target, "big-wal", 32 + 8 * 4120 + 2000, 0)
    for read in (inspect, contents):
        with pytest.raises(StorageCorrupt, match="big-wal is damaged"):
            read(node)


def test_a_log_that_was_not_moved_with_the_database_is_reported_missing(node, target):
    (node / WAL).write_bytes((target / "big-wal").read_bytes())
    (target / "big-wal").unlink()
    with pytest.raises(StorageCorrupt, match="missing or empty"):
        contents(node)


def test_a_stale_log_beside_the_link_is_ignored(node, target):
    (node / WAL).write_bytes(b"stale" * 2000)
    found = inspect(node)
    assert found.files["big-wal"] == size(target, "big-wal")
    assert found.holds.entries[-1].index == contents(node)[0].entries[-1].index == 959
    assert size(node, WAL) == 10_000


def test_a_dangling_link_is_refused_and_creates_nothing(node, target):
    (target / "big").unlink()
    with pytest.raises(StorageCorrupt, match="missing or empty"):
        contents(node)
    assert [one.name for one in target.iterdir()] == ["big-wal"]


def test_the_log_is_kept_and_synced_beside_the_target(node, target, monkeypatch):
    synced = []
    monkeypatch.setattr("huffleraft.node.store.directory.sync", synced.append)
    directory = DataDirectory.claim(node)
    directory.keep_wal()
    directory.release()
    assert (target / "big-wal.kept").samefile(target / "big-wal")
    assert target in synced
    Database(node / DATABASE).close()
    assert inspect(node).holds.entries[-1].index == 959
    assert contents(node)[0].entries[-1].index == 959
    assert not (target / "big-wal.kept").exists()


def test_an_exceeded_quota_is_recognized(node, monkeypatch):
    database = Database(node / DATABASE)
    monkeypatch.setattr("os.pwrite", Mock(side_effect=OSError(errno.EDQUOT, "")))
    error = Mock(orig=Mock(sqlite_errorcode=next(iter(database._refused))))
    full = database._storage_full(error)
    database.close()
    assert isinstance(full, StorageFull)


def test_disk_use_measures_the_targets_of_the_links(node, target):
    sizes = disk_use.FileSizes(node).latest
    assert (sizes["database"], sizes["write_ahead_log"]) == (
        size(target, "big"),
        size(target, "big-wal"),
    )
