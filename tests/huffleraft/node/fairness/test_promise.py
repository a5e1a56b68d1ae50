"""While one client does anything within the limits, another client's small requests go through.

A real node serves each row of the table in `operations`. Waits are measured in the work that the
node does meanwhile (see `counting`).
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from huffleraft import RaftMachine, RaftStore
from huffleraft.client.messages import CONNECTIONS
from huffleraft.node.http.table import RULES
from tests.huffleraft.node.fairness.clients import PACES, Node, heavy_client, text
from tests.huffleraft.node.fairness.counting import counting_loop
from tests.huffleraft.node.fairness.operations import (
    MEDIUM,
    ROWS,
    SMALL_LEASE,
    Blobs,
    Row,
    fill,
    rule_of,
    with_timeout,
)

WAIT_MAX = 375_000
"""The most work, in keys, during a small request."""

TURN_MAX = 150_000
"""The most work in one turn of the event loop, which heartbeats have to wait for."""

LOCK_STEPS = [
    {"do": "grant", "ttl": 60, "lease": 9},
    {"do": "acquire", "key": "small/lock", "value": "", "lease": 9},
]
SMALL_REQUESTS = [
    ("PUT /v1/kv/small/a", MEDIUM),
    ("GET /v1/kv/medium", b""),
    ("GET /v1/kv?prefix=small/", b""),
    (
        "POST /v1/transactions",
        {"then": [{"do": "add", "key": "n"}, {"do": "get", "key": "medium"}]},
    ),
    ("POST /v1/transactions", {"then": LOCK_STEPS}),
    (f"POST /v1/leases/{SMALL_LEASE}", b""),
    ("POST /v1/transactions", {"then": [{"do": "end", "lease": 9}]}),
    ("POST /v3/kv/put", {"key": text("small/b"), "value": "eA=="}),
    ("POST /v3/kv/range", {"key": text("small/"), "range_end": text("small0")}),
]
SMALL_CALLS = [
    ("POST /v1/call/produce", b"[%d]" % len(MEDIUM)),
    ("POST /v1/call/consume", b'["%b"]' % MEDIUM),
    ("POST /v1/call/show", b"[%d]" % len(MEDIUM)),
]


def test_every_route_has_a_row() -> None:
    missing = set(RULES) - {rule_of(row.line) for row in ROWS}
    assert not [f"{rule.method} {rule.path}" for rule in missing], "add it to operations.py"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory) -> Iterator[tuple[Node, Node]]:
    """A store and a replicated class."""
    options = {"listen": "127.0.0.1:0", "create": True}
    with (
        counting_loop() as loop,
        loop.running(RaftStore.open(tmp_path_factory.mktemp("store"), **options)) as store,
        loop.running(RaftMachine.open(Blobs, tmp_path_factory.mktemp("blobs"), **options)) as blobs,
    ):
        fill(Node(loop, store))
        yield Node(loop, store), Node(loop, blobs)


@pytest.mark.full
@pytest.mark.skipif(sys.platform != "linux", reason="needs loopback to deliver at once")
@pytest.mark.parametrize(
    "row, pace",
    [(row, pace) for row in ROWS for pace in (PACES if row.is_bulky else PACES[:1])],
    ids=str,
)
def test_a_small_client_is_served_beside(row: Row, pace: str, nodes) -> None:
    node: Node = nodes[row.of_class]
    node.loop.run_until_clients_are_gone()
    if row.before is not None:
        row.before(node)
    node.loop.run_until_idle()
    small = [*(SMALL_CALLS if row.of_class else SMALL_REQUESTS)]
    with ExitStack() as stack:
        # A short timeout keeps the node from working for long after the heavy client has left.
        line = with_timeout(row.line, 0.6)
        stack.enter_context(heavy_client(node, line, row.body, row.connections, pace))
        if row.watched:
            node.loop.run_until_idle()
        if row.change is not None:
            small.insert(0, row.change)
        if row.stream is not None:
            stack.enter_context(heavy_client(node, *row.stream, CONNECTIONS, repeats=True))
        node.loop.longest_turn = 0
        waits = [node.cost_of(with_timeout(line), body) for line, body in small]
    assert max(waits) < WAIT_MAX
    assert node.loop.longest_turn < TURN_MAX
