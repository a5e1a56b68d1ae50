"""A node frees the bytes of a request, a connection or a snapshot, however it ends.

Each row happens several times with values of 1 MB, while the cycle collector is off and no timeout
can pass. The memory that Python has allocated must not grow with the number of times.
"""

from __future__ import annotations

import gc
import tracemalloc
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import anyio
import pytest

from huffleraft import errors
from huffleraft.client import Add, Get
from huffleraft.node.codec.peer_messages import Standing
from huffleraft.node.http.etcd import node as etcd_node
from huffleraft.node.http.etcd import watches
from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.server import listener
from tests.huffleraft.node.memory.endings import (
    CHUNK_BYTES,
    ENCODED,
    abandoned,
    answered,
    bad_frame,
    cancelled,
    flush,
    no_space,
    partial_frame,
    raises,
    request,
    reset_at_once,
    retried_on_a_full_disk,
    returns,
    snapshot,
)
from tests.huffleraft.node.memory.scenes import MB, VALUE, Scene
from tests.huffleraft.raftstore.stores import TIMEOUT

pytestmark = pytest.mark.anyio

TIMES = 6
SLACK = 3.5 * MB
"""The latest request may stay in a few variables, until the next one replaces it."""


@dataclass
class Row:
    scene: Callable
    end: Callable
    stored: int = 0
    """How many copies of the value are rightly kept each time, in logs, rows and histories."""
    http: dict = field(default_factory=dict)
    etcd_timeout: float = 300


PUT = request("PUT /v1/kv/k", VALUE)
BRIEF_PUT = request("PUT /v1/kv/k?timeout=0.02", VALUE)
FORWARDED_PUT = request("PUT /v1/kv/k?leader=forward", VALUE)
GET = request("GET /v1/kv/big")
MANY_GETS = 20 * GET
COUNT_AND_READ = {"then": [{"do": "add", "key": "count"}, {"do": "get", "key": "big"}]}
TRANSACTION = request("POST /v1/transactions", COUNT_AND_READ)
WATCH = request("GET /v1/watch?key=big&after_index=0")
CHUNK = b"%x\r\n%b\r\n" % (MB, VALUE)

BIG = "Ymln"  # in base64
ETCD_PUT = request("POST /v3/kv/put", {"key": "aw==", "value": ENCODED})
ETCD_RANGE = request("POST /v3/kv/range", {"key": BIG})
ETCD_TXN = request(
    "POST /v3/kv/txn",
    {"success": [{"request_put": {"key": "aw=="}}, {"request_range": {"key": BIG}}]},
)
ETCD_WATCH = request("POST /v3/watch", {"create_request": {"key": BIG, "start_revision": 1}})


def chunked(body: bytes) -> bytes:
    return request("PUT /v1/kv/k", body, "Transfer-Encoding: chunked")


def etcd_put(**fields: object) -> bytes:
    return request("POST /v3/kv/put", {"key": "aw==", "value": ENCODED, **fields})


def set_briefly(node, value):
    return node.set("k", value, timeout=0.02)


async def set_in_a_thread(node, value):
    def call():
        with suppress(*NOT_STARTED):
            return set_briefly(node, value)

    assert not await anyio.to_thread.run_sync(call)


def set_patiently(node, value):
    return node.set("k", value)


def count_and_read(node, _value):
    return node.transact(Add("count", 1), Get("big"))


NOT_STARTED = (errors.NoLeader, errors.Overloaded)  # the latter if the machine is busy
UNFINISHED = (errors.OutcomeUnknown, errors.Overloaded)

NATIVE = {
    "written": Row(Scene.alone, answered(PUT, 200), stored=3),
    "read": Row(Scene.alone, answered(GET, 200, reads=MB)),
    "read in a transaction": Row(Scene.alone, answered(TRANSACTION, 200, reads=MB)),
    "read through the leader": Row(
        Scene.follower,
        answered(request("POST /v1/transactions?leader=forward", COUNT_AND_READ), 200, reads=MB),
    ),
    "condition failed": Row(
        Scene.alone, answered(request("PUT /v1/kv/k", VALUE, 'If-Match: "1"'), 412), stored=1
    ),
    "redirected": Row(Scene.follower, answered(PUT, 307)),
    "no leader": Row(Scene.leaderless, answered(PUT, 503)),
    "overloaded": Row(Scene.overloaded, answered(PUT, 503)),
    "refused by the leader": Row(
        Scene.follower_of_an_overloaded_leader, answered(FORWARDED_PUT, 503)
    ),
    "disk full": Row(Scene.full, answered(PUT, 503)),
    "timed out": Row(Scene.stuck_leader, answered(BRIEF_PUT, (503, 504)), stored=2),
    "bad option": Row(Scene.alone, answered(request("PUT /v1/kv/k?timeout=x", VALUE), 400)),
    "bad JSON": Row(Scene.alone, answered(request("POST /v1/transactions", VALUE), 400)),
    "no such route": Row(Scene.alone, answered(request("PUT /v1/nothing", VALUE), 404)),
    "no token": Row(Scene.guarded, answered(PUT, 401)),
    "too large": Row(Scene.alone, answered(chunked(2 * CHUNK), 413)),
    "bad chunk": Row(Scene.alone, answered(chunked(CHUNK + b"?\r\n"), 400)),
    "too slow": Row(Scene.alone, answered(PUT[:-1], 408), http={"body_timeout": 0.1}),
    "closed in the body": Row(Scene.alone, abandoned(PUT[:-1])),
    "reset in the body": Row(Scene.alone, abandoned(PUT[:-1], resets=True)),
    "reset in the body, with TLS": Row(Scene.encrypted, abandoned(PUT[:-1], resets=True)),
    "reset before the response": Row(Scene.follower, abandoned(PUT, resets=True)),
    "reset before a large response": Row(Scene.alone, reset_at_once(TRANSACTION)),
    "reset in a response": Row(Scene.alone, abandoned(MANY_GETS, resets=True, reads=1)),
    "reset in a response, with TLS": Row(
        Scene.encrypted, abandoned(MANY_GETS, resets=True, reads=1)
    ),
    "never read": Row(Scene.alone, answered(MANY_GETS, 200), http={"send_timeout": 0.1}),
    "idle watch": Row(Scene.alone, answered(WATCH, 200, reads=4 * MB // 3)),
    "idle watch, with access control": Row(
        Scene.authorized, answered(WATCH, 200, reads=4 * MB // 3)
    ),
    "reset in a watch": Row(Scene.alone, abandoned(WATCH, resets=True, reads=1000)),
    "method raised": Row(
        Scene.follower_of_a_class,
        answered(request("POST /v1/call/refuse", b'["%b"]' % VALUE), 422),
    ),
}

ETCD = {
    "written": Row(Scene.alone, answered(ETCD_PUT, 200), stored=3),
    "read": Row(Scene.alone, answered(ETCD_RANGE, 200, reads=4 * MB // 3)),
    "read in a transaction": Row(Scene.alone, answered(ETCD_TXN, 200, reads=4 * MB // 3)),
    "read through the leader": Row(Scene.follower, answered(ETCD_TXN, 200, reads=4 * MB // 3)),
    "no such lease": Row(Scene.alone, answered(etcd_put(lease=7), 404), stored=1),
    "no leader": Row(Scene.leaderless, answered(ETCD_PUT, (429, 503)), etcd_timeout=0.02),
    "overloaded": Row(Scene.overloaded, answered(ETCD_PUT, (429, 503)), etcd_timeout=0.02),
    "disk full": Row(Scene.full, answered(ETCD_PUT, (429, 503)), etcd_timeout=0.02),
    "timed out": Row(
        Scene.stuck_leader, answered(ETCD_PUT, (429, 503)), stored=2, etcd_timeout=0.02
    ),
    "bad field": Row(Scene.alone, answered(etcd_put(lease="x"), 400)),
    "bad JSON": Row(Scene.alone, answered(request("POST /v3/kv/put", VALUE), 400)),
    "closed in the body": Row(Scene.alone, abandoned(ETCD_PUT[:-1])),
    "reset in a response": Row(Scene.alone, abandoned(20 * ETCD_RANGE, resets=True, reads=1)),
    "idle watch": Row(Scene.alone, answered(ETCD_WATCH, 200, reads=4 * MB // 3)),
    "reset in a watch": Row(Scene.alone, abandoned(ETCD_WATCH, resets=True, reads=1000)),
}

EMBEDDED = {
    "read in a transaction": Row(Scene.alone, returns(count_and_read)),
    "read through the leader": Row(Scene.follower, returns(count_and_read)),
    "no leader": Row(Scene.leaderless, raises(NOT_STARTED, set_briefly)),
    "overloaded": Row(Scene.overloaded, raises(errors.Overloaded, set_briefly)),
    "disk full": Row(Scene.full, raises(errors.DiskFull, set_briefly)),
    "timed out": Row(Scene.stuck_leader, raises(UNFINISHED, set_briefly), stored=2),
    "timed out at the leader": Row(
        Scene.follower_of_a_stuck_leader, raises(UNFINISHED, set_briefly), stored=2
    ),
    "no leader, blocking": Row(Scene.blocking, returns(set_in_a_thread)),
    "cancelled": Row(Scene.stuck_leader, cancelled(set_patiently), stored=2),
    "cancelled without a leader": Row(Scene.leaderless, cancelled(set_patiently)),
    "query answered": Row(Scene.follower_of_a_class, returns(lambda n, v: n.call("measure", v))),
    "query answered by the leader": Row(
        Scene.follower_of_a_class, returns(lambda n, v: n.read("measure", v, consistency="lease"))
    ),
    "command raised": Row(
        Scene.follower_of_a_class,
        raises(errors.MethodRaised, lambda n, v: n.call("reject", v)),
        stored=2,
    ),
    "write retried on a full disk": Row(Scene.full, retried_on_a_full_disk),
    "flush on a full disk": Row(Scene.full, raises(errors.StorageFull, flush)),
}

PEERS = {
    "bad frame": Row(Scene.alone, bad_frame),
    "closed in a frame": Row(Scene.alone, partial_frame(closes=True)),
    "reset in a frame": Row(Scene.alone, partial_frame(closes=True, resets=True)),
    "replaced in a frame": Row(Scene.alone, partial_frame(closes=False)),
    "snapshot interrupted": Row(Scene.follower_on_sqlite, snapshot(Standing.MORE)),
    "snapshot refused": Row(Scene.follower_on_sqlite, snapshot(Standing.REFUSED)),
    "snapshot damaged": Row(Scene.follower_on_sqlite, snapshot(Standing.DAMAGED, size=CHUNK_BYTES)),
    "snapshot too long": Row(Scene.follower_on_sqlite, snapshot(Standing.DAMAGED, size=1)),
    "snapshot without space": Row(
        Scene.follower_on_sqlite, snapshot(Standing.NO_ROOM, before_chunk=no_space)
    ),
}

TABLE = {"native": NATIVE, "etcd": ETCD, "embedded": EMBEDDED, "peer": PEERS}
EVERYDAY = {"no leader", "read in a transaction", "closed in the body", "snapshot without space"}
ROWS = [
    pytest.param(row, id=f"{source}: {name}", marks=() if name in EVERYDAY else pytest.mark.long)
    for source, rows in TABLE.items()
    for name, row in rows.items()
]


@contextmanager
def tracing_without_collector() -> Iterator[None]:
    gc.disable()
    tracemalloc.start()
    try:
        yield
    finally:
        tracemalloc.stop()
        gc.enable()


async def settled_growth(allowed: float) -> int:
    """Return the bytes allocated since tracing began, once the nodes have had time to free them."""
    with anyio.move_on_after(TIMEOUT):
        while tracemalloc.get_traced_memory()[0] > allowed:  # noqa: ASYNC110
            await anyio.sleep(0.01)
    return tracemalloc.get_traced_memory()[0]


def largest_allocations() -> str:
    return "\n".join(map(str, tracemalloc.take_snapshot().statistics("lineno")[:3]))


@pytest.mark.long
@pytest.mark.parametrize("row", ROWS)
async def test_memory_does_not_grow(
    row: Row, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = {"linger": 300, "send_timeout": 300, "memory_timeout": 300, **row.http}
    monkeypatch.setattr(listener, "HttpSettings", partial(HttpSettings, **settings))
    for module in etcd_node, watches:
        monkeypatch.setattr(module, "TIMEOUT_SECONDS", row.etcd_timeout)
    allowed = SLACK + TIMES * row.stored * MB
    with anyio.fail_after(4 * TIMEOUT):
        async with AsyncExitStack() as stack:
            scene = Scene(stack, tmp_path)
            await row.scene(scene)
            with tracing_without_collector():
                for _ in range(TIMES):
                    await row.end(scene)
                grown = await settled_growth(allowed)
                assert grown <= allowed, largest_allocations()
