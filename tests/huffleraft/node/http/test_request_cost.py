"""No request holds up the event loop for long. Cost is counted in calls and bytes, not time."""

import json
import sys
import tracemalloc
from base64 import b64encode
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Any

import anyio
import anyio.lowlevel
import pytest

from huffleraft import MemoryDisk, RaftMachine, RaftStore, command
from huffleraft.node.codec.fields import MEMBERS_MAX
from huffleraft.node.codec.json_values import check_value_count
from huffleraft.node.http.etcd.routes import ETCD_ROUTES
from huffleraft.node.http.messages import Request, Response
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.http_protocol import HttpProtocol
from huffleraft.node.http.table import body_bytes_max
from huffleraft.node.kv.history import History
from huffleraft.node.kv.watching import Watch, Watches
from huffleraft.node.machine.ranges import Range
from tests.huffleraft.node.http.documented import PATHS
from tests.huffleraft.raftstore.stores import STABLE

pytestmark = pytest.mark.anyio

asyncio_only = pytest.mark.parametrize("anyio_backend", ["asyncio"])

SIZES = [
    pytest.param(400_000, id="small"),
    pytest.param(None, id="largest", marks=pytest.mark.full),
]


@dataclass
class Cost:
    calls: int = 0
    peak_bytes: int = 0


@contextmanager
def measure() -> Iterator[Cost]:
    cost = Cost()

    def count(*_: object) -> None:
        cost.calls += 1

    tracemalloc.start()
    sys.setprofile(count)
    try:
        yield cost
    finally:
        sys.setprofile(None)
        cost.peak_bytes = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()


async def send(router: Router, method: str, path: str, body: bytes) -> Response:
    return await router.answer(Request(method, path.encode(), b"", (), body, keep_alive=True))


@pytest.fixture
async def router() -> AsyncIterator[Router]:
    async with RaftStore.open(MemoryDisk(), listen=None, settings=STABLE) as store:
        yield Router(store.local_api)


def generate_bad_bodies(size: int) -> Iterator[tuple[str, bytes]]:
    """Yield bodies of nearly *size* bytes that no route accepts."""
    size -= 200

    def repeat(text: str) -> str:
        return text * (size // len(text))

    # etcd's routes ignore unknown names, but each knows one of these and refuses its value.
    bad = ",".join(f'"{name}":0.5' for name in ("key", "ID", "compare", "create_request", "name"))
    bodies = {
        "many conditions": '{"when":[' + repeat("{},") + "{}]}",
        "many etcd conditions": '{"compare":[' + repeat("{},") + "{}]}",
        "many names": "{" + "".join(f'"{number:06}":0,' for number in range(size // 11)) + '"":0}',
        "many messages": repeat("{}"),
        "many strings": repeat('"'),
        "deep": '{"a":' + repeat("["),
        "deep and short": '{"a":' + "[" * 4_000 + " " * (size - 4_000),
        "long name": '{"a' + repeat("A") + '":0,' + bad + "}",
        "long escapes": '{"a' + repeat('\\"') + '":0,' + bad + "}",
        "long number": '{"a":' + repeat("9") + "," + bad + "}",
    }
    for name, body in bodies.items():
        yield name, body.encode()


async def require_cheap_refusal(router: Router, method: str, path: str, body: bytes) -> None:
    await send(router, method, path, b"x")  # fills caches
    with measure() as cost:
        response = await send(router, method, path, body)
    assert response.status == 400, response.body[:300]
    assert len(response.body) < 3_000
    assert cost.calls < 10_000
    assert cost.peak_bytes < 5 * len(body) + 4_000_000


@pytest.mark.long
@asyncio_only
@pytest.mark.parametrize("size", SIZES)
async def test_every_route_refuses_a_huge_body_cheaply(router: Router, size: int | None) -> None:
    routes = [
        (method.upper(), path.replace("{key}", "k"))
        for path, item in PATHS.items()
        for method in ("post", "put")
        if "requestBody" in item.get(method, ()) and not path.startswith(("/v1/kv/", "/v1/call/"))
    ]
    # These ignore their body, or the port limits it to 4 KiB.
    exempt = (b"/leases", b"/list", b"/status", b"/authenticate")
    etcd_paths = [one.fixed_path for one in ETCD_ROUTES if one.method == "POST"]
    routes += [("POST", one.decode()) for one in etcd_paths if not one.endswith(exempt)]
    assert {("POST", "/v1/transactions"), ("POST", "/v3/kv/txn")} <= set(routes)
    for method, path in routes:
        for name, body in generate_bad_bodies(size or body_bytes_max(path.encode())):
            try:
                await require_cheap_refusal(router, method, path, body)
            except AssertionError as error:
                error.add_note(f"{method} {path}: {name}")
                raise


@asyncio_only
async def test_long_keys_and_names_of_enums_are_refused_cheaply(router: Router) -> None:
    long = b64encode(b"k" * 100_000).decode()
    keys = {"key": long, "range_end": long}
    for path, body in (
        ("/v1/transactions", {"when": [{"range": [long, long]}]}),
        ("/v1/transactions", {"then": [{"do": long}]}),
        ("/v3/kv/range", keys),
        ("/v3/kv/range", {"key": "aw==", "sort_order": long}),
        ("/v3/kv/deleterange", keys),
        ("/v3/kv/txn", {"compare": [keys]}),
        ("/v3/watch", {"create_request": keys}),
    ):
        await require_cheap_refusal(router, "POST", path, json.dumps(body).encode())


@asyncio_only
async def test_nesting_of_any_depth_is_refused_without_an_internal_error(router: Router) -> None:
    for path, opening, closing in (
        ("/v1/transactions", '{"do":"transaction","then":[', "]}"),
        ("/v3/kv/txn", '{"success":[{"request_txn":', "}]}"),
    ):
        for depth in (5, 100, 200, 300, 450, 700, 2_000):
            body = opening * depth + ("{}" if "txn" in path else "") + closing * depth
            assert (await send(router, "POST", path, body.encode())).status == 400


class Summing:
    @command
    def add(self, numbers: list[int], note: Any = None) -> int:
        return sum(numbers)


@asyncio_only
async def test_a_call_may_take_a_long_list_and_is_refused_at_its_first_bad_value() -> None:
    async with RaftMachine.open(Summing, MemoryDisk(), listen=None, settings=STABLE) as node:
        router = Router(node.local_api)
        total = await send(router, "POST", "/v1/call/add", json.dumps([[1] * 20_000]).encode())
        assert json.loads(total.body) == 20_000
        for body in (
            b"[[" + b"{}," * 300_000 + b"{}]]",
            b"[[]," + b"[" * 1_000_000,
            b"[[" + b"9" * 1_000_000 + b"]]",
            b'{"' + b"A" * 1_000_000 + b'":0}',
        ):
            await require_cheap_refusal(router, "POST", "/v1/call/add", body)


def test_the_largest_membership_change_is_within_the_limit() -> None:
    joining = {"address": "host:1", "id": "n", "learner": True}
    ids = ["n"] * MEMBERS_MAX
    change = {"add": [joining] * MEMBERS_MAX, "promote": ids, "remove": ids, "force": True}
    check_value_count(json.dumps(change).encode())


def test_a_body_in_tiny_chunks_takes_no_more_memory_than_a_whole_one() -> None:
    protocol = HttpProtocol()
    protocol.receive(
        b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
    )
    with measure() as cost:
        for _ in range(20):
            assert protocol.take() is None
            protocol.receive(b"2\r\nab\r\n" * 500)
        protocol.receive(b"0\r\n\r\n")
        request = protocol.take()
    assert isinstance(request, Request)
    assert request.body == b"ab" * 10_000
    assert cost.peak_bytes < 100_000


async def test_watches_of_one_large_entry_let_other_tasks_run_between_them() -> None:
    history, finished = History(1), []
    watches = Watches(history, lambda: 1)
    history.add(1, tuple((f"k{number}", None) for number in range(1_000)))

    async def read(watch: Watch) -> None:
        finished.append(await watch.next())

    with ExitStack() as stack:
        async with anyio.create_task_group() as tasks:
            for _ in range(10):
                tasks.start_soon(read, stack.enter_context(watches.watch(Range.of_prefix("k"), 0)))
            while (before := len(finished)) < 10:
                await anyio.lowlevel.checkpoint()
                assert len(finished) - before <= 2  # trio may run this task first, then last
