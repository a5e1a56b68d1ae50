"""A backup has its own copy of the state, in both kinds of store."""

import pytest

from huffleraft.core import Configuration
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import open_memory
from huffleraft.node.store.sqlite import open_sqlite

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("is_in_memory", [True, False])
async def test_a_backup_does_not_replace_the_snapshot_that_a_peer_is_receiving(
    tmp_path, is_in_memory
):
    found = Founding("n1", "c1", Configuration.of({"n1": "127.0.0.1:1"}))
    opening = open_memory(found=found) if is_in_memory else open_sqlite(tmp_path, found=found)
    store, _ = await opening
    try:
        copy = await store.copy_rows()
        await store.flush(Flush(1, {"k": Row(b"v", 1, 1)}, {}))

        assert (await store.copy_for_backup()).index == 1
        assert len(await store.read_copy(copy, 0, copy.size)) == copy.size
    finally:
        await store.close()
