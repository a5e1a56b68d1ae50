"""A backup replaces the former one atomically, and a restore never leaves a part of the data."""

from pathlib import Path

import pytest

from huffleraft.cli import main
from huffleraft.cli.restore.directory import from_backup
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.store.backup import read_backup
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.recovery import open_directory
from tests.end_to_end.crash_safety.missing_syncs import without_sync
from tests.huffleraft.client.test_both_clients import server
from tests.huffleraft.raftstore.test_restoring import GOLDEN

pytestmark = pytest.mark.long

BACKUP, NODE = Path("backup"), Path("node")


def former_backup():
    BACKUP.write_bytes(GOLDEN.read_bytes())


def back_up():
    with server() as node, pytest.raises(SystemExit, match=r"^0$"):
        main(["cluster", "backup", str(BACKUP), "--endpoints", node.address, "-o", "jsonl"])


def check_backup(acknowledged):
    with BACKUP.open("rb") as file:
        list(read_backup(file)[1])  # This verifies the checksums.
    assert not acknowledged or BACKUP.read_bytes() != GOLDEN.read_bytes(), "the backup was lost"


def restore():
    from_backup(GOLDEN, NODE, "n1")


def check_restore(acknowledged):
    """After an unfinished restore, a node has all keys or refuses to start."""
    try:
        opened = open_directory(DataDirectory.claim(NODE), None, None)
    except ConfigurationInvalid:
        if acknowledged:
            raise
        return
    rows = opened.rows.fetch(["a", "b"])
    assert {key: row.value for key, row in rows.items()} == {"a": b"2", "b": b"3"}


@pytest.mark.parametrize("model", ["ext4", "strict"])
def test_the_former_or_the_new_backup_survives(crash_test, model):
    crash_test.assert_passes(back_up, check_backup, setup=former_backup, crash_model=model)


@pytest.mark.parametrize("path, message", [(".backup.*", "SnapshotDamaged"), (".", "was lost")])
def test_a_backup_without_a_sync_is_caught(crash_test, path, message):
    careless = without_sync(back_up, path)

    assert message in str(crash_test.assert_caught(careless, check_backup, setup=former_backup))


@pytest.mark.full
@pytest.mark.parametrize("model", ["ext4", "strict"])
def test_a_restored_node_has_all_keys_or_cannot_serve(crash_test, model):
    result = crash_test.assert_passes(restore, check_restore, crash_model=model, states=2000)

    assert "over-budget" not in {gap.code for gap in result.gaps}


def test_a_restore_without_a_sync_is_caught(crash_test):
    careless = without_sync(restore, "node/identity.json.draft")

    result = crash_test.assert_caught(careless, check_restore, states=1)

    assert "identity.json is damaged" in str(result)
