"""A snapshot is taken after enough entries or bytes, and covers only flushed state."""

from __future__ import annotations

from types import SimpleNamespace

from huffleraft.core import Entry, EntryId, Limits, Log, Server, Snapshot, Vote, recover
from huffleraft.core.types import ORIGIN
from huffleraft.node.runtime.snapshots.copies import _snapshot_at
from huffleraft.node.runtime.snapshots.schedule import SnapshotSchedule, initial_bytes
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.runtime.harness import configuration_of

SETTINGS = NodeSettings(snapshot_entries=100, snapshot_bytes=5_000)


def requests_flush(
    plan: SnapshotSchedule, applied: int, *, size: int = 0, included: int = 0
) -> bool:
    return plan.asks_for_flush(applied=applied, bytes_applied=size, included=included)


def test_a_snapshot_is_due_after_enough_entries_and_is_requested_once() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert not requests_flush(plan, 99)
    assert requests_flush(plan, 100)
    assert not requests_flush(plan, 101)


def test_a_snapshot_is_due_after_enough_bytes_since_the_last_one() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert not requests_flush(plan, 3, size=4_999)
    assert requests_flush(plan, 3, size=5_000)
    assert plan.taken(3) == 3
    assert not requests_flush(plan, 5, size=9_999, included=3)
    assert requests_flush(plan, 6, size=10_000, included=3)


def test_a_snapshot_covers_exactly_the_flushed_entries() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert plan.taken(500) is None
    assert requests_flush(plan, 100)
    assert plan.taken(99) is None
    assert plan.taken(120) == 120
    assert plan.taken(120) is None


def test_no_snapshot_is_due_if_nothing_was_applied_since_the_last_one() -> None:
    plan = SnapshotSchedule(SETTINGS)
    assert not requests_flush(plan, 100, size=6_000, included=100)


def started(*, included: int, applied: int, trailing_bytes: int = 1 << 20) -> Server:
    """Recover a server with ten entries of 100 bytes, and a snapshot up to *included*."""
    entries = tuple(Entry(1, index, bytes(100)) for index in range(1, 11))
    limits = Limits(trailing_bytes=trailing_bytes)
    snapshot = Snapshot(included, 1, configuration_of("n1"))
    return recover("n1", 2, limits, Vote(1, None), snapshot, ORIGIN, entries, applied)[0]


def test_entries_applied_before_a_restart_count_towards_the_next_snapshot() -> None:
    assert initial_bytes(started(included=4, applied=9), 9) == 500


def test_a_log_that_exceeds_the_trailing_limit_makes_another_snapshot_due() -> None:
    server = started(included=10, applied=10, trailing_bytes=300)
    plan = SnapshotSchedule(SETTINGS, initial_bytes(server, 10) * 10)
    assert not requests_flush(plan, 10, included=10)
    assert requests_flush(plan, 11, included=10)


def test_a_copy_gets_the_term_and_members_at_its_index_or_none_if_they_are_hidden() -> None:
    old, new = configuration_of("n1"), configuration_of("n1", "n2")
    payloads = [old, b"", b"", new, b"", b"", old]
    entries = tuple(Entry(index, index, one) for index, one in enumerate(payloads, 1))
    log = Log(EntryId(2, 2), entries[2:])
    server = SimpleNamespace(log=log, snapshot=Snapshot(5, 5, new))
    found = [_snapshot_at(server, index) for index in range(1, 8)]
    assert found == [None] * 3 + [Snapshot(n, n, new) for n in (4, 5, 6)] + [Snapshot(7, 7, old)]
