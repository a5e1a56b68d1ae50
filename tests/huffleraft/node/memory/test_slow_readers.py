"""Clients that do not read cannot make a node keep more than its budget for responses."""

from __future__ import annotations

import json
import re
import tracemalloc
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path

import anyio
import pytest
from anyio.abc import ByteStream

from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.server import listener, memory_budget
from huffleraft.node.http.server.memory_budget import MemoryBudget, MemoryBudgets
from tests.huffleraft.node.memory.endings import request
from tests.huffleraft.node.memory.scenes import MB, VALUE, Scene, Shelf, until
from tests.huffleraft.node.memory.test_endings import ETCD_RANGE, ETCD_TXN, GET, TRANSACTION
from tests.huffleraft.raftstore.stores import TIMEOUT

pytestmark = pytest.mark.anyio

CLIENTS = 20
BUDGET = 2 * MB
WATCHES = {
    "native": request("GET /v1/watch?prefix=b"),
    "etcd": request("POST /v3/watch", {"create_request": {"key": "Yg==", "range_end": "Yw=="}}),
}


@asynccontextmanager
async def short_of_memory(
    folder: Path, monkeypatch: pytest.MonkeyPatch, memory_timeout: float = 300, kind=None
) -> AsyncIterator[tuple[Scene, MemoryBudget]]:
    """Yield a node with a small budget for responses, and small buffers in the kernel."""
    settings = partial(
        HttpSettings, responses_bytes=BUDGET, memory_timeout=memory_timeout, send_timeout=300
    )
    budgets = MemoryBudgets(settings())
    monkeypatch.setattr(listener, "HttpSettings", settings)
    monkeypatch.setattr(listener, "MemoryBudgets", lambda _: budgets)
    monkeypatch.setattr(memory_budget, "_STALLED_SECONDS", 300)
    monkeypatch.setattr("huffleraft.node.http.etcd.watches.TIMEOUT_SECONDS", 300)
    monkeypatch.setattr("huffleraft.node.http.etcd.node.TIMEOUT_SECONDS", 300)
    with anyio.fail_after(2 * TIMEOUT):
        async with AsyncExitStack() as stack:
            scene = Scene(stack, folder)
            await (scene.alone() if kind is None else scene.alone_with(kind))
            scene.shrink_send_buffers()
            yield scene, budgets.responses


async def send_without_reading(scene: Scene, budget: MemoryBudget, sent: bytes) -> ByteStream:
    """Send a request, and wait until it has taken memory or waits for some."""
    before = budget.used, len(budget._waiting)
    stream = await scene.connect()
    await stream.send(sent)
    await until(lambda: (budget.used, len(budget._waiting)) != before)
    return stream


@pytest.mark.parametrize(
    "sent",
    [GET, TRANSACTION, ETCD_RANGE, ETCD_TXN],
    ids=["get", "transaction", "etcd range", "etcd transaction"],
)
async def test_further_large_responses_wait(
    sent: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with short_of_memory(tmp_path, monkeypatch) as (scene, budget):
        for _ in range(5):
            await send_without_reading(scene, budget, sent)
        assert budget.used < BUDGET + 1.4 * MB


async def test_a_transaction_that_finds_no_memory_has_no_effect(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async with short_of_memory(tmp_path, monkeypatch, memory_timeout=0.01) as (scene, budget):
        holder = await send_without_reading(scene, budget, TRANSACTION)
        assert b"200 OK" in await holder.receive(100)
        stream = await scene.connect()
        await stream.send(TRANSACTION)
        assert b'"overloaded"' in await stream.receive()
        assert (await scene.node.get("count")).value == b"1"
        assert re.search(r"from 127.0.0.1:\d+ was refused .* large response", caplog.text)
        await stream.send(request("PUT /v1/kv/small", b"1"))
        assert b"200 OK" in await stream.receive()


async def test_large_transactions_take_turns_and_small_ones_pass_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with short_of_memory(tmp_path, monkeypatch) as (scene, _):
        turn = listener.MemoryBudgets(None).write_turn
        turn.acquire_nowait()
        large, small = await scene.connect(), await scene.connect()
        await large.send(
            request("POST /v1/transactions", {"then": [{"do": "delete", "prefix": "b"}]})
        )
        await until(lambda: turn.statistics().tasks_waiting)
        await small.send(request("POST /v1/transactions", {"then": [{"do": "get", "prefix": "s"}]}))
        assert b"200 OK" in await small.receive()
        assert await scene.node.get("big")
        turn.release()
        assert b'"count":1' in await large.receive()
        assert not turn.locked()


@pytest.mark.long
async def test_a_stalled_reader_makes_room_for_a_waiting_transaction(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async with short_of_memory(tmp_path, monkeypatch) as (scene, budget):
        for _ in range(2):
            last = await send_without_reading(scene, budget, TRANSACTION)
        monkeypatch.setattr(memory_budget, "_STALLED_SECONDS", 0)
        assert b"200 OK" in await last.receive()
        assert re.search(r"from 127.0.0.1:\d+ is closed", caplog.text)


@pytest.mark.parametrize("method, error", [("make", b"outcome-unknown"), ("show", b"overloaded")])
async def test_results_of_methods_have_a_ceiling_that_leaves_room_for_small_ones(
    method: str, error: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with short_of_memory(tmp_path, monkeypatch, 0.01, kind=Shelf) as (scene, budget):
        answers = []
        for size in (*[MB - 100] * 5, 60_000):
            stream = await scene.connect()
            await stream.send(request(f"POST /v1/call/{method}", b"[%d]" % size))
            answers.append(await stream.receive(1000))
            assert budget.used < 1.75 * BUDGET
        assert error in answers[-2]
        assert b"200 OK" in answers[-1]


@pytest.mark.long
@pytest.mark.parametrize("api", WATCHES)
async def test_waiting_watches_keep_no_copy_and_miss_nothing(
    api: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with short_of_memory(tmp_path, monkeypatch) as (scene, budget):
        streams = [await scene.connect() for _ in range(CLIENTS)]
        for stream in streams:
            await stream.send(WATCHES[api])
        await until(lambda: len(scene.node._opened.machine.watches) == CLIENTS)
        tracemalloc.start()
        try:
            await scene.node.set("big", VALUE)
            await until(lambda: len(budget._waiting) == CLIENTS - 1)
            assert tracemalloc.get_traced_memory()[0] < CLIENTS * MB / 1.5
        finally:
            tracemalloc.stop()

        await scene.node.set("b", b"the end")
        for stream in streams[3:]:
            await stream.aclose()
        async with anyio.create_task_group() as readers:
            for stream in streams[:3]:
                readers.start_soon(expect_values, stream, [VALUE, b"the end"])
        await until(lambda: not budget.used)


async def expect_values(stream: ByteStream, values: list[bytes]) -> None:
    """Check that the watch on *stream* reports each of *values* once, in order."""
    encoded = [json.dumps(b64encode(value).decode()).encode() for value in values]
    received = bytearray()
    while encoded[-1] not in received[-1000:]:
        received += await stream.receive()
    assert received.count(b'"value":') == len(values)
    assert received.index(encoded[0]) < received.index(encoded[-1])


async def test_a_watch_that_skips_a_large_change_keeps_no_reservation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with short_of_memory(tmp_path, monkeypatch) as (scene, budget):
        stream = await scene.connect()
        only_deletions = {"create_request": {"key": "Ymln", "filters": ["NOPUT"]}}
        await stream.send(request("POST /v3/watch", only_deletions))
        await until(lambda: len(scene.node._opened.machine.watches))
        budget.add(BUDGET)
        await scene.node.set("big", VALUE)
        await until(lambda: budget.has_waiters)
        budget.release(BUDGET)
        await until(lambda: not budget.used)


async def test_a_burst_of_commands_hands_over_its_results_a_few_at_a_time(tmp_path: Path) -> None:
    """Otherwise all results of a batch would be in memory before any budget has seen one."""
    async with AsyncExitStack() as stack:
        scene = Scene(stack, tmp_path)
        await scene.alone_with(Shelf)
        await scene.node.call("make", 0)
        machine, ahead = scene.node._opened.machine, []

        async def make(size: int) -> None:
            assert len(await scene.node.call("make", size)) == size
            ahead.append(machine.last_applied - first - len(ahead))

        first = machine.last_applied
        async with anyio.create_task_group() as tasks:
            for number in range(60):
                tasks.start_soon(make, MB + number)
    assert max(ahead) < 30
