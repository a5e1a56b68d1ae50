"""A data directory has one owning process, and must be writable."""

from __future__ import annotations

import errno
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from huffleraft.errors import DataDirLocked, DataDirUnwritable
from huffleraft.node.store.database import Database
from huffleraft.node.store.directory import (
    DATABASE,
    IDENTITY,
    KEPT_WAL,
    LOCK,
    DataDirectory,
)
from huffleraft.node.store.identity import Identity, read_identity, write_identity
from tests.support.descriptors import path_of

NOBODY = 65534


@pytest.mark.long
def test_a_directory_in_use_by_another_process_is_refused_with_its_pid(tmp_path: Path) -> None:
    hold = (
        "import sys; from pathlib import Path; "
        "from huffleraft.node.store.directory import DataDirectory; "
        "DataDirectory.claim(Path(sys.argv[1])); print('held', flush=True); sys.stdin.read()"
    )
    command = [sys.executable, "-c", hold, str(tmp_path)]
    root = Path(__file__).parents[4]
    with subprocess.Popen(
        command, cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as holder:
        assert holder.stdout is not None
        assert holder.stdout.readline() == "held\n"
        with pytest.raises(DataDirLocked, match=f"in use by process {holder.pid}, and") as refused:
            DataDirectory.claim(tmp_path)
        assert refused.value.pid == holder.pid
        holder.kill()
    DataDirectory.claim(tmp_path).release()


def test_a_lock_whose_owner_cannot_be_read_still_locks(tmp_path: Path) -> None:
    directory = DataDirectory.claim(tmp_path)
    (tmp_path / LOCK).write_text("who?")
    with pytest.raises(DataDirLocked, match="in use by another process"):
        DataDirectory.claim(tmp_path)
    directory.release()


def test_sqlite_holds_its_own_lock(tmp_path: Path) -> None:
    directory = DataDirectory.claim(tmp_path)
    first = Database(directory.database)
    with pytest.raises(DataDirLocked):
        Database(directory.database)
    first.close()
    Database(directory.database).close()
    directory.release()


def test_a_new_directory_is_private_to_its_owner(tmp_path: Path) -> None:
    DataDirectory.claim(tmp_path / "data" / "n1").release()
    assert (tmp_path / "data" / "n1").stat().st_mode & 0o777 == 0o700
    assert (tmp_path / "data").stat().st_mode & 0o777 != 0o700


def test_a_file_in_the_place_of_the_directory_is_refused(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("not a directory")
    for path in (tmp_path / "file", tmp_path / "file" / "below"):
        with pytest.raises(DataDirUnwritable, match="cannot be used as a data directory"):
            DataDirectory.claim(path)


@pytest.fixture
def inaccessible_parent() -> Iterator[Path]:
    """A directory that this process can traverse, but neither read nor write."""
    with TemporaryDirectory() as name:
        place = Path(name)
        (place / "ours").mkdir()
        place.chmod(0o111)
        if os.geteuid() != 0:
            yield place
        else:  # root can write anywhere, so switch to another user
            os.chown(place / "ours", NOBODY, NOBODY)
            os.seteuid(NOBODY)
            yield place
            os.seteuid(0)
        place.chmod(0o700)


def test_an_unwritable_directory_is_refused(inaccessible_parent: Path) -> None:
    for path in (inaccessible_parent, inaccessible_parent / "node"):
        with pytest.raises(DataDirUnwritable, match="Permission denied; use a directory"):
            DataDirectory.claim(path)


def test_a_writable_directory_inside_an_inaccessible_one_is_accepted(
    inaccessible_parent: Path,
) -> None:
    directory = DataDirectory.claim(inaccessible_parent / "ours")
    write_identity(directory, Identity("n1", "cluster"))
    directory.release()
    assert read_identity(inaccessible_parent / "ours") == Identity("n1", "cluster")


def test_an_unreadable_identity_is_not_treated_as_missing(tmp_path: Path) -> None:
    (tmp_path / IDENTITY).mkdir()
    with pytest.raises(DataDirUnwritable, match="Is a directory"):
        read_identity(tmp_path)


def test_a_failed_claim_releases_the_lock(tmp_path: Path) -> None:
    (tmp_path / DATABASE).mkdir()
    with pytest.raises(DataDirUnwritable):
        DataDirectory.claim(tmp_path)
    (tmp_path / DATABASE).rmdir()
    DataDirectory.claim(tmp_path).release()


def test_a_file_system_without_locks_is_not_reported_as_a_lock_held_by_another_process(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_locks(*_: object) -> None:
        raise OSError(errno.ENOLCK, os.strerror(errno.ENOLCK))

    monkeypatch.setattr("fcntl.flock", no_locks)
    with pytest.raises(DataDirUnwritable, match="No locks available"):
        DataDirectory.claim(tmp_path)


@pytest.mark.parametrize("has_hard_links", [True, False])
def test_a_log_is_kept_while_its_connection_closes(
    tmp_path: Path, has_hard_links: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_links(*_: object) -> None:
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))

    if not has_hard_links:
        monkeypatch.setattr("os.link", no_links)
    directory = DataDirectory.claim(tmp_path)
    directory.keep_wal()  # there is no log yet
    directory.restore_wal()
    assert not directory.wal.exists()

    for closing_removes_it in (True, False):
        directory.wal.write_bytes(b"what was acknowledged")
        directory.keep_wal()
        if closing_removes_it:
            directory.wal.unlink()
        directory.restore_wal()
        assert directory.wal.read_bytes() == b"what was acknowledged"
        assert not (tmp_path / KEPT_WAL).exists()
    directory.release()


def test_an_identity_is_read_as_it_was_written(tmp_path: Path) -> None:
    directory = DataDirectory.claim(tmp_path)
    identity = Identity("n1", 'a cluster with "quotes", ä and \\')
    write_identity(directory, identity)
    assert read_identity(tmp_path) == identity
    directory.release()


def test_the_parent_of_every_new_directory_is_synced(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced = []

    def fsync(opened: int) -> None:
        synced.append(path_of(opened, tmp_path))

    monkeypatch.setattr("os.fsync", fsync)
    monkeypatch.chdir(tmp_path)
    DataDirectory.claim(Path("a/b/c")).release()
    assert synced == [tmp_path, tmp_path / "a", tmp_path / "a/b"]
