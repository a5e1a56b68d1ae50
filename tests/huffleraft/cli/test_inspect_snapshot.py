"""`huffleraft inspect snapshot` prints and verifies a backup or a stored snapshot."""

import json
from base64 import b64decode
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.cli import main
from huffleraft.cli.common.output import Output
from huffleraft.cli.inspect.snapshot import show_snapshot
from huffleraft.client import Grant, Put
from huffleraft.core import Configuration, Snapshot
from huffleraft.errors import BackupUnusable, ConfigurationInvalid
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.sqlite import open_sqlite
from huffleraft.raftstore.restore.backup import restore_backup
from tests.huffleraft.cli.test_command_line import error_line_of
from tests.huffleraft.cli.test_inspect import run_inspect
from tests.huffleraft.raftstore.test_restoring import GOLDEN
from tests.support.processes import run


def documents(capsys: pytest.CaptureFixture[str], *args: str | Path) -> list[dict[str, Any]]:
    return [
        json.loads(line)
        for line in run_inspect(capsys, "snapshot", *args, "-o", "json").splitlines()
    ]


def test_a_backup_is_printed_with_its_keys_on_request(capsys: pytest.CaptureFixture[str]) -> None:
    (facts,) = documents(capsys, GOLDEN)
    assert (facts["index"], facts["term"], facts["members"]) == (6, 2, ["n1"])
    assert (facts["keys"], facts["sessions"], facts["sound"]) == (2, 1, True)
    assert facts["bytes"] < GOLDEN.stat().st_size
    assert len(facts["cluster_id"]) == 32

    assert documents(capsys, GOLDEN, "--values") == [
        facts,
        {"key": "a", "version": 2, "index": 5, "value": "Mg=="},
        {"key": "b", "version": 1, "index": 6, "value": "Mw=="},
    ]
    table = run_inspect(capsys, "snapshot", GOLDEN, "--values").splitlines()
    assert "key='a' version=2 index=5 value=b'2'" in table
    assert ["members", "n1"] in [line.split() for line in table]


def test_keys_are_shown_as_clients_see_them(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A backup also has rows for leases and the history, and extra fields in some values."""
    file = tmp_path / "backup"
    with RaftStore.open(tmp_path / "node", listen="127.0.0.1:0", create=True) as store:
        for key in ("once", "twice", "twice", "deleted"):
            store.set(key, key.encode())
        store.delete("deleted")
        store.transact(Grant(600, 7), Put("leased", b"leased", 7))
        assert run("cluster", "backup", str(file), "--endpoints", store.address).returncode == 0

    facts, *keys = documents(capsys, file, "--values")

    assert facts["keys"] == 3
    assert [(one["key"], one["version"], b64decode(one["value"])) for one in keys] == [
        ("leased", 1, b"leased"),
        ("once", 1, b"once"),
        ("twice", 2, b"twice"),
    ]


async def create_with_snapshots(data_dir: Path) -> None:
    """Create a stopped node that has made one snapshot for peers, and received part of another."""
    store, _ = await open_sqlite(data_dir, found=Founding("n1", "c", None))
    await store.flush(Flush(3, {"k": Row(b"1", 1, 3)}, {}))
    copy = await store.copy_rows()
    data = await store.read_copy(copy, 0, copy.size)
    await store.stage(Snapshot(3, 2, Configuration.of({"n1": "a:1"})), copy)
    await store.stage_bytes(0, data[:30])
    await store.close()


def test_the_snapshots_in_a_data_directory_are_listed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    anyio.run(create_with_snapshots, tmp_path)
    incoming, outgoing = documents(capsys, tmp_path)

    assert (outgoing["cluster_id"], outgoing["index"], outgoing["keys"]) == ("c", 3, 1)
    assert outgoing["sound"]
    assert (incoming["term"], incoming["received"], incoming["sound"]) == (2, 30, None)
    assert incoming["sha256"] == outgoing["sha256"]

    file = tmp_path / "snapshots" / "outgoing"
    assert documents(capsys, file)[0] == {**outgoing, "cluster_id": None}
    file.write_bytes(file.read_bytes()[:-1])
    assert "outgoing is damaged or truncated" in error_line_of(
        capsys, 11, "inspect", "snapshot", file
    )


@pytest.mark.parametrize("offset", [25, 60, GOLDEN.stat().st_size - 60, -1])
def test_damage_is_reported(
    offset: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    data = bytearray(GOLDEN.read_bytes())
    data[offset] ^= 1
    file = tmp_path / "file"
    file.write_bytes(data)

    assert "damaged" in error_line_of(capsys, 11, "inspect", "snapshot", file)
    with pytest.raises(SystemExit):
        main(["inspect", "snapshot", str(file), "-o", "json"])
    assert json.loads(capsys.readouterr().out)["sound"] is False


@pytest.mark.parametrize("size", [0, 10, 20, 40])
def test_a_truncated_file_is_refused(
    size: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "file"
    file.write_bytes(GOLDEN.read_bytes()[:size])
    error_line_of(capsys, 11 if size > 18 else 16, "inspect", "snapshot", file)


def is_refused(check: Callable[..., object], *arguments: object) -> bool:
    try:
        check(*arguments)
    except (SystemExit, BackupUnusable, ConfigurationInvalid):
        return True
    return False


@pytest.mark.long
def test_inspect_and_restore_both_refuse_every_altered_backup(tmp_path: Path) -> None:
    good, file = GOLDEN.read_bytes(), tmp_path / "backup"
    altered = [good[:size] for size in range(len(good))]
    altered += [good + more for more in (b"\0", b"\n", good)]
    altered += [good[:n] + bytes([good[n] ^ 1]) + good[n + 1 :] for n in range(len(good))]
    inspect = partial(show_snapshot, values=False)
    for data in (*altered, good):
        file.write_bytes(data)
        assert is_refused(inspect, file, Output.TABLE) == (data != good), data
        assert is_refused(restore_backup, file, tmp_path / "node") == (data != good), data


def test_a_path_without_a_readable_snapshot_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "file"
    newer = GOLDEN.read_bytes().replace(b"backup\n\0\0\0\1", b"backup\n\0\0\0\2")
    for data, code, message in (
        (b"junk", 16, "is not a snapshot"),
        (newer, 12, "newer huffleraft"),
    ):
        file.write_bytes(data)
        assert message in error_line_of(capsys, code, "inspect", "snapshot", file)
    assert "cannot be read" in error_line_of(capsys, 14, "inspect", "snapshot", tmp_path / "none")
    assert "not a node's data" in error_line_of(capsys, 16, "inspect", "snapshot", tmp_path)

    async def create() -> None:
        store, _ = await open_sqlite(tmp_path / "node", found=Founding("n1", "c", None))
        await store.close()

    anyio.run(create)
    assert "contains no snapshot" in error_line_of(
        capsys, 16, "inspect", "snapshot", tmp_path / "node"
    )
