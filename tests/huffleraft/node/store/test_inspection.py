"""Inspection reads and verifies a stopped node's directory without changing it."""

from __future__ import annotations

import fcntl
import hashlib
import os
import struct
from pathlib import Path

import pytest

from huffleraft.errors import ConfigurationInvalid, DataDirLocked, StorageCorrupt
from huffleraft.node.store import wal, wal_checksums
from huffleraft.node.store.directory import DATABASE, IDENTITY, KEPT_WAL, LOCK, WAL, DataDirectory
from huffleraft.node.store.inspection import inspect
from tests.huffleraft.node.store import directories
from tests.huffleraft.node.store.directories import contents, copy, flip


@pytest.fixture(scope="module")
def crashed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("crashed")
    directories.crashed(path)
    return path / "image"


@pytest.fixture(scope="module")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("closed")
    directories.closed(path)
    return path / "image"


def fingerprint(path: Path) -> dict[str, tuple[int, int, str]]:
    """Return the name, inode, modification time and hash of each file, and of the directory."""
    files = {
        one.name: (one.stat().st_ino, one.stat().st_mtime_ns, _digest(one))
        for one in path.iterdir()
    }
    return {**files, ".": (path.stat().st_ino, path.stat().st_mtime_ns, "")}


def _digest(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


@pytest.mark.long
@pytest.mark.parametrize("kind", ["crashed", "closed"])
def test_inspection_reports_what_a_start_would_find_and_changes_nothing(
    kind: str, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    path = copy(request.getfixturevalue(kind), tmp_path / "node")
    before = fingerprint(path)

    found = inspect(path)

    assert fingerprint(path) == before
    started, digest = contents(path)
    assert found.holds.entries == started.entries
    assert found.holds.vote == started.vote
    assert found.holds.last_applied == started.last_applied
    assert found.holds.boot == started.boot - 1
    assert found.state_hash == digest
    assert (found.keys, found.sessions) == (100, 1)


def test_inspection_keeps_a_log_that_has_no_commit(crashed: Path, tmp_path: Path) -> None:
    """Its first transaction is torn after a complete frame, so SQLite would delete this log."""
    path = copy(crashed, tmp_path / "node")
    remove_commit(path / WAL)
    scan = wal.scan(path / WAL)
    assert (scan.good, scan.frames) == (1, 1)
    before = fingerprint(path)

    inspect(path)

    assert fingerprint(path) == before


def remove_commit(log: Path) -> None:
    """Truncate the log after its first frame, and clear that frame's commit marker."""
    raw = log.read_bytes()[: 32 + 4120]
    words = ">" if raw[3] & 1 else "<"
    seed = struct.unpack(">2I", raw[24:32])
    header, page = raw[32:36] + bytes(4), raw[56:]
    stored = wal_checksums.checksum_words(words, header + page, (seed[0], seed[1]))
    log.write_bytes(raw[:32] + header + raw[40:48] + struct.pack(">2I", *stored) + page)


def test_a_directory_in_use_is_refused_with_the_pid_of_its_owner(
    crashed: Path, tmp_path: Path
) -> None:
    path = copy(crashed, tmp_path / "node")
    owner = DataDirectory.claim(path)
    before = fingerprint(path)
    try:
        with pytest.raises(DataDirLocked, match=f"in use by process {os.getpid()}"):
            inspect(path)
    finally:
        owner.release()
    assert fingerprint(path) == before


def test_inspections_can_run_concurrently_and_keep_a_node_from_starting(
    crashed: Path, tmp_path: Path
) -> None:
    path = copy(crashed, tmp_path / "node")
    with (path / LOCK).open("rb") as other:
        fcntl.flock(other, fcntl.LOCK_SH)
        inspect(path)
        with pytest.raises(DataDirLocked):
            DataDirectory.claim(path)


@pytest.mark.parametrize("file,offset", [(WAL, 32 + 4120 + 99), (DATABASE, 3), (IDENTITY, 30)])
def test_damage_is_refused_with_the_same_error_as_at_startup(
    file: str, offset: int, crashed: Path, tmp_path: Path
) -> None:
    path = copy(crashed, tmp_path / "node")
    flip(path, file, offset, 3)
    before = fingerprint(path)

    with pytest.raises(StorageCorrupt) as refused:
        inspect(path)

    assert fingerprint(path) == before
    with pytest.raises(StorageCorrupt) as at_start:
        contents(path)
    assert str(refused.value) == str(at_start.value)


def test_a_path_that_is_not_a_data_directory_is_refused(tmp_path: Path) -> None:
    for path in (tmp_path, tmp_path / "missing"):
        with pytest.raises(ConfigurationInvalid, match="is not a node's data directory"):
            inspect(path)
    assert not list(tmp_path.iterdir())


def test_a_kept_log_that_was_never_merged_is_refused_as_at_startup(
    crashed: Path, tmp_path: Path
) -> None:
    path = copy(crashed, tmp_path / "node")
    (path / WAL).rename(path / KEPT_WAL)

    with pytest.raises(StorageCorrupt, match="they differ from"):
        inspect(path)
