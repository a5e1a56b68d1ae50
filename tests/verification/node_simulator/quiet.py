"""Checks a node's counters, and checks that an idle, healthy node has leaked nothing."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sized

from huffleraft.core import Timer
from huffleraft.core.invariants import require
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine.cache import size_of
from huffleraft.node.runtime.requests.deadlines import _BUCKET
from huffleraft.node.store.sqlite import SqliteStore
from huffleraft.raftstore.store import RaftStore
from tests.verification.node_simulator.records import LATE
from tests.verification.observer.idle import work_left_in

FORGOTTEN_LATER = {"_awaited", "_buckets", "_results", "_round"}
"""Attributes that may keep finished requests, up to a limit or until the next request."""
_PARTS = ("huffleraft.node.runtime.", "huffleraft.driver.")


def check_counters(store: RaftStore) -> None:
    """Raise `InvariantViolation` if a counter of *store* differs from what it counts."""
    loop = store._node._loop
    waiting = loop.queue._commands
    _require_equal(
        "room for held messages", loop._driver._max_held, store._opened.settings.sends_held
    )
    _require_equal("bytes that wait", loop.queue._command_bytes, sum(size for _, size in waiting))
    deadlines = loop.requests._deadlines
    _require_equal("deadlines", len(deadlines), sum(map(len, deadlines._buckets.values())))
    check_machine(store._opened.machine)
    diverged = store._node.report.findings.diverged
    require(not diverged, "NoDivergenceIsReported", "{}", diverged)


def check_deadlines(store: RaftStore, awake_since: float) -> None:
    """Check that no request is open after its deadline, unless the node was paused then."""
    now = store._node.now()
    for request in store._node._loop.requests._open.values():
        late = now - max(request.deadline + _BUCKET, awake_since)
        require(late <= LATE, "RequestsEndInTime", "{} is {:.2f} s late", request.kind, late)


def check_machine(machine: KvStateMachine) -> None:
    """Check the counters of a state machine."""
    cache, sessions = machine._memtable._clean, machine._sessions
    cached = size_of(cache._rows)
    _require_equal("bytes cached", cache._size, cached)
    answers = sum(len(one.result) for one in sessions._by_use.values())
    _require_equal("bytes of answers", sessions.answer_bytes, answers)


def check_quiet(store: RaftStore) -> None:
    """Check the counters of an idle node, and check that it has no work or data left over."""
    check_counters(store)
    for name, left in _left(store):
        _require_equal(name, left, 0)
    members = len(store._node.server.configuration.members)
    for name, held in collections_in(store._node._loop, "node", {id(store._node._context)}):
        # A queue is empty; a table has a row for each peer at most, or for each of a few kinds.
        most = 0 if isinstance(held, list | deque) else max(members, len(Timer))
        require(len(held) <= most, "NothingIsKept", "{} has {}", name, len(held))


def collections_in(part: object, path: str, seen: set[int]) -> Iterator[tuple[str, Sized]]:
    """Yield every collection inside *part*, so that new ones are checked automatically."""
    if isinstance(part, list | deque | dict | set):
        yield path, part
    elif type(part).__module__.startswith(_PARTS) and id(part) not in seen:
        seen.add(id(part))
        for name in sorted({*getattr(part, "__slots__", ()), *getattr(part, "__dict__", ())}):
            if name not in FORGOTTEN_LATER:
                yield from collections_in(getattr(part, name), f"{path}.{name}", seen)


def saved_tables(store: SqliteStore) -> list[str]:
    """Return the tables in which *store* has saved records for a copy."""
    query = "SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE '%saved%'"
    return [name for (name,) in store._database._driver.execute(query)]


def _require_equal(name: str, told: int, true: int) -> None:
    require(told == true, "CountersAreTrue", "{}: {}, not {}", name, told, true)


def _left(store: RaftStore) -> Iterator[tuple[str, int]]:
    """Yield the name and size of everything that must be zero on an idle node."""
    node, machine = store._node, store._opened.machine
    loop, snapshot = node._loop, node.server.snapshot
    yield from work_left_in(node.server).items()
    yield "requests open", len(loop.requests)
    yield "messages held", len(loop._driver._held)
    yield "refs without a reply", len(loop._driver._outstanding)
    yield "flushes held back", loop.writer._flushes_held
    yield "copies borrowed", loop.transfers._copies._borrowers
    yield "tables saved for a copy", len(saved_tables(store._opened.store))
    yield "copies that wait", store._opened.store._incoming.waiting is not None
    yield "entries not applied", node.server.commit_index - machine.last_applied
    yield "entries not flushed", machine.last_applied - machine.flushed_index
    since = machine.last_applied - (snapshot.last_included_index if snapshot else 0)
    yield "snapshots due", since // (store._opened.settings.snapshot_entries + 1)
