"""Hypothesis strategies for the writes that the core may request, given a model of the disk."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TypeVar

from hypothesis import strategies as st

from huffleraft.core.configuration import Configuration
from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry, Snapshot
from huffleraft.core.types import EntryId, Vote
from huffleraft.node.ports import Flush, Recovered, Row, SessionRow
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import MemoryDisk

T = TypeVar("T")
Draw = Callable[[st.SearchStrategy[T]], T]

CONFIGURATION = Configuration.of({"n1": "h:1", "n2": "h:2", "n3": "h:3"})
FOUNDING = Founding("n1", "cluster", CONFIGURATION)

SMALL_STORE = {
    "node.store.flushed_rows.DEFERRED_FROM_ROWS": 2,
    "node.store.flushed_rows.DEFERRED_VALUE_BYTES": 60,
    "node.store.flushed_rows.GENERATION_ROWS": 8,
    "node.store.flushed_rows.GENERATION_BYTES": 300,
    "node.store.flushed_rows.MERGED_AT_ONCE": 1,
    "node.store.flushed_rows._SORTED_AT_ONCE": 3,
    "node.store.raft_log.DELETED_AT_ONCE": 1,
}
"""Values for `small_limits` that make a few flushes enough to defer and merge rows."""

KEYS = st.sampled_from(["a", "b", "apple", "ä", "a\0b", "z" * 100])
ROWS = st.builds(Row, st.binary(max_size=9), st.integers(1, 9), st.integers(1, 99))
SESSIONS = st.builds(SessionRow, st.integers(0, 9), st.integers(1, 99), st.binary(max_size=9))


def past_rows(index: int) -> st.SearchStrategy[Row]:
    """Generate rows that were last changed at or before *index*."""
    return st.builds(Row, st.binary(max_size=9), st.integers(1, 9), st.integers(1, index))


def past_sessions(index: int) -> st.SearchStrategy[SessionRow]:
    """Generate sessions that were last used at or before *index*."""
    return st.builds(SessionRow, st.integers(0, 9), st.integers(1, index), st.binary(max_size=9))


def commands(first: int, count: int, term: int = 1) -> tuple[Entry, ...]:
    """Return *count* entries with distinct commands, starting at index *first*."""
    return tuple(Entry(term, i, b"command %d" % i) for i in range(first, first + count))


def persist(draw: Draw, disk: MemoryDisk, write: int) -> Persist:  # type: ignore[type-arg]
    """Draw a write that the core may request when its disk is *disk*."""
    last_applied, base = disk.last_applied, disk.base
    last = disk.entries[-1].id if disk.entries else base
    request = Persist(write)
    if last.index > last_applied and draw(st.integers(0, 3)) == 0:
        cut = draw(st.integers(last_applied + 1, last.index))
        request = replace(request, truncate_from=cut)
        kept = [entry for entry in disk.entries if entry.index < cut]
        last = kept[-1].id if kept else base
    elif last_applied > snapshot_index(disk) and draw(st.integers(0, 5)) == 0:
        included = id_at(disk, draw(st.integers(snapshot_index(disk) + 1, last_applied)))
        below = draw(st.integers(base.index, included.index))
        snapshot = Snapshot(included.index, included.term, CONFIGURATION)
        request = replace(request, snapshot=snapshot, base=id_at(disk, below))
    terms = sorted(draw(st.lists(st.integers(max(last.term, 1), last.term + 2), max_size=5)))
    payload = st.one_of(st.none(), st.binary(max_size=9), st.just(CONFIGURATION))
    entries = tuple(Entry(term, last.index + 1 + i, draw(payload)) for i, term in enumerate(terms))
    highest = terms[-1] if terms else last.term
    if highest > disk.vote.current_term or draw(st.integers(0, 3)) == 0:
        term = max(highest, disk.vote.current_term) + draw(st.integers(0, 2))
        voted_for = draw(st.sampled_from([None, "n1", "n2"]))
        request = replace(request, vote=Vote(term, voted_for))
    return replace(request, entries=entries)


def installation(draw: Draw, disk: MemoryDisk, write: int) -> Persist:  # type: ignore[type-arg]
    """Draw a write that replaces the log, or a prefix of it, with a leader's snapshot."""
    last = disk.entries[-1].id if disk.entries else disk.base
    index = max(snapshot_index(disk), disk.last_applied) + draw(st.integers(1, 6))
    term = max(last.term, 1) + draw(st.integers(0, 1))
    request = Persist(write, Vote(max(disk.vote.current_term, term) + 1, None))
    if index <= last.index and draw(st.booleans()):  # the snapshot matches the log
        id_ = id_at(disk, index)
    else:
        id_ = EntryId(term, index)
        request = replace(request, truncate_from=index + 1) if index < last.index else request
    return replace(request, snapshot=Snapshot(id_.index, id_.term, CONFIGURATION), base=id_)


def snapshot_index(disk: MemoryDisk) -> int:
    """Return the last index that the disk's snapshot includes."""
    return disk.snapshot.last_included_index if disk.snapshot else 0


def id_at(disk: MemoryDisk, index: int) -> EntryId:
    """Return the id of the entry at *index*, which must be in the disk's log."""
    if index == disk.base.index:
        return disk.base
    return disk.entries[index - disk.base.index - 1].id


def flush(draw: Draw, disk: MemoryDisk) -> Flush:  # type: ignore[type-arg]
    """Draw changes that a state machine on *disk* may flush."""
    last = disk.entries[-1].index if disk.entries else disk.base.index
    return Flush(
        last_applied=draw(st.integers(disk.last_applied, last)),
        rows=draw(st.dictionaries(KEYS, st.one_of(st.none(), ROWS), max_size=4)),
        sessions=draw(
            st.dictionaries(st.integers(1, 5), st.one_of(st.none(), SESSIONS), max_size=2)
        ),
    )


def expected_state(disk: MemoryDisk) -> dict[str, object]:
    """Return the state that a store on *disk* must recover, except for the restart counter."""
    return {
        "vote": disk.vote,
        "snapshot": disk.snapshot,
        "base": disk.base,
        "entries": tuple(disk.entries),
        "last_applied": disk.last_applied,
    }


def recovered_state(recovered: Recovered) -> dict[str, object]:
    """Return the state that a store did recover, in the form of `expected_state`."""
    return {
        "vote": recovered.vote,
        "snapshot": recovered.snapshot,
        "base": recovered.base,
        "entries": recovered.entries,
        "last_applied": recovered.last_applied,
    }


def bootstrapped_disk() -> MemoryDisk:
    """Return a model of the disk of an initial member."""
    return MemoryDisk(
        identity=FOUNDING.identity, vote=FOUNDING.vote, entries=list(FOUNDING.entries)
    )
