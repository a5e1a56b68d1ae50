"""Starts that must not happen: on a marked directory, or on an empty one with `create=False`."""

import pytest

from huffleraft import RaftStore
from huffleraft.errors import DataDirEmpty, EntriesLost


@pytest.mark.parametrize("name", ["", "missing/node"])
@pytest.mark.parametrize("bootstrap", [None, {"n1": "127.0.0.1:1"}])
def test_a_start_that_may_not_create_a_cluster_writes_nothing(tmp_path, name, bootstrap):
    opening = RaftStore.open(tmp_path / name, node_id="n1", bootstrap=bootstrap, create=False)
    with pytest.raises(DataDirEmpty, match="volume is mounted"), opening:
        pass
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("text", [b"", b"the directory is out of date\n", b'x\n{"why":"\xff'])
def test_a_mark_without_readable_evidence_stays_in_effect(tmp_path, text):
    (tmp_path / "entries-lost.txt").write_bytes(text)
    with pytest.raises(EntriesLost, match="an earlier start"), RaftStore.open(tmp_path):
        pass
