"""Every operation of both APIs and of a class, at the largest size that the limits allow."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from huffleraft import command, query
from huffleraft.client.messages import CONNECTIONS
from huffleraft.node.http.etcd.decoding import MESSAGES_MAX
from huffleraft.node.http.table import ROUTES, find_rule
from huffleraft.node.kv.limits import (
    KEY_BYTES_MAX,
    LEASE_KEYS_AT_ONCE,
    RANGE_KEYS_MAX,
    STEPS_MAX,
    VALUE_BYTES_MAX,
)
from huffleraft.node.kv.queries import PAGE_KEYS_MAX
from tests.huffleraft.node.fairness.clients import Node, text
from tests.huffleraft.node.fairness.counting import PATIENCE

LARGE = b"x" * (VALUE_BYTES_MAX - 100)  # a result counts the key too
MEDIUM = b"m" * 40_000
WATCHES = 2_000
SMALL_LEASE, KEPT_LEASE, ENDED_LEASE = 1, 2, 3
LOCK = "lock"


class Blobs:
    def __init__(self) -> None:
        self.count = 0

    @command
    def produce(self, size: int) -> str:
        self.count += 1
        return "x" * size

    @command
    def consume(self, item: str) -> None:
        self.count += len(item)

    @query
    def show(self, size: int) -> str:
        return "x" * size


def put_keys(node: Node, prefix: str, count: int, lease: int = 0) -> None:
    steps = [
        {"do": "put", "key": f"{prefix}{n}", "value": "eA==", "lease": lease} for n in range(count)
    ]
    for start in range(0, count, STEPS_MAX):
        node.transact(*steps[start : start + STEPS_MAX])


def fill(node: Node) -> None:
    """Store what the rows read, and what the small client does."""
    put_keys(node, "s/", RANGE_KEYS_MAX)
    for key in ("big", *(f"v/{number}" for number in range(15))):
        node.transact({"do": "put", "key": key, "value": text(LARGE)})
    node.transact(
        {"do": "put", "key": "medium", "value": text(MEDIUM)},
        {"do": "put", "key": LOCK, "value": ""},
        {"do": "grant", "ttl": 3600, "lease": SMALL_LEASE},
        {"do": "grant", "ttl": 3600, "lease": KEPT_LEASE},
        {"do": "acquire", "key": LOCK, "value": "", "lease": KEPT_LEASE},
    )
    put_keys(node, "kept/", LEASE_KEYS_AT_ONCE, KEPT_LEASE)


def grant_a_full_lease(node: Node) -> None:
    node.transact(
        {"do": "end", "lease": ENDED_LEASE}, {"do": "grant", "ttl": 3600, "lease": ENDED_LEASE}
    )
    put_keys(node, "ended/", LEASE_KEYS_AT_ONCE, ENDED_LEASE)


def put_a_full_range(node: Node) -> None:
    put_keys(node, "d/", RANGE_KEYS_MAX)


@dataclass
class Row:
    line: str
    body: bytes | dict = b""
    status: int = 200
    """The status of the response, if the request comes alone."""
    name: str = ""
    is_bulky: bool = False
    """Whether the request or its response is too large for the kernel's buffers.

    Otherwise the node cannot tell a slow or paused client from a fast one.
    """
    before: Callable[[Node], None] | None = None
    """Stores what the request removes."""
    change: tuple[str, bytes | dict] | None = None
    """For a watch, the write that all watches then report."""
    stream: tuple[str, bytes | dict] | None = None
    """For a watch, a write that the same client repeats on each of its other connections."""
    watched: str = ""
    """For a watch, one of its keys."""
    of_class: bool = False
    connections: int = CONNECTIONS

    def __str__(self) -> str:
        return f"{self.line[:45]} {self.name}".strip()


def transaction(name: str, *steps: dict, **more) -> Row:
    return Row("POST /v1/transactions", {"then": steps}, name=name, **more)


def watch(line: str, key: str, body: bytes = b"", **more) -> Row:
    return Row(line, body, watched=key, **more)


def call(method: str, body: bytes) -> Row:
    return Row(f"POST /v1/call/{method}", body, is_bulky=True, of_class=True)


def span(prefix: str) -> dict:
    return {"key": text(prefix + "/"), "range_end": text(prefix + "0")}


FIRST = {"do": "get", "prefix": "s/", "limit": 1}
KEEP = [{"do": "put", "key": f"v/{number}", "value": None} for number in range(7)]
"""These steps make one row of the history larger than any value."""
COUNT = {"request_range": span("s") | {"count_only": True}}
PUT = {"key": text("k"), "value": text(LARGE)}
WATCHED = ("PUT /v1/kv/w/0", LARGE)
POLL = "GET /v1/watch?key=w/0&timeout=30"
TINY = ("PUT /v1/kv/t/0", b"x")
DELETED = ("POST /v1/transactions", {"then": [{"do": "delete", "prefix": "d/"}]})
CREATE = b'{"create_request": {"key": "%b", "prev_kv": true}}' % text("w/0").encode()
CREATE_TINY = b'{"create_request": {"key": "%b"}}' % text("t/0").encode()

NATIVE = [
    Row("GET /v1/kv/big", is_bulky=True),
    Row("HEAD /v1/kv/big"),
    Row("PUT /v1/kv/k", LARGE, is_bulky=True),
    Row("DELETE /v1/kv/" + "k" * KEY_BYTES_MAX, status=204, name="longest key"),
    Row("POST /v1/cas/big", {"old": text(LARGE), "new": text(LARGE)}, is_bulky=True),
    Row("POST /v1/cas/big", {"old": None, "new": ""}, 409, "mismatch", is_bulky=True),
    Row(f"GET /v1/kv?prefix=s/&limit={PAGE_KEYS_MAX}"),
    Row("GET /v1/kv?prefix=v/"),
    Row("GET /v1/kv?prefix=v/&values=true", is_bulky=True),
    Row("POST /v1/sessions", status=201),
    transaction("two full ranges", FIRST, FIRST),
    transaction("too many full ranges", *[FIRST] * STEPS_MAX, status=409),
    transaction("empty ranges", *[{"do": "get", "prefix": "none/"}] * STEPS_MAX),
    transaction("large values covered", *[FIRST | {"prefix": "v/", "values": False}] * 4),
    transaction("large values kept", *KEEP),
    transaction(
        "a value read", {"do": "add", "key": "n"}, {"do": "get", "key": "big"}, is_bulky=True
    ),
    transaction("a range read", {"do": "get", "prefix": "s/"}, is_bulky=True),
    transaction(
        "many puts",
        *[{"do": "put", "key": f"p/{n}", "value": text(bytes(16_000))} for n in range(STEPS_MAX)],
        is_bulky=True,
    ),
    Row(f"GET /v1/leases/{KEPT_LEASE}"),
    Row(f"POST /v1/leases/{KEPT_LEASE}"),
    Row(f"POST /v1/locks/wait?key={LOCK}&lease={KEPT_LEASE}&timeout=0.1"),
    watch("GET /v1/watch?key=w/0", "w/0", change=WATCHED, is_bulky=True, connections=250),
    watch(POLL, "w/0", change=WATCHED, is_bulky=True, connections=250),
    watch(POLL, "w/0", name="many", change=(WATCHED[0], MEDIUM), connections=WATCHES),
    watch(
        "GET /v1/watch?prefix=d/", "d/0", change=DELETED, before=put_a_full_range, connections=20
    ),
    watch("GET /v1/watch?prefix=t/", "t/0", name="a stream", stream=TINY, connections=250),
    call("produce", b"[%d]" % len(LARGE)),
    call("consume", b'["%b"]' % LARGE),
    call("show", b"[%d]" % len(LARGE)),
    Row("GET /v1/members"),
    Row("POST /v1/members", {}, 400),
    Row("DELETE /v1/members/nobody", status=404),
    Row("POST /v1/leader/transfer", {"to": "nobody"}, 409),
    Row("POST /v1/backup", before=lambda node: node.transact(*KEEP), connections=3),
    Row(
        "GET /v1/backup", is_bulky=True, before=lambda node: node.ask("POST /v1/backup?timeout=60")
    ),
    Row("DELETE /v1/backup", status=204),
    Row("POST /v1/snapshot"),
    Row("PUT /v1/log-level", {"level": "info"}),
    Row("GET /v1/status?hash=true"),
    Row("GET /metrics"),
    Row("GET /livez"),
    Row("GET /readyz"),
    Row("GET /"),
    Row("GET /v1/openapi.json"),
    Row("GET /v1/openapi.html"),
]

ETCD = [
    Row("POST /v3/kv/range", span("v"), name="large values", is_bulky=True),
    Row("POST /v3/kv/range", span("s"), name="many keys", is_bulky=True),
    Row("POST /v3/kv/put", PUT | {"prev_kv": True}, is_bulky=True),
    Row("POST /v3/kv/deleterange", span("d"), before=put_a_full_range),
    Row("POST /v3/kv/txn", {"success": [COUNT, COUNT]}, name="two full ranges"),
    Row("POST /v3/kv/txn", {"success": [COUNT] * STEPS_MAX}, 400, "too many full ranges"),
    watch("POST /v3/watch", "w/0", CREATE * MESSAGES_MAX, change=WATCHED, is_bulky=True),
    watch("POST /v3/watch", "t/0", CREATE_TINY * MESSAGES_MAX, name="a stream", stream=TINY),
    Row("POST /v3/lease/grant", {"TTL": 3600}),
    Row("POST /v3/lease/keepalive", b'{"ID": %d}' % KEPT_LEASE * MESSAGES_MAX),
    *(
        row
        for root in ("/v3", "/v3/kv")
        for row in (
            Row(f"POST {root}/lease/revoke", {"ID": ENDED_LEASE}, before=grant_a_full_lease),
            Row(f"POST {root}/lease/timetolive", {"ID": KEPT_LEASE, "keys": True}),
            Row(f"POST {root}/lease/leases"),
        )
    ),
    Row("POST /v3/maintenance/status"),
    Row("GET /version"),
    Row("POST /v3/cluster/member/list"),
    Row("POST /v3/auth/authenticate", {"name": "a", "password": "b"}, 400),
]

ROWS = NATIVE + ETCD


def rule_of(line: str):
    method, target = line.split()
    return find_rule(method, target.partition("?")[0].encode())


def with_timeout(line: str, seconds: float = PATIENCE) -> str:
    """Add a timeout to the request, if its route takes one and does not wait for changes."""
    rule = rule_of(line)
    if rule in ROUTES and "timeout" in rule.options and not rule.waits:
        return f"{line}{'&' if '?' in line else '?'}timeout={seconds}"
    return line
