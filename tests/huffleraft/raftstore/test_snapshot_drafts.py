"""A leader sends a snapshot while it is still writing it."""

from __future__ import annotations

from contextlib import asynccontextmanager
from dataclasses import replace

import anyio
import pytest

from huffleraft.errors import StorageFull
from huffleraft.node.runtime.peers.message_frames import CHUNK_BYTES
from huffleraft.node.runtime.snapshots.sender import WINDOW_BYTES
from huffleraft.node.store.memory import MemoryStore
from tests.huffleraft.node.store.transfers import draft_of
from tests.huffleraft.raftstore.lagging import STEADY, LaggingCluster, lagging_cluster
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

WRITTEN = 7 * CHUNK_BYTES


class SlowCopy:
    """Makes a store in memory pause each copy after `WRITTEN` bytes, until `may_end` is set."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.paused, self.may_end = anyio.Event(), anyio.Event()
        self.errors: list[Exception] = []
        self.count = 0
        copy_rows, read_copy, growing = MemoryStore.copy_rows, MemoryStore.read_copy, {}

        async def copy_slowly(store, on_growth):
            self.count += 1
            copy = await copy_rows(store)
            draft = replace(draft_of(copy), digest=bytes([self.count]) * 32)
            growing[draft] = copy
            on_growth(draft, WRITTEN)
            self.paused.set()
            await self.may_end.wait()
            del growing[draft]
            if self.errors:
                raise self.errors.pop()
            return copy

        async def read(store, copy, offset, size):
            assert copy not in growing or offset + size <= WRITTEN
            return await read_copy(store, growing.get(copy, copy), offset, size)

        monkeypatch.setattr(MemoryStore, "copy_rows", copy_slowly)
        monkeypatch.setattr(MemoryStore, "read_copy", read)


@asynccontextmanager
async def paused_copy(monkeypatch: pytest.MonkeyPatch):
    """Yield a cluster whose leader has sent all that it can of an unfinished copy."""
    async with lagging_cluster(settings=STEADY) as lagging:
        slow = SlowCopy(monkeypatch)
        await lagging.cluster.open(lagging.down[0])
        await slow.paused.wait()
        await anyio.sleep(1)  # of simulated time
        yield lagging, slow


async def caught_up(lagging: LaggingCluster) -> None:
    await lagging.orders.until(lambda: True in lagging.ends and lagging.installs(lagging.down[0]))
    await anyio.sleep(1)  # of simulated time, for the entries after the snapshot
    statuses = [await node.status(hash=True) for node in lagging.cluster.running.values()]
    assert len({status["hash"] for status in statuses}) == 1


def received(lagging: LaggingCluster) -> int:
    staged = lagging.disk(lagging.down[0]).staged
    return len(staged.data) if staged else 0


async def test_a_draft_is_sent_and_the_complete_copy_continues_it(monkeypatch) -> None:
    async with paused_copy(monkeypatch) as (lagging, slow):
        assert received(lagging) > WRITTEN - WINDOW_BYTES
        assert lagging.installs(lagging.down[0]) == 0
        slow.may_end.set()
        await caught_up(lagging)

        assert lagging.ends == [True]
        assert lagging.hub.bytes_sent() == lagging.hub.offers[-1][2].size


@pytest.mark.long
async def test_a_copy_outlasts_a_restart_of_its_receiver_which_then_resumes(monkeypatch) -> None:
    async with paused_copy(monkeypatch) as (lagging, slow):
        await lagging.cluster.close(lagging.down[0])
        await lagging.orders.until(lambda: lagging.ends[:1] == [False])
        slow.may_end.set()
        await lagging.cluster.open(lagging.down[0])
        await caught_up(lagging)

        assert (slow.count, lagging.hub.bytes_sent()) == (1, lagging.hub.offers[-1][2].size)


@pytest.mark.long
async def test_a_copy_that_fails_halfway_is_made_again_and_the_peer_is_not_blamed(
    monkeypatch, caplog
) -> None:
    async with paused_copy(monkeypatch) as (lagging, slow):
        slow.errors.append(StorageFull("the disk"))
        slow.may_end.set()
        await caught_up(lagging)

        assert (slow.count, lagging.ends) == (2, [False, True])
        assert "cannot catch up" not in caplog.text
