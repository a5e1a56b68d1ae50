"""While clients write as fast as they can, every operation ends, and memory stays bounded.

Progress is measured by how much the log grows meanwhile. The limits on the log are far below the
size of the state, as they are in a large store.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from huffleraft import NodeSettings, RaftMachine, RaftStore
from huffleraft.core import Limits
from huffleraft.node.http.etcd.decoding import MESSAGES_MAX
from tests.huffleraft.node.fairness.clients import Node, busy_writers, heavy_client, text
from tests.huffleraft.node.fairness.counting import counting_loop
from tests.huffleraft.node.fairness.operations import ROWS, Blobs, Row, fill, with_timeout

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs loopback to deliver at once")

MIB = 1 << 20
LIMITS = Limits(
    trailing_bytes=MIB, uncommitted_bytes=3 * MIB, bytes_in_flight=MIB, retained_bytes=32 * MIB
)
SETTINGS = NodeSettings(snapshot_bytes=2 * MIB, limits=LIMITS)
LOG_MAX = SETTINGS.snapshot_bytes + LIMITS.trailing_bytes + LIMITS.uncommitted_bytes
CHANGED_MAX = SETTINGS.snapshot_bytes + LIMITS.uncommitted_bytes + 8 * MIB
"""The last term is for the largest single change."""

ENTRIES_MAX = 1_000
"""How many other writes may be committed during an operation, or until a watch has a change."""

ETCD_ENTRIES_MAX = 40 * MESSAGES_MAX
"""One request of that API can have many messages, and the writers go on after each."""

COPIES, COPY_ENTRIES_MAX = ("POST /v1/backup", "GET /v1/status?hash=true"), 5_000
"""A copy takes a step for each page of the state, and the writers go on after each."""

WATCHES = 300


@pytest.fixture(scope="module")
def loop():
    with counting_loop() as loop:
        yield loop


@contextmanager
def started(loop, folder, *kind: type, **options) -> Iterator[Node]:
    options = {"listen": "127.0.0.1:0", "settings": SETTINGS, **(options or {"create": True})}
    with loop.running((RaftMachine if kind else RaftStore).open(*kind, folder, **options)) as store:
        yield Node(loop, store)


@pytest.fixture(scope="module")
def nodes(loop, tmp_path_factory) -> Iterator[tuple[Node, Node]]:
    """A store and a replicated class."""
    with (
        started(loop, tmp_path_factory.mktemp("store")) as store,
        started(loop, tmp_path_factory.mktemp("blobs"), Blobs) as blobs,
    ):
        fill(store)
        yield store, blobs


@contextmanager
def bounded_memory(node: Node, retained: int = 0) -> Iterator[None]:
    def check() -> None:
        log = node.store.server.log
        assert log.bytes_between(log.first_index, log.last_index) <= LOG_MAX + retained
        assert node.store._opened.machine.unflushed_bytes <= CHANGED_MAX

    with node.loop.calling(check):
        yield


@contextmanager
def keeping_up(node: Node, row: Row) -> Iterator[None]:
    entries_max = ETCD_ENTRIES_MAX if "/v3/" in row.line else ENTRIES_MAX
    entries_max = COPY_ENTRIES_MAX if row.line in COPIES else entries_max
    began = node.store.server.commit_index

    def check() -> None:
        assert node.store.server.commit_index - began <= entries_max

    with node.loop.calling(check):
        yield


@pytest.mark.full
@pytest.mark.parametrize("row", [row for row in ROWS if not row.watched], ids=str)
def test_an_operation_ends_under_writes(row: Row, nodes) -> None:
    node: Node = nodes[row.of_class]
    if row.before is not None:
        row.before(node)
    node.loop.run_until_idle()
    if row.of_class:
        writers = heavy_client(node, "POST /v1/call/consume", b'["x"]', 32, repeats=True)
    else:
        writers = busy_writers(node, large_bytes=400_000)
    with writers, bounded_memory(node), keeping_up(node, row):
        status, body = node.ask(with_timeout(row.line), row.body)
    assert status == row.status, body[:500]


@pytest.mark.full
@pytest.mark.parametrize(
    "row", [row for row in ROWS if row.watched and row.name != "many"], ids=str
)
def test_watches_report_changes_under_writes(row: Row, nodes) -> None:
    node, waiting = nodes[0], 3 if "/v3/" in row.line else WATCHES
    seen: dict[bytes, set] = {text(f"change {n}").encode(): set() for n in range(3)}

    def note(connection, data: memoryview) -> None:
        for value, connections in seen.items():
            if value in bytes(data):
                connections.add(connection)

    with heavy_client(node, row.line, row.body, waiting, on_data=note):
        node.loop.run_until_idle()
        with busy_writers(node, large_bytes=1), bounded_memory(node):
            for number, connections in enumerate(seen.values()):
                with keeping_up(node, row):
                    node.cost_of(f"PUT /v1/kv/{row.watched}", b"change %d" % number)
                    node.loop.run_until(lambda: len(connections) == waiting)  # noqa: B023
                if "timeout" in row.line:  # a poll ends with its first change
                    break


def put_state(node: Node) -> None:
    """Store a state that is copied in many small steps."""
    value = text(bytes(64_000))
    for first in range(0, 32, 16):
        node.transact(
            *({"do": "put", "key": f"old/{first + n}", "value": value} for n in range(16))
        )
    assert node.ask("POST /v1/snapshot")[0] == 200


@pytest.mark.long
def test_memory_is_bounded_while_a_member_joins_and_while_it_makes_a_backup(loop, tmp_path) -> None:
    with started(loop, tmp_path / "a") as leader, ExitStack() as stack:
        put_state(leader)
        term, copies = leader.store.server.current_term, leader.store._node._loop.transfers._copies
        follower = stack.enter_context(started(loop, tmp_path / "b", join=leader.store.address))
        loop.run_until(lambda: copies._copying is not None)
        with (
            busy_writers(leader, large_bytes=900_000, small=2),
            bounded_memory(leader, LIMITS.retained_bytes),
        ):
            loop.run_until(lambda: copies._copying is None)
        loop.result_of(follower.store.joined())
        assert follower.ask("POST /v1/snapshot")[0] == 200
        with busy_writers(leader, large_bytes=900_000, small=2), bounded_memory(follower):
            applied = follower.store._node._loop.applier.bytes_applied
            assert follower.ask(with_timeout("POST /v1/backup"))[0] == 200
            assert follower.store._node._loop.applier.bytes_applied > applied + LOG_MAX
        assert leader.store.server.current_term == term


@pytest.mark.long
def test_hashes_that_never_succeed_do_not_hold_up_writes(loop, tmp_path) -> None:
    with started(loop, tmp_path) as node:
        began = node.store.server.commit_index
        line = f"GET /v1/status?hash=true&hash_index={began + 50_000}"
        with (
            heavy_client(node, line, b"", 10, repeats=True),
            heavy_client(node, with_timeout("PUT /v1/kv/k"), bytes(MIB), 1, repeats=True),
            bounded_memory(node),
        ):
            loop.run_until(lambda: node.store.server.commit_index > began + 8)
