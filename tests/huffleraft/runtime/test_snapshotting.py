"""When a snapshot is taken: after so many entries or bytes, and never of what is not flushed."""

from __future__ import annotations

from huffleraft.core import Entry, Limits, Server, Snapshot, Vote, recover
from huffleraft.core.types import ORIGIN
from huffleraft.runtime.snapshots.schedule import SnapshotSchedule, initial_bytes
from huffleraft.settings import NodeSettings
from tests.huffleraft.runtime.parts import founders

SETTINGS = NodeSettings(snapshot_entries=100, snapshot_bytes=5_000)


def asks(plan: SnapshotSchedule, applied: int, *, size: int = 0, included: int = 0) -> bool:
    return plan.asks_for_flush(applied=applied, bytes_applied=size, included=included)


def test_it_is_due_after_so_many_entries_and_asked_for_once() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert not asks(plan, 99)
    assert asks(plan, 100)
    assert not asks(plan, 101)


def test_it_is_due_after_so_many_bytes_since_the_last() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert not asks(plan, 3, size=4_999)
    assert asks(plan, 3, size=5_000)
    assert plan.taken(3) == 3
    assert not asks(plan, 5, size=9_999, included=3)
    assert asks(plan, 6, size=10_000, included=3)


def test_only_what_is_flushed_is_reported_and_all_of_it() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert plan.taken(500) is None
    assert asks(plan, 100)
    assert plan.taken(99) is None
    assert plan.taken(120) == 120
    assert plan.taken(120) is None


def test_nothing_is_due_where_nothing_was_applied_since_the_last() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert not asks(plan, 100, size=6_000, included=100)


def started(*, included: int, applied: int, trailing_bytes: int = 1 << 20) -> Server:
    """A server that starts with ten entries of 100 bytes, and a snapshot of the first."""
    entries = tuple(Entry(1, index, bytes(100)) for index in range(1, 11))
    limits = Limits(trailing_bytes=trailing_bytes)
    snapshot = Snapshot(included, 1, founders("n1"))
    return recover("n1", 2, limits, Vote(1, None), snapshot, ORIGIN, entries, applied)[0]


def test_what_was_applied_before_a_start_counts_towards_the_next() -> None:
    assert initial_bytes(started(included=4, applied=9), 9) == 500


def test_a_log_that_is_longer_than_may_stay_behind_a_snapshot_calls_for_another() -> None:
    server = started(included=10, applied=10, trailing_bytes=300)
    plan = SnapshotSchedule(SETTINGS, initial_bytes(server, 10) * 10)
    assert not asks(plan, 10, included=10)
    assert asks(plan, 11, included=10)
