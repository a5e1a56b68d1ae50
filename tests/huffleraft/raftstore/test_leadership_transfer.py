"""Nodes transfer leadership on request and when they close, and lose no write (§3.10)."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import anyio
import pytest

from huffleraft.core import Leader
from huffleraft.errors import HuffleraftError, TransferPending, TransferRefused
from huffleraft.node.service.retries import Retries
from tests.huffleraft.raftstore.stores import FAST, growing_cluster, stores

pytestmark = pytest.mark.anyio


@pytest.mark.long
async def test_any_node_accepts_a_transfer_request_and_the_target_becomes_leader(
    tmp_path: Path,
) -> None:
    async with stores(tmp_path) as cluster:
        former = await cluster.leader()
        await former.set("k", b"1")
        requester, target = await cluster.followers()
        term = former.server.current_term

        assert (await requester.transfer_leadership(target.node_id)).node_id == target.node_id

        assert isinstance(target.server.role, Leader)
        assert requester.server.current_term == term + 1
        found = await former.get("k")
        assert found
        assert found.value == b"1"
        assert (await requester.transfer_leadership(target.node_id)).node_id == target.node_id
        assert requester.server.current_term == term + 1


async def test_a_learner_cannot_lead() -> None:
    async with growing_cluster() as cluster:
        one = cluster.running["n1"]
        learner = await cluster.open("n2", join=cluster.addresses["n1"], learner=True)
        await learner.joined()

        with pytest.raises(TransferRefused, match="n1 is the only voter"):
            await learner.transfer_leadership()
        with pytest.raises(TransferRefused, match="n2 is not a voter in this cluster"):
            await one.transfer_leadership("n2")


@pytest.mark.long
async def test_writers_on_another_node_do_not_notice_that_the_leader_closes(
    tmp_path: Path,
) -> None:
    async with stores(tmp_path) as cluster:
        former = await cluster.leader()
        survivor, _ = await cluster.followers()
        term = former.server.current_term
        written: list[int] = []
        failed: list[HuffleraftError] = []
        busy, closed = anyio.Event(), anyio.Event()

        async def write() -> None:
            while not closed.is_set():
                try:
                    written.append((await survivor.set("k", b"%d" % len(written))).version)
                except HuffleraftError as error:
                    failed.append(error)
                if len(written) == 20:
                    busy.set()

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(write)
            await busy.wait()
            await cluster.close(former.node_id)
            closed.set()

        assert failed == []
        assert written == list(range(1, len(written) + 1))
        assert survivor.server.current_term == term + 1


@pytest.mark.long
async def test_a_whole_cluster_closes_at_once(tmp_path: Path) -> None:
    slow = replace(FAST, election_min=2.0, election_max=2.2)  # so that a wait for a successor shows
    async with stores(tmp_path, settings=slow) as cluster:
        await (await cluster.leader()).set("k", b"1")
        with anyio.fail_after(slow.election_min):
            async with anyio.create_task_group() as tasks:
                for node_id in list(cluster.running):
                    tasks.start_soon(cluster.close, node_id)


@pytest.mark.long
async def test_a_request_refused_during_a_transfer_is_retried() -> None:
    async with stores(None) as cluster:
        node = (await cluster.leader())._node
        refusals: list[Exception] = [TransferPending(1), TransferPending(1)]

        async def step(left: float) -> float:
            if refusals:
                raise refusals.pop()
            return left

        retries = Retries(node, FAST, retry=True)
        assert 0 < await retries.attempt(step, 5.0) < 5.0
        refusals.append(TransferPending(1))
        with pytest.raises(TransferPending):
            await Retries(node, FAST, retry=False).attempt(step, 5.0)
