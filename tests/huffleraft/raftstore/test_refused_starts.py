"""Starts that must not happen: on a marked or restored directory, or on an empty one."""

import errno
import os
import stat
from pathlib import Path

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.core import AppendEntriesRequest
from huffleraft.errors import (
    Contradicted,
    DataDirEmpty,
    DataDirUnwritable,
    EntriesLost,
    OtherCluster,
)
from huffleraft.errors.exits import MarkFile
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore.lifecycle.marks import Mark
from huffleraft.raftstore.restore.backup import restore_backup
from tests.support.nodes import make_layout


@pytest.mark.parametrize("name", ["", "missing/node"])
@pytest.mark.parametrize("bootstrap", [None, {"n1": "127.0.0.1:1"}])
def test_a_start_that_may_not_create_a_cluster_writes_nothing(tmp_path, name, bootstrap):
    opening = RaftStore.open(
        tmp_path / name, node_id="n1", bootstrap=bootstrap, create=False, listen="127.0.0.1:0"
    )
    with pytest.raises(DataDirEmpty, match="volume is mounted"), opening:
        pass
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("text", [b"", b"the directory is out of date\n", b'x\n{"why":"\xff'])
def test_a_mark_without_readable_evidence_stays_in_effect(tmp_path, text):
    (tmp_path / "entries-lost.txt").write_bytes(text)
    with pytest.raises(EntriesLost, match="an earlier start"), RaftStore.open(tmp_path):
        pass


def test_the_stored_mark_of_a_witness_is_understood(tmp_path):
    evidence = '{"why":"n2 differs","held":{"term":1,"index":1}}'
    (tmp_path / "entries-lost.txt").write_text(f"keep it\nwitness {evidence}\n")
    with pytest.raises(Contradicted, match="n2 differs"), RaftStore.open(tmp_path):
        pass


@pytest.mark.anyio
@pytest.mark.parametrize("in_memory", [False, True])
async def test_a_leader_that_meets_another_of_its_term_stays_down(tmp_path, in_memory):
    disk = MemoryDisk() if in_memory else tmp_path

    async def contradict():
        async with RaftStore.open(disk, listen=None) as store:
            await store.set("key", b"")
            term, last = store.server.current_term, store.server.log.last_id
            store._node.receive("n2", AppendEntriesRequest("n2", term, last, (), 0, 0))
            await anyio.sleep_forever()

    for expected in ("both lead in term", "an earlier start"):
        with pytest.raises(Contradicted, match=expected):
            await contradict()


@pytest.mark.parametrize("or_empty, left", [(True, ""), (False, None)])
def test_a_full_disk_never_gets_part_of_a_mark(tmp_path, monkeypatch, or_empty, left):
    def keep_part(fd):
        if stat.S_ISREG(os.fstat(fd).st_mode):
            os.ftruncate(fd, 4)
            raise OSError(errno.ENOSPC, "full")

    monkeypatch.setattr("huffleraft.system.file_sync.sync_file", keep_part)
    mark = Mark(tmp_path, MarkFile.ENTRIES)
    mark.write("evidence", or_empty=or_empty)
    assert mark.read() == left
    assert not list(tmp_path.glob("*.draft"))


@pytest.mark.long
def test_a_restored_node_is_refused_only_in_the_place_of_a_member_of_a_running_quorum(tmp_path):
    members = make_layout(3, tmp_path).addresses

    def opening(node, folder, **options):
        options = {"listen": members[node], "bootstrap": members} | options
        return RaftStore.open(tmp_path / folder, node_id=node, **options)

    for folder in ("beside-one", "elsewhere", "refused"):
        restore_backup(Path(__file__).with_name("backup-1"), tmp_path / folder, "n3")
    with opening("n1", "n1"):
        with opening("n3", "beside-one") as store:
            store.set("key", b"")
        with opening("n2", "n2"):
            with opening("n3", "elsewhere", listen="127.0.0.1:0") as store:
                store.set("key", b"")
            with pytest.raises(OtherCluster, match="n1 and n2"), opening("n3", "refused"):
                pass
    with pytest.raises(OtherCluster, match="an earlier start"), opening("n3", "refused"):
        pass
    with opening("n3", "refused", bootstrap=None):
        assert not (tmp_path / "refused" / "other-cluster.txt").exists()


@pytest.mark.parametrize("name", ["entries-lost.txt", "other-cluster.txt", "diverged.json"])
def test_a_read_error_refuses_the_start_with_a_code_that_is_retried(tmp_path, name):
    (tmp_path / name).mkdir()
    with pytest.raises(DataDirUnwritable), RaftStore.open(tmp_path):
        pass
