"""Compacted entries are deleted from disk a few at a time, and do not pile up."""

from itertools import pairwise

import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Snapshot
from huffleraft.core.types import EntryId
from huffleraft.node.store import raft_log
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING, commands

pytestmark = pytest.mark.anyio

AT_ONCE, PER_SNAPSHOT = 8, 120


async def first_on_disk(store):
    query = "SELECT min(first_index) FROM log"
    return await store._run(lambda: store._database.connection.exec_driver_sql(query).scalar())


@pytest.mark.long
@pytest.mark.parametrize("per_write", [1, 3, 30])
async def test_a_store_that_is_never_idle_keeps_up(tmp_path, monkeypatch, per_write):
    monkeypatch.setattr(raft_log, "DELETED_AT_ONCE", AT_ONCE)
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    store._writer.on_idle = lambda: False
    last, base, firsts = 1, EntryId(0, 0), []
    for _ in range(3):
        for _ in range(PER_SNAPSHOT // per_write):
            await store.write((Persist(1, entries=commands(last + 1, per_write)),))
            last += per_write
            firsts.append(await first_on_disk(store))
        assert firsts[-1] > base.index - per_write
        base = EntryId(1, last - 1)
        await store.write((Persist(1, snapshot=Snapshot(last, 1, CONFIGURATION), base=base),))
        firsts.append(await first_on_disk(store))
        assert firsts[-1] <= firsts[-2] + per_write + AT_ONCE
    if per_write == 1:
        assert max(after - before for before, after in pairwise(firsts)) == 1 + AT_ONCE
    await store.shrink()
    assert await first_on_disk(store) > base.index - per_write
    await store.close()
