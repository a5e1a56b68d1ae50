"""Complete nodes take, send and install snapshots, in memory and on SQLite."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import anyio
import pytest

from huffleraft.core import Limits
from huffleraft.errors import Stopping
from tests.huffleraft.raftstore.stores import FAST, agreement, stores, until_applied, write_keys

pytestmark = pytest.mark.anyio

SMALL = replace(FAST, snapshot_entries=100, limits=Limits(trailing_entries=10))
"""Settings that take a snapshot every 100 entries."""


@pytest.fixture(params=["memory", "sockets"])
def root(request: pytest.FixtureRequest, tmp_path: Path) -> Path | None:
    return tmp_path if request.param == "sockets" else None


@pytest.mark.long
async def test_a_node_that_was_down_catches_up_with_one_install(root: Path | None) -> None:
    async with stores(root, settings=SMALL) as cluster:
        down = (await cluster.followers())[0].node_id
        await cluster.close(down)
        leader = await cluster.leader()
        # The leader would keep entries for a peer that has responded recently.
        await cluster.until(lambda: not dict(leader.server.role.progress)[down].is_heard)
        await write_keys(leader, 2_000)
        base = leader.server.log.base.index
        assert base > 1_000

        again = await cluster.open(down)
        await until_applied(again, 2_000)

        assert len(await agreement(cluster)) == 1
        status = await again.status()
        assert status["installs"] == 1
        assert status["snapshot"]["last_included_index"] >= base
        assert status["first_index"] > base


@pytest.mark.long
async def test_the_log_is_bounded_by_snapshots_and_survives_a_restart(root: Path | None) -> None:
    async with stores(root, count=1, settings=SMALL) as cluster:
        store = await cluster.leader()
        await write_keys(store, 1_000)
        status = await store.status(hash=True)
        assert status["last_index"] - status["first_index"] < 400
        assert status["installs"] == 0

        await cluster.close(store.node_id)
        again = await cluster.open(store.node_id)
        await again.leader_known()
        await until_applied(again, status["last_index"])
        restarted = await again.status()
        assert restarted["snapshot"] is not None
        assert restarted["first_index"] >= status["first_index"]


async def test_a_snapshot_is_taken_on_request(root: Path | None) -> None:
    settings = replace(FAST, limits=Limits(trailing_entries=10))
    async with stores(root, count=1, settings=settings) as cluster:
        store = await cluster.leader()
        await write_keys(store, 100)
        assert (await store.status())["snapshot"] is None
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(write_keys, store, 100)
            asked_at = store.local_api.applied
            taken = await store.local_api.take_snapshot()
        assert taken.index >= asked_at
        assert taken.first_index > taken.index - 10

        await cluster.close(store.node_id)
        again = await cluster.open(store.node_id)
        status = await again.status()
        assert status["snapshot"]["last_included_index"] >= taken.index
        assert status["first_index"] >= taken.first_index


async def test_a_closed_node_takes_no_snapshot() -> None:
    async with stores(None, count=1) as cluster:
        store = await cluster.leader()
        await cluster.close(store.node_id)
        with pytest.raises(Stopping):
            await store.local_api.take_snapshot()
