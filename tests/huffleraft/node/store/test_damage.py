"""Damaged data is never served, and the error reports where the damage is."""

from __future__ import annotations

import os
import random
import re
import sqlite3
from pathlib import Path

import anyio
import pytest

from huffleraft.errors import HuffleraftError, IdentityMismatch, SchemaNewer, StorageCorrupt
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store import wal
from huffleraft.node.store.directory import (
    DATABASE,
    IDENTITY,
    KEPT_WAL,
    WAL,
    DataDirectory,
)
from huffleraft.node.store.identity import Founding, read_identity
from huffleraft.node.store.recovery import open_directory
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store import directories
from tests.huffleraft.node.store.directories import contents, copy, flip, size
from tests.support.seed import SEED


@pytest.fixture(scope="module")
def crash_image(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("crashed")
    directories.crashed(path)
    return path / "image"


@pytest.fixture(scope="module")
def restart_image(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("restarted")
    directories.crashed(path, restarted_log=True)
    return path / "image"


@pytest.fixture(scope="module")
def closed_image(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("closed")
    directories.closed(path)
    return path / "image"


@pytest.mark.long
def test_undamaged_images_can_be_opened_repeatedly(
    crash_image: Path, restart_image: Path, closed_image: Path, tmp_path: Path
) -> None:
    for image in (crash_image, restart_image, closed_image):
        path = copy(image, tmp_path / "node")
        first, second = contents(path), contents(path)
        assert first[0].boot + 1 == second[0].boot
        assert first[1] == second[1]
        assert first[0].entries == second[0].entries


# The write-ahead log.


def wal_places(image: Path) -> list[tuple[int, int]]:
    """Return the (offset, bit) pairs to flip: every byte of three headers, and random others.

    They exclude the last frame, which changes no data, and the header before it, which shows that
    the last frame is only padding.
    """
    rng = random.Random(SEED)
    frames = (size(image, WAL) - 32) // 4120
    headers = [range(32)]
    headers += [range(32 + n * 4120, 32 + n * 4120 + 24) for n in (0, frames // 2)]
    offsets = [offset for header in headers for offset in header]
    last_page = 32 + (frames - 2) * 4120 + 24
    offsets += [rng.randrange(last_page - 24) for _ in range(200)]
    offsets += [rng.randrange(last_page, last_page + 4096) for _ in range(50)]
    return [(offset, rng.randrange(8)) for offset in offsets]


@pytest.mark.long
def test_every_flipped_bit_in_the_log_is_refused_and_the_error_names_its_frame(
    crash_image: Path, tmp_path: Path
) -> None:
    path = copy(crash_image, tmp_path / "node")
    assert wal.scan(path / WAL).torn == 0
    for offset, bit in wal_places(crash_image):
        flip(path, WAL, offset, bit)
        with pytest.raises(StorageCorrupt) as refused:
            contents(path)
        assert "\n" not in str(refused.value)
        flip(path, WAL, offset, bit)
        frame = (offset - 32) // 4120 + 1
        where = "its header" if offset < 32 else f"frame {frame}"
        assert (refused.value.file, refused.value.where) == (WAL, where), (offset, bit)
    contents(path)


@pytest.mark.long
def test_a_flipped_bit_in_frames_from_before_a_log_restart_is_ignored(
    restart_image: Path, tmp_path: Path
) -> None:
    path = copy(restart_image, tmp_path / "node")
    expected = contents(copy(restart_image, tmp_path / "sound"))
    scan = wal.scan(path / WAL)
    assert 0 < scan.good < scan.frames
    begin = 32 + scan.good * 4120
    rng = random.Random(SEED)
    for _ in range(60):
        path = copy(restart_image, tmp_path / "node")
        flip(path, WAL, rng.randrange(begin, size(path, WAL)), rng.randrange(8))
        assert contents(path) == expected


def test_two_damaged_frames_in_the_middle_are_refused(crash_image: Path, tmp_path: Path) -> None:
    path = copy(crash_image, tmp_path / "node")
    with (path / WAL).open("r+b") as file:
        file.seek(32 + 3 * 4120 + 2000)
        file.write(random.Random(SEED).randbytes(4096))  # one disk block, across two frames
    with pytest.raises(StorageCorrupt, match="frame 4"):
        contents(path)


def test_a_deleted_or_emptied_log_is_refused(crash_image: Path, tmp_path: Path) -> None:
    for cut in (None, 0, 20, 32):
        path = copy(crash_image, tmp_path / "node")
        if cut is None:
            (path / WAL).unlink()
        else:
            os.truncate(path / WAL, cut)
        with pytest.raises(StorageCorrupt, match="the node did not shut down cleanly"):
            contents(path)


def test_a_log_of_zeros_is_refused(crash_image: Path, tmp_path: Path) -> None:
    path = copy(crash_image, tmp_path / "node")
    (path / WAL).write_bytes(bytes(size(path, WAL)))
    with pytest.raises(StorageCorrupt, match="did not shut down cleanly"):
        contents(path)


# The database file.


@pytest.mark.long
def test_a_flipped_bit_in_the_database_is_refused_or_changes_nothing(
    closed_image: Path, tmp_path: Path
) -> None:
    expected = contents(copy(closed_image, tmp_path / "sound"))
    rng = random.Random(SEED)
    offsets = [*range(16, 100, 2)]
    offsets += [rng.randrange(size(closed_image, DATABASE)) for _ in range(200)]
    refused = 0
    for offset in offsets:
        path = copy(closed_image, tmp_path / "node")
        bit = rng.randrange(8)
        flip(path, DATABASE, offset, bit)
        try:
            assert contents(path) == expected, (offset, bit)
        except (StorageCorrupt, SchemaNewer):
            refused += 1
    assert refused > 60


@pytest.mark.parametrize(
    "written, message",
    [
        (directories.VALUE, "damaged at key 'apple': its row does not match its checksum"),
        (directories.COMMAND, "damaged at log entries 12 to 59: the checksum does not match"),
        (directories.CANDIDATE.encode(), "damaged at the row of table vote"),
        (b"the answer", "damaged at session 5"),
        (b"n1cluster", "damaged at the row of table identity"),
    ],
)
def test_the_error_for_a_flipped_bit_names_the_damaged_record(
    closed_image: Path, tmp_path: Path, written: bytes, message: str
) -> None:
    path = copy(closed_image, tmp_path / "node")
    places = [m.start() for m in re.finditer(written, (path / DATABASE).read_bytes())]
    assert places
    for place in places:  # moving pages can leave an old copy in unused space
        flip(path, DATABASE, place + 3, 0)
    with pytest.raises(StorageCorrupt) as refused:
        contents(path)
    assert message in str(refused.value)
    assert str(refused.value).startswith(DATABASE)


def test_a_batch_moved_to_the_index_of_another_fails_the_checksum_chain(
    closed_image: Path, tmp_path: Path
) -> None:
    path = copy(closed_image, tmp_path / "node")
    with sqlite3.connect(path / DATABASE) as connection:
        connection.execute("DELETE FROM log WHERE first_index = 12")
        connection.execute("UPDATE log SET first_index = 12 WHERE first_index = 60")
    connection.close()
    with pytest.raises(StorageCorrupt, match="log entries 12 to 959"):
        contents(path)


def test_a_batch_missing_from_the_middle_or_the_end_is_refused(
    closed_image: Path, tmp_path: Path
) -> None:
    for lost, message in (
        (12, "log entry 12: it is missing; the next stored entry is 60"),
        (-1, "applied up to index 21"),
    ):
        path = copy(closed_image, tmp_path / "node")
        with sqlite3.connect(path / DATABASE) as connection:
            where = f"first_index = {lost}" if lost > 0 else "first_index >= 12"
            connection.execute(f"DELETE FROM log WHERE {where}")
        connection.close()
        with pytest.raises(StorageCorrupt, match=message):
            contents(path)


def test_a_truncated_file_is_refused(closed_image: Path, tmp_path: Path) -> None:
    for part in (0.0, 0.001, 0.1, 0.5, 0.99):
        path = copy(closed_image, tmp_path / "node")
        os.truncate(path / DATABASE, int(size(path, DATABASE) * part))
        with pytest.raises(StorageCorrupt, match=f"^{DATABASE} is damaged"):
            contents(path)


def test_a_truncated_file_beside_a_log_is_refused(crash_image: Path, tmp_path: Path) -> None:
    path = copy(crash_image, tmp_path / "node")
    os.truncate(path / DATABASE, 0)
    with pytest.raises(StorageCorrupt):
        contents(path)
    (path / IDENTITY).unlink()
    with pytest.raises(StorageCorrupt, match=f"{WAL} exists"):
        contents(path)


def test_a_deleted_database_is_not_bootstrapped_again(closed_image: Path, tmp_path: Path) -> None:
    path = copy(closed_image, tmp_path / "node")
    (path / DATABASE).unlink()
    with pytest.raises(StorageCorrupt, match=f"missing or empty, but {IDENTITY} exists"):
        contents(path)


def test_a_file_that_is_not_a_database_is_refused(closed_image: Path, tmp_path: Path) -> None:
    path = copy(closed_image, tmp_path / "node")
    (path / DATABASE).write_bytes(b"not a database, but long enough to be one" * 200)
    with pytest.raises(StorageCorrupt, match="it is not a huffleraft database"):
        contents(path)


def test_an_intact_database_that_was_switched_out_of_wal_mode_still_opens(
    crash_image: Path, tmp_path: Path
) -> None:
    expected = contents(copy(crash_image, tmp_path / "sound"))
    path = copy(crash_image, tmp_path / "node")
    with sqlite3.connect(path / DATABASE) as connection:
        connection.execute("PRAGMA journal_mode = DELETE")
    connection.close()
    assert contents(path) == expected


def test_the_database_of_another_application_is_refused(tmp_path: Path) -> None:
    with sqlite3.connect(tmp_path / DATABASE) as connection:
        connection.execute("CREATE TABLE recipes (name TEXT)")
    connection.close()
    with pytest.raises(StorageCorrupt, match="0 is not huffleraft's"):
        contents(tmp_path)


# Versions and identities.


def test_a_newer_schema_is_refused_and_the_error_names_both_versions(
    closed_image: Path, tmp_path: Path
) -> None:
    path = copy(closed_image, tmp_path / "node")
    with sqlite3.connect(path / DATABASE) as connection:
        connection.execute("PRAGMA user_version = 10")
    connection.close()
    with pytest.raises(
        SchemaNewer, match="schema version 10 and this huffleraft knows versions up to 9"
    ):
        contents(path)
    with sqlite3.connect(path / DATABASE) as connection:
        connection.execute("PRAGMA user_version = 1")
    connection.close()
    contents(path)


def test_an_identity_can_be_read_without_opening(crash_image: Path, tmp_path: Path) -> None:
    identity = read_identity(crash_image)
    assert identity is not None
    assert (identity.node_id, identity.cluster_id) == ("n1", "cluster")
    assert read_identity(tmp_path) is None
    assert read_identity(tmp_path / "nowhere") is None


@pytest.mark.parametrize("raw", [b"", b"{}", b"\xff" * 9, b'{"node_id": "n1"}', b"[1]" * 9000])
def test_a_damaged_identity_is_refused(closed_image: Path, tmp_path: Path, raw: bytes) -> None:
    path = copy(closed_image, tmp_path / "node")
    (path / IDENTITY).write_bytes(raw)
    with pytest.raises(StorageCorrupt, match=f"^{IDENTITY} is damaged at its JSON"):
        contents(path)


def test_a_forged_identity_is_refused(closed_image: Path, tmp_path: Path) -> None:
    path = copy(closed_image, tmp_path / "node")
    text = (path / IDENTITY).read_text()
    (path / IDENTITY).write_text(text.replace('"n1"', '"n2"'))
    with pytest.raises(StorageCorrupt, match="damaged at its checksum"):
        contents(path)


def test_an_identity_file_that_does_not_match_the_database_is_refused(
    closed_image: Path, tmp_path: Path
) -> None:
    path = copy(closed_image, tmp_path / "node")
    other = DataDirectory.claim(tmp_path / "other")
    opened = open_directory(other, Founding("n2", "cluster", None), None)
    opened.database.close()
    other.release()
    (tmp_path / "other" / IDENTITY).replace(path / IDENTITY)
    with pytest.raises(StorageCorrupt, match="the database belongs to"):
        contents(path)


# An interrupted bootstrap or a refused open leaves nothing half done.


def test_an_interrupted_bootstrap_is_completed_at_the_next_start(tmp_path: Path) -> None:
    (tmp_path / DATABASE).touch()
    first, _ = contents(tmp_path)
    assert (first.boot, len(first.entries)) == (1, 1)
    (tmp_path / IDENTITY).unlink()  # the last step
    second, _ = contents(tmp_path)
    assert (second.boot, second.entries) == (2, first.entries)
    assert read_identity(tmp_path) is not None


def test_a_refused_open_leaves_the_log_unchanged(crash_image: Path, tmp_path: Path) -> None:
    path = copy(crash_image, tmp_path / "node")
    expected = contents(copy(crash_image, tmp_path / "sound"))
    directory = DataDirectory.claim(path)
    raw = (path / WAL).read_bytes()
    with pytest.raises(IdentityMismatch):
        open_directory(directory, Founding("n7", "cluster", None), None)
    assert (path / WAL).read_bytes() == raw
    directory.release()
    assert contents(path) == expected


def test_a_log_kept_by_a_killed_process_is_restored_at_the_next_start(
    crash_image: Path, tmp_path: Path
) -> None:
    path = copy(crash_image, tmp_path / "node")
    expected = contents(copy(crash_image, tmp_path / "sound"))
    directory = DataDirectory.claim(path)
    directory.keep_wal()
    directory.release()
    sqlite3.connect(path / DATABASE).execute("SELECT * FROM boot").connection.close()
    assert not (path / WAL).exists()
    assert contents(path) == expected


@pytest.mark.parametrize("change", ["VACUUM", "CREATE TABLE notes (text)"])
def test_a_log_kept_by_a_killed_process_is_not_replayed_over_later_writes_of_another_tool(
    restart_image: Path, tmp_path: Path, change: str
) -> None:
    path = copy(restart_image, tmp_path / "node")
    directory = DataDirectory.claim(path)
    directory.keep_wal()
    directory.release()
    for statement in ("SELECT * FROM boot", change):  # the first close removes the log
        sqlite3.connect(path / DATABASE).execute(statement).connection.close()
    written = (path / DATABASE).read_bytes()
    with pytest.raises(StorageCorrupt, match=f"^{KEPT_WAL} is damaged at its pages"):
        contents(path)
    assert (path / DATABASE).read_bytes() == written


def test_storage_corrupt_is_a_huffleraft_error() -> None:
    assert issubclass(StorageCorrupt, HuffleraftError)


def test_damage_to_any_copy_of_a_key_is_refused(closed_image: Path, tmp_path: Path) -> None:
    """A key is stored twice: in the table and in its index."""
    image, key = copy(closed_image, tmp_path / "image"), "a key like no other"

    async def add() -> None:
        store, recovered = await open_sqlite(image)
        await store.flush(Flush(recovered.last_applied, {key: Row(b"", 1, 1)}, {}))
        await store.close()

    anyio.run(add)
    places = [one.end() - 1 for one in re.finditer(key.encode(), (image / DATABASE).read_bytes())]

    assert len(places) == 2
    for place in places:
        path = copy(image, tmp_path / "node")
        flip(path, DATABASE, place, 0)
        with pytest.raises(StorageCorrupt):
            contents(path)
