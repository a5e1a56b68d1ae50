"""The memory budget for large bodies: which requests wait, and which are refused."""

import json
import math
from collections.abc import Callable
from contextlib import AsyncExitStack
from types import SimpleNamespace

import anyio
import pytest
from anyio.abc import SocketStream

from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.server import excess_log, listener, memory_budget, share
from huffleraft.node.http.server.memory_budget import BodyMemory, MemoryBudget
from tests.huffleraft.node.http.server import Server, open_server, read_response
from tests.huffleraft.node.runtime.harness import TIMEOUT, ManualClock

pytestmark = pytest.mark.anyio

LARGE = 70_000
"""The size of a body in bytes. The budget of `SHORT_WAIT` holds only one such body."""

SHORT_WAIT = HttpSettings(bodies_bytes=100_000, memory_timeout=0.1)
LONG_WAIT = HttpSettings(bodies_bytes=100_000, memory_timeout=3_600)


def put(key: str, query: str = "", size: int = LARGE) -> bytes:
    head = f"PUT /v1/kv/{key}{query} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {size}\r\n\r\n"
    return head.encode() + bytes(size)


def swap(key: str, query: str) -> bytes:
    """Build a compare-and-set request of about `LARGE` bytes."""
    body = json.dumps({"old": None, "new": "A" * LARGE}).encode()
    head = f"POST /v1/cas/{key}{query} HTTP/1.1\r\nHost: localhost\r\n"
    head += f"Content-Length: {len(body)}\r\n\r\n"
    return head.encode() + body


async def hang(server: Server, stream: SocketStream) -> anyio.Event:
    """Send a large write on *stream*, whose response waits for the returned event."""
    server.store.hang = anyio.Event()
    await stream.send(put("first"))
    while not server.store.timeouts:
        await anyio.lowlevel.checkpoint()
    return server.store.hang


async def test_a_small_body_of_unknown_length_releases_its_reservation() -> None:
    head = ["PUT /v1/kv/a HTTP/1.1", "Host: localhost", "Transfer-Encoding: chunked"]
    async with open_server(SHORT_WAIT) as server, await server.connect() as first:
        await first.send("\r\n".join([*head, "Expect: 100-continue", "", ""]).encode())
        assert b"100 Continue" in await read_response(first)
        await first.send(b"1\r\nx\r\n0\r\n\r\n" + put("b", size=1))
        received = b""
        while received.count(b"200 OK") < 2:
            received += await first.receive()

        async with await server.connect() as second:
            await second.send(put("large"))
            assert b"200 OK" in await read_response(second)


@pytest.mark.parametrize("size,is_counted", [(1, False), (LARGE, True)])
async def test_a_watch_keeps_memory_only_for_a_large_body(size: int, is_counted: bool) -> None:
    head = ["POST /v3/watch HTTP/1.1", "Host: localhost", "Transfer-Encoding: chunked"]
    async with open_server(LONG_WAIT) as server, await server.connect() as watch:
        bodies = server.listener._budgets.bodies
        await watch.send("\r\n".join([*head, "Expect: 100-continue", "", ""]).encode())
        assert b"100 Continue" in await read_response(watch)
        body = b'{"create_request":{"key":"YQ=="}}'.ljust(size)
        await watch.send(b"%x\r\n%b\r\n0\r\n\r\n" % (len(body), body))
        assert b"200 OK" in await watch.receive()
        assert bool(bodies.used) == is_counted


async def test_a_large_body_without_memory_is_definitely_refused_but_a_small_one_is_served() -> (
    None
):
    async with open_server(SHORT_WAIT) as server, await server.connect() as first:
        release = await hang(server, first)
        response = await server.ask(put("second"))
        assert response.startswith(b"HTTP/1.1 503")
        assert b'"code":"overloaded"' in response
        assert b'"definite":true' in response
        assert b"Retry-After: " in response
        async with await server.connect() as small:
            await small.send(put("small", size=5))
            release.set()
            assert b"200 OK" in await read_response(small)
        assert b"200 OK" in await read_response(first)
        assert b"200 OK" in await send_request(server, put("third"))


async def send_request(server: Server, sent: bytes) -> bytes:
    async with await server.connect() as stream:
        await stream.send(sent)
        return await read_response(stream)


@pytest.mark.parametrize("write", [put, swap])
async def test_the_wait_for_memory_counts_against_the_requests_timeout(
    write: Callable[[str, str], bytes],
) -> None:
    async with open_server(LONG_WAIT) as server, await server.connect() as first:
        release = await hang(server, first)
        async with await server.connect() as second:
            await second.send(write("second", "?timeout=50"))
            while not server.listener._budgets.bodies._waiting:
                await anyio.lowlevel.checkpoint()
            assert len(server.store.timeouts) == 1
            release.set()
            assert b"200 OK" in await read_response(second)
        assert b"200 OK" in await read_response(first)
        assert server.store.timeouts[0] is None
        assert server.store.timeouts[1] < 50


async def test_the_wait_for_memory_is_limited_by_the_timeout_in_any_notation() -> None:
    async with open_server(LONG_WAIT) as server, await server.connect() as first:
        await hang(server, first)
        with anyio.fail_after(TIMEOUT):
            assert b"overloaded" in await server.ask(put("second", "?timeout=.1"))


@pytest.mark.long
async def test_all_waits_of_a_body_share_half_of_its_requests_timeout(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A body from a slow client may have to wait several times."""
    clock = ManualClock()
    for module in (listener, memory_budget, share):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=clock.now, time=clock.now))
    settings = HttpSettings(slow_bodies_bytes=40_000, body_timeout=3_600, memory_timeout=3_600)
    async with open_server(settings) as server, AsyncExitStack() as stack:
        budgets = server.listener._budgets

        async def slow(query: str, sent: int) -> SocketStream:
            """Connect a client that sends *sent* bytes of a large body, and then pauses."""
            stream = await stack.enter_async_context(await server.connect())
            await stream.send(put("k", query)[: sent - LARGE])
            while not budgets.bodies.used:
                await anyio.lowlevel.checkpoint()
            clock.time += 1
            while budgets.bodies.used:
                await anyio.lowlevel.checkpoint()
            return stream

        async def fill() -> SocketStream:
            """Connect a client that uses up the memory for slow bodies."""
            stream = await slow("", 40_000 - budgets.slow_bodies.used - 1)
            await stream.send(bytes(1))
            while budgets.slow_bodies.used < 40_000:
                await anyio.lowlevel.checkpoint()
            return stream

        waiter = await slow("?timeout=100", 10_000)
        first = await fill()
        await waiter.send(bytes(1))
        while not budgets.slow_bodies.has_waiters:
            await anyio.lowlevel.checkpoint()
        clock.time += 60
        await first.send(bytes(LARGE - 40_000))
        assert b"200 OK" in await read_response(first)
        await fill()
        await waiter.send(bytes(1))
        with anyio.fail_after(TIMEOUT):
            assert b"overloaded" in await read_response(waiter)


@pytest.mark.long
async def test_slow_clients_are_served_and_delay_no_other_request(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(memory_budget, "_RESERVED_SECONDS", 0.01)
    async with open_server(LONG_WAIT) as server, AsyncExitStack() as stack:
        budgets = server.listener._budgets
        slow = [await stack.enter_async_context(await server.connect()) for _ in range(4)]
        for number, stream in enumerate(slow):
            await stream.send(put(f"slow{number}")[:30_000])
            while not budgets.bodies.used:
                await anyio.lowlevel.checkpoint()
            while budgets.bodies.used:
                await anyio.lowlevel.checkpoint()
        assert b"200 OK" in await send_request(server, put("quick"))
        for number, stream in enumerate(slow):
            await stream.send(put(f"slow{number}")[30_000:])
            assert b"200 OK" in await read_response(stream)
        assert (budgets.bodies.used, budgets.slow_bodies.used) == (0, 0)


async def test_memory_stays_reserved_for_a_body_while_its_request_is_handled(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(memory_budget, "_RESERVED_SECONDS", 0.01)
    async with open_server(SHORT_WAIT) as server, await server.connect() as first:
        release = await hang(server, first)
        for _ in range(3):  # each waits many times longer than a reservation lasts
            assert b"overloaded" in await server.ask(put("second"))
        release.set()
        assert b"200 OK" in await read_response(first)


async def test_large_responses_that_are_not_read_use_up_the_memory_for_more() -> None:
    settings = HttpSettings(responses_bytes=1 << 20, memory_timeout=0.1)
    get = b"GET /v1/kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n"
    async with open_server(settings) as server:
        await server.store.set("a", bytes(1 << 20))
        async with await server.connect() as idle:
            await idle.send(get * 20)  # more than any buffer between the two
            response = b""
            while b"overloaded" not in response:  # until the buffers are full
                response = await send_request(server, get)
            head = b"HEAD /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
            assert b"200 OK" in await server.ask(head)  # it has no body to buffer
        while server.listener._budgets.responses.used:
            await anyio.lowlevel.checkpoint()
        assert b"200 OK" in await send_request(server, get)


async def test_memory_is_granted_in_order_and_none_leaks_when_a_waiter_gives_up() -> None:
    budget, granted = MemoryBudget(10), list[str]()

    async def ask(name: str, size: int) -> None:
        await budget.acquire(size)
        granted.append(name)

    await budget.acquire(8)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(ask, "large", 9)
        await anyio.wait_all_tasks_blocked()
        with anyio.move_on_after(0):
            await budget.acquire(5)
        tasks.start_soon(ask, "small", 2)
        await anyio.wait_all_tasks_blocked()
        assert granted == []  # if small ones could go first, the large one could starve
        budget.release(8)
        await anyio.wait_all_tasks_blocked()
        assert granted == ["large"]
        budget.release(9)
    assert granted == ["large", "small"]
    assert budget.used == 2
    budget.release(2)
    await budget.acquire(1_000)  # more than the budget is granted if nothing else is in use
    assert not budget.acquire_nowait(1)


async def test_a_slow_node_reads_no_more_than_it_can_handle_in_a_second() -> None:
    budget = MemoryBudget(1_000_000, 1_000)
    budget._throughput.record(0.0, 0, more=True)
    for second in range(1, 10):
        budget._throughput.record(float(second), 50_000, more=True)
    assert budget.acquire_nowait(45_000)
    assert not budget.acquire_nowait(10_000)
    assert budget.expected_wait == pytest.approx(45_000 / 50_000, rel=0.05)


async def test_memory_that_slow_bodies_release_lets_fast_ones_continue(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = ManualClock()
    monkeypatch.setattr(memory_budget, "time", SimpleNamespace(monotonic=clock.now, time=clock.now))
    bodies, slow_bodies = MemoryBudget(1_000_000, 1_000), MemoryBudget(1_000_000)
    pairs = [(BodyMemory(bodies, slow_bodies), BodyMemory(bodies, slow_bodies)) for _ in range(10)]
    async with anyio.create_task_group() as tasks:
        for slow, quick in pairs:
            for memory, size in ((slow, 900_000), (quick, 200_000)):
                tasks.start_soon(memory.wait, size)
                await anyio.wait_all_tasks_blocked()
        for slow, quick in pairs:
            clock.time += 1
            slow.release_if_slow(clock.now())
            await anyio.wait_all_tasks_blocked()
            quick.complete()
            quick.release()
            await anyio.wait_all_tasks_blocked()
    assert bodies.acquire_nowait(500_000)
    assert bodies.acquire_nowait(400_000)


async def test_a_small_body_passes_the_large_ones_that_wait() -> None:
    bodies, slow_bodies = MemoryBudget(LARGE), MemoryBudget(LARGE)
    holder, large, small = (BodyMemory(bodies, slow_bodies) for _ in range(3))
    assert holder.may_read(0, LARGE)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(large.wait, LARGE)
        await anyio.wait_all_tasks_blocked()
        assert small.may_read(0, 60_000)
        assert not BodyMemory(bodies, slow_bodies).may_read(0, 60_000)  # that room has a limit too
        small.release()
        holder.release()


async def test_slow_bodies_that_end_together_are_handled_within_the_budget() -> None:
    bodies, slow_bodies = MemoryBudget(LARGE), MemoryBudget(10 * LARGE)
    first, second = BodyMemory(bodies, slow_bodies), BodyMemory(bodies, slow_bodies)
    for memory in (first, second):
        assert memory.may_read(0, LARGE)
        memory.release_if_slow(math.inf)
        assert memory.may_read(LARGE - 1, LARGE)
    assert first.complete()
    assert not second.complete()
    first.release()
    await second.wait(LARGE)
    assert (bodies.used, slow_bodies.used) == (LARGE, 0)


def test_the_log_has_one_line_for_each_kind_of_event_in_ten_seconds(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    clock, log = ManualClock(), excess_log.ExcessLog()
    monkeypatch.setattr(excess_log, "time", SimpleNamespace(monotonic=clock.now))
    for second in range(11):
        log.note(f"h:{second}", "waited")
        clock.time += 1
    log.note("h:11", "is closed")
    assert caplog.messages == [
        "the connection from h:0 waited",
        "the connection from h:10 waited (9 more since the previous such line)",
        "the connection from h:11 is closed",
    ]
