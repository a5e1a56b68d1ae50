"""What is left of a node when nobody asks it and nothing is wrong: no request, no lock, no debt."""

from __future__ import annotations

from collections.abc import Iterator

from huffleraft.core.invariants import require
from huffleraft.kv.state_machine import KvStateMachine
from huffleraft.machine.cache import size_of
from huffleraft.raftstore.store import RaftStore


def check_counters(store: RaftStore) -> None:
    """Raise `InvariantViolation` where a counter of *store* is not what it counts."""
    loop = store._node._loop
    held, waiting = loop.driver._held.values(), loop.queue._commands
    _require_equal("messages held", loop.driver._held_count, sum(map(len, held)))
    _require_equal("bytes that wait", loop.queue._command_bytes, sum(size for _, size in waiting))
    check_machine(store._opened.machine)


def check_machine(machine: KvStateMachine) -> None:
    """The same of a state machine."""
    cache, sessions = machine._memtable._clean, machine._sessions
    cached = size_of(cache._rows)
    _require_equal("bytes cached", cache._size, cached)
    answers = sum(len(one.result) for one in sessions._by_use.values())
    _require_equal("bytes of answers", sessions.answer_bytes, answers)


def check_quiet(store: RaftStore) -> None:
    """The same, and where anything is left though nobody asks."""
    check_counters(store)
    for name, left in _left(store):
        _require_equal(name, left, 0)


def _require_equal(name: str, told: int, true: int) -> None:
    require(told == true, "CountersAreTrue", "{}: {}, not {}", name, told, true)


def _left(store: RaftStore) -> Iterator[tuple[str, int]]:
    """What there is of all that ought to have an end."""
    node, machine = store._node, store._opened.machine
    loop, snapshot = node._loop, node.server.snapshot
    yield "requests open", len(loop.requests)
    yield "messages held", loop.driver._held_count
    yield "commands that wait", len(loop.queue._commands)
    yield "flushes held back", loop.writer._flushes_held
    yield "copies borrowed", loop.transfers._copies._borrowers
    yield "entries not applied", node.server.commit_index - machine.last_applied
    yield "entries not flushed", machine.last_applied - machine.flushed_index
    since = machine.last_applied - (snapshot.last_included_index if snapshot else 0)
    yield "snapshots due", since // (store._opened.settings.snapshot_entries + 1)
