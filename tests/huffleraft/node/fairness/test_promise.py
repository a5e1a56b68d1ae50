"""While one client does anything within the limits, another client's small requests go through.

A real node serves each row of the table in `operations`. Waits are measured
in the node's CPU time, so the machine's load hardly matters. On a slow processor, the limits grow
in proportion to the time that a fixed computation takes in the same test.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext

import pytest

from huffleraft.node.http.limits import raise_limit
from huffleraft.node.http.table import ROUTES, RULES, find_rule
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.fairness.clients import (
    PACES,
    PATIENCE,
    Node,
    heavy_client,
    measuring_pauses,
    repeating,
    text,
)
from tests.huffleraft.node.fairness.operations import MEDIUM, ROWS, SMALL_LEASE, Row, fill
from tests.support.nodes import alone

WAIT_MAX = 1.5
"""The promise is two seconds. The rest is for the disk and the network."""

PAUSE_MAX = NodeSettings().election_min
"""If the event loop is busy for longer, the leader may be deposed."""

CALIBRATION_SECONDS = 0.06
"""The limits above hold as they are on a processor that needs at most this for `slowness`."""

ROUNDS = 2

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


def slowness() -> float:
    began = time.thread_time()
    sum(number * number for number in range(1_000_000))
    return max(1.0, (time.thread_time() - began) / CALIBRATION_SECONDS)


def rule_of(line: str):
    method, target = line.split()
    return find_rule(method, target.partition("?")[0].encode())


def with_timeout(line: str, seconds: float) -> str:
    """Add a timeout to the request, if its route takes one and does not wait for changes."""
    rule = rule_of(line)
    if rule in ROUTES and "timeout" in rule.options and not rule.waits:
        return f"{line}{'&' if '?' in line else '?'}timeout={seconds}"
    return line


def test_every_route_has_a_row() -> None:
    missing = set(RULES) - {rule_of(row.line) for row in ROWS}
    assert not [f"{rule.method} {rule.path}" for rule in missing], "add it to operations.py"


@contextmanager
def started(folder, *options: str) -> Iterator[Node]:
    raise_limit()
    with alone(folder, *options) as (running, address):
        node = Node(running.process.pid, int(address.rpartition(":")[2]))
        with closing(node.connection):
            yield node


@pytest.fixture(scope="module")
def store(tmp_path_factory) -> Iterator[Node]:
    with started(tmp_path_factory.mktemp("store")) as node:
        fill(node)
        yield node


@pytest.fixture
def own_store(tmp_path) -> Iterator[Node]:
    """A node for a row whose watches fall behind, and would keep it busy during the next row."""
    with started(tmp_path) as node:
        fill(node)
        yield node


@pytest.fixture(scope="module")
def blobs(tmp_path_factory) -> Iterator[Node]:
    machine = "tests.huffleraft.node.fairness.operations:Blobs"
    with started(tmp_path_factory.mktemp("blobs"), "--machine", machine) as node:
        yield node


def check_that_the_row_works(node: Node, row: Row) -> None:
    if row.before is not None:
        row.before(node)
    deadline = time.monotonic() + PATIENCE
    while (answer := node.ask(with_timeout(row.line, PATIENCE), row.body))[0] == 503:
        assert time.monotonic() < deadline, answer
    assert answer[0] == row.status, answer[1][:500]


@pytest.mark.deep
@pytest.mark.skipif(sys.platform != "linux", reason="reads the node's CPU time from /proc")
@pytest.mark.parametrize(
    "row, pace",
    [
        pytest.param(row, pace, id=f"{row.line[:45]} {row.name} {pace}".replace("  ", " "))
        for row in ROWS
        for pace in (PACES if row.is_bulky else PACES[:1])
    ],
)
def test_a_small_client_is_served_beside(row: Row, pace: str, request) -> None:
    fixture = "blobs" if row.of_class else "own_store" if row.stream else "store"
    node: Node = request.getfixturevalue(fixture)
    node.connection.close()  # the node may have closed it as idle
    if pace == "fast" and row.change is None and row.stream is None:
        check_that_the_row_works(node, row)
    if row.before is not None:
        row.before(node)
    node.wait_until_idle()
    small = [
        (with_timeout(line, PATIENCE), body)
        for line, body in ROUNDS * (SMALL_CALLS if row.of_class else SMALL_REQUESTS)
    ]
    # A short timeout keeps the node from working for long after the heavy client has left.
    with heavy_client(node, with_timeout(row.line, 0.6), row.body, row.connections, pace):
        if row.change or row.stream:
            node.wait_until_idle()
        if row.change is not None:
            small.insert(0, (with_timeout(row.change[0], PATIENCE), row.change[1]))
        stream = repeating(node, *row.stream) if row.stream else nullcontext()
        with stream, measuring_pauses(node) as pauses:
            waits = [node.cost_of(line, body) for line, body in small]
    factor = slowness()
    assert max(waits) < WAIT_MAX * factor
    assert max(pauses) < PAUSE_MAX * factor
