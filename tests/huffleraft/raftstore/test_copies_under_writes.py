"""A slow copy of the state makes no writer wait, and no member keeps the leader copying."""

from contextlib import asynccontextmanager
from dataclasses import replace

import anyio
import pytest

from huffleraft.core import Limits
from huffleraft.errors import HuffleraftError, StorageFull
from huffleraft.node.store.memory import MemoryStore
from tests.huffleraft.node.store.transfers import draft_of
from tests.huffleraft.raftstore.lagging import STEADY
from tests.huffleraft.raftstore.stores import stores
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

SECONDS = 4
"""The time that a copy takes."""

WRITES = 5
"""The writes in each second. Five of them reach `snapshot_bytes`."""

SETTINGS = replace(
    STEADY,
    heartbeat=0.4,
    snapshot_bytes=5_000,
    limits=Limits(trailing_bytes=5_000, retained_bytes=2 * SECONDS * WRITES * 1_200),
)


class Busy:
    """A cluster with a steady writer, whose stores take `SECONDS` for each copy."""

    def __init__(self, monkeypatch):
        self.copies, self.seconds, self.errors = [], SECONDS, []
        self.refused = 0
        copy_rows = MemoryStore.copy_rows

        async def copy_slowly(store, on_growth):
            began, copy = anyio.current_time(), await copy_rows(store)
            on_growth(draft_of(copy), 0)
            try:
                await anyio.sleep(self.seconds)
            finally:
                self.copies.append(anyio.current_time() - began)
            if self.errors:
                raise self.errors.pop()
            return copy

        async def back_up_slowly(store, back_up=MemoryStore.copy_for_backup):
            copy = await back_up(store)
            await anyio.sleep(SECONDS)
            return copy

        async def hash_slowly(store, on_frozen, digest=MemoryStore.digest):
            found = await digest(store)
            on_frozen()
            await anyio.sleep(SECONDS)
            return found

        monkeypatch.setattr(MemoryStore, "copy_rows", copy_slowly)
        monkeypatch.setattr(MemoryStore, "copy_for_backup", back_up_slowly)
        monkeypatch.setattr(MemoryStore, "digest", hash_slowly)

    async def write(self):
        while True:
            try:
                await self.leader.set("key", bytes(1_000), timeout=0.2)
            except HuffleraftError:
                self.refused += 1
            await anyio.sleep(1 / WRITES)

    async def problem(self):
        return (await self.leader.status())["progress"][self.follower.node_id]["problem"]

    async def until(self, condition, seconds):
        with anyio.fail_after(seconds):
            while not condition():  # noqa: ASYNC110  # in simulated time
                await anyio.sleep(0.5)

    def has_caught_up(self):
        return self.follower.server.commit_index > self.leader.server.commit_index - WRITES

    async def miss_entries(self):
        """Make the follower need a snapshot."""
        await self.cluster.close(name := self.follower.node_id)
        await anyio.sleep(3)
        self.follower = await self.cluster.open(name)


@asynccontextmanager
async def busy_cluster(monkeypatch):
    busy = Busy(monkeypatch)
    async with (
        stores(None, 3, settings=SETTINGS, timeout=100) as cluster,
        anyio.create_task_group() as tasks,
    ):
        busy.cluster, busy.leader = cluster, await cluster.leader()
        busy.follower, busy.other = await cluster.followers()
        tasks.start_soon(busy.write)
        yield busy
        tasks.cancel_scope.cancel()


async def test_a_backup_and_a_hash_delay_neither_the_writer_nor_a_follower(monkeypatch):
    async with busy_cluster(monkeypatch) as busy:
        await busy.cluster.close(busy.other.node_id)  # so that the quorum needs both
        for node in busy.leader, busy.follower:
            await node.local_api.make_backup()
            await node.local_api.status(hash=True, timeout=2 * SECONDS)
        assert (busy.refused, busy.follower._node.report.installs) == (0, 0)


async def test_a_member_catches_up_with_one_copy_although_snapshots_are_taken_meanwhile(
    monkeypatch,
):
    async with busy_cluster(monkeypatch) as busy:
        await busy.miss_entries()
        await busy.until(busy.has_caught_up, 2 * SECONDS)
        assert (len(busy.copies), busy.refused) == (1, 0)


@pytest.mark.long
async def test_a_member_catches_up_with_a_copy_that_has_waited_behind_backups(monkeypatch):
    async with busy_cluster(monkeypatch) as busy, anyio.create_task_group() as tasks:
        for _ in range(3):
            tasks.start_soon(busy.leader.local_api.make_backup)
        await busy.miss_entries()
        await busy.until(busy.has_caught_up, 5 * SECONDS)
        assert (len(busy.copies), busy.refused) == (1, 0)


@pytest.mark.long
async def test_a_member_with_a_full_disk_causes_few_copies_and_catches_up_once_repaired(
    monkeypatch,
):
    async with busy_cluster(monkeypatch) as busy:
        await busy.miss_entries()
        (disk := busy.cluster.disk(busy.follower.node_id)).full = True
        await anyio.sleep(11 * SECONDS)
        assert SECONDS < sum(busy.copies) <= 3 * SECONDS
        assert "does not fit on its disk" in await busy.problem()
        disk.full = False
        await busy.until(busy.has_caught_up, 6 * SECONDS)
        assert (await busy.problem(), busy.refused) == ("", 0)


@pytest.mark.long
async def test_a_copy_that_the_writes_outrun_is_given_up_and_the_status_says_so(monkeypatch):
    async with busy_cluster(monkeypatch) as busy:
        busy.seconds = 1_000
        await busy.miss_entries()
        await busy.until(lambda: busy.copies, 4 * SECONDS)
        await anyio.sleep(2 * SECONDS)
        assert "retained_bytes" in await busy.problem()
        assert busy.leader._node._loop.transfers._copies._copying is None


@pytest.mark.long
async def test_a_member_that_the_quorum_needs_does_not_wait_for_its_next_copy(monkeypatch):
    async with busy_cluster(monkeypatch) as busy:
        busy.seconds = 1_000
        await busy.miss_entries()
        await busy.until(lambda: busy.copies, 4 * SECONDS)
        busy.seconds = 1
        await busy.cluster.close(busy.other.node_id)
        await busy.until(lambda: busy.follower._node.report.installs, busy.copies[0] * 0.8)


@pytest.mark.long
async def test_the_status_says_that_the_leader_has_no_space_for_a_copy(monkeypatch):
    async with busy_cluster(monkeypatch) as busy:
        busy.errors.append(StorageFull("the disk"))
        await busy.miss_entries()
        await anyio.sleep(2 * SECONDS)
        assert "the leader cannot make one: there is no space" in await busy.problem()
        await busy.until(busy.has_caught_up, 6 * SECONDS)
