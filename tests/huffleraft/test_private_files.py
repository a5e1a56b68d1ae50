"""No other user can read a file that holds values or a token, even in an open folder."""

import os
import stat

import pytest

from huffleraft import RaftStore
from huffleraft.conformance import Recorder
from huffleraft.driver import Replica
from huffleraft.node.store.directory import DataDirectory
from tests.huffleraft.raftstore.stores import FAST

SECRET = b"hunter2"


@pytest.fixture(autouse=True)
def open_umask():
    before = os.umask(0)
    yield
    os.umask(before)


def modes_of_secrets(folder):
    files = (one for one in folder.rglob("*") if one.is_file() and SECRET in one.read_bytes())
    return {one.name: stat.S_IMODE(one.stat().st_mode) for one in files}


@pytest.mark.anyio
async def test_a_node_creates_private_files_and_repairs_old_ones(tmp_path):
    async with RaftStore.open(tmp_path, listen=None, settings=FAST) as store:
        await store.set("password", SECRET)
        await store._opened.machine.copy()
        assert modes_of_secrets(tmp_path) == {"huffleraft.db-wal": 0o600, "outgoing": 0o600}
    assert modes_of_secrets(tmp_path)["huffleraft.db"] == 0o600

    (tmp_path / "notes").write_bytes(SECRET)
    for file in filter(os.path.isfile, tmp_path.rglob("*")):
        file.chmod(0o664)
    async with RaftStore.open(tmp_path, listen=None, settings=FAST) as store:
        await store.set("another", SECRET)
        modes = modes_of_secrets(tmp_path)
    assert modes == {"huffleraft.db": 0o600, "huffleraft.db-wal": 0o600, "notes": 0o664}


def test_a_log_that_cannot_be_linked_is_copied_privately(tmp_path, monkeypatch):
    def refuse(*_):
        raise PermissionError

    monkeypatch.setattr(os, "link", refuse)
    directory = DataDirectory(tmp_path, None)
    directory.wal.write_bytes(SECRET)
    directory.keep_wal()
    assert modes_of_secrets(tmp_path)[directory.kept_wal.name] == 0o600


def test_a_recording_is_private(tmp_path):
    with Recorder(tmp_path, "a") as recorder:
        Replica("a", b"", 0, members={"a": "a"}, observer=recorder).propose(SECRET, 0)
    assert modes_of_secrets(tmp_path) == {"a.0001.rec": 0o600}
