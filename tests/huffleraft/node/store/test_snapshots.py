"""Every store's snapshots are consistent, can be resumed, and are installed atomically.

A prefix in a test's name cites the rule that it checks: `test_is_3_` is step 3 of InstallSnapshot
in Figure 5.3 of the Raft dissertation. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeAlias

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Snapshot
from huffleraft.core.types import ORIGIN, EntryId, Vote
from huffleraft.errors import SnapshotDamaged, StorageCorrupt, StorageFailed, StorageFull
from huffleraft.node.ports import Flush, Recovered, Row, SessionRow, SnapshotCopy
from huffleraft.node.store.memory import MemoryDisk, MemoryStore, open_memory
from huffleraft.node.store.snapshots.format import PAGE_BYTES
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from tests.huffleraft.node.store.strategies import CONFIGURATION, FOUNDING, commands
from tests.huffleraft.node.store.transfers import read_whole, receive

pytestmark = pytest.mark.anyio

Store: TypeAlias = SqliteStore | MemoryStore
Open: TypeAlias = Callable[[], Coroutine[Any, Any, tuple[Store, Recovered]]]

SNAPSHOT = Snapshot(40, 3, CONFIGURATION)
INSTALL = Persist(9, Vote(3, None), SNAPSHOT, SNAPSHOT.id)
"""The write that the core requests if its log ends before the snapshot."""

LARGE = {f"large {i}": Row(bytes([i]) * 30_000, 1, 1 + i) for i in range(9)}
SMALL = {f"key {i}": Row(b"%d" % i, 2, 40) for i in range(1000)}
STATE = Flush(
    40,
    {**LARGE, **SMALL, "ä\0/": Row(b"", 7, 3)},
    {3: SessionRow(9, 40, b"answer"), 7: SessionRow(0, 7, b"")},
)
"""A state of several pages."""


@pytest.fixture(params=["sqlite", "memory"])
def open_store(request: pytest.FixtureRequest, tmp_path: Path) -> Open:
    """Return a function that opens the same disk each time."""
    disk = MemoryDisk()

    async def open_it() -> tuple[Store, Recovered]:
        if request.param == "sqlite":
            return await open_sqlite(tmp_path / "node", found=FOUNDING)
        return await open_memory(disk, found=FOUNDING)

    return open_it


async def sender() -> tuple[MemoryStore, SnapshotCopy, bytes]:
    """Return another node's store that holds STATE, its snapshot file, and that file's bytes."""
    store, _ = await open_memory(MemoryDisk(), found=FOUNDING)
    await store.flush(STATE)
    copy = await store.copy_rows()
    return store, copy, await read_whole(store, copy)


async def with_conflicting_log(open_store: Open) -> Store:
    """Open a store whose rows, sessions and entries differ from the sender's."""
    store, _ = await open_store()
    await store.write((Persist(1, entries=commands(2, 9)),))
    rows = {"key 1": Row(b"mine", 1, 3), "mine": Row(b"alone", 1, 4)}
    await store.flush(Flush(5, rows, {3: SessionRow(1, 4, b"mine"), 5: SessionRow(0, 5, b"")}))
    return store


# Sending.


async def test_equal_states_give_identical_snapshots_in_every_store(open_store: Open) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    await store.write((Persist(1, entries=commands(2, 39)),))
    await store.flush(STATE)
    assert await store.copy_rows() == copy
    assert await read_whole(store, copy) == data
    assert len(data) == copy.size > 3 * PAGE_BYTES
    assert await store.read_copy(copy, 17, 5) == data[17:22]
    assert await store.read_copy(copy, copy.size, 5) == b""
    await store.close()


async def test_a_snapshot_is_unchanged_until_the_next_one_is_made(open_store: Open) -> None:
    store = await with_conflicting_log(open_store)
    first = await store.copy_rows()
    assert first.index == 5
    data = await read_whole(store, first)
    assert await store.copy_rows() == first
    await store.flush(Flush(6, {"new": Row(b"", 1, 6)}, {3: None}))
    assert await read_whole(store, first) == data
    second = await store.copy_rows()
    assert second.index == 6
    assert second.digest != first.digest
    with pytest.raises(KeyError):
        await store.read_copy(first, 0, 1)
    await store.close()


async def test_an_empty_state_has_a_snapshot_too(open_store: Open) -> None:
    store, _ = await open_store()
    copy = await store.copy_rows()
    data = await read_whole(store, copy)
    await store.close()
    assert (copy.index, copy.size) == (0, len(data))


# Receiving.


@pytest.mark.long
async def test_a_restored_store_is_identical_to_the_senders(open_store: Open) -> None:
    theirs, copy, data = await sender()
    store = await with_conflicting_log(open_store)
    await receive(store, SNAPSHOT, copy, data)
    await store.write((INSTALL,))
    await store.restore(SNAPSHOT)
    assert await store.digest() == await theirs.digest()
    assert await store.sessions() == STATE.sessions
    keys = [*STATE.rows, "mine"]
    assert await store.fetch(keys) == STATE.rows
    assert await store.copy_rows() == copy
    await store.write((Persist(10, entries=commands(41, 2, term=3)),))
    await store.flush(Flush(42, {"key 1": None}, {7: None}))
    await store.close()
    store, recovered = await open_store()
    assert recovered.last_applied == 42
    assert (recovered.snapshot, recovered.base) == (SNAPSHOT, SNAPSHOT.id)
    assert recovered.entries == commands(41, 2, term=3)
    assert set(await store.fetch(["key 1", "key 2"])) == {"key 2"}
    await store.close()


@pytest.mark.long
async def test_is_3_a_snapshot_chunk_at_an_unexpected_offset_is_ignored(open_store: Open) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    assert await store.stage(SNAPSHOT, copy) == 0
    assert await store.stage_bytes(5, data[5:9]) == 0
    assert await store.stage_bytes(0, data[:9]) == 9
    assert await store.stage_bytes(0, data[:9]) == 9
    assert await store.stage(SNAPSHOT, copy) == 9
    await receive(store, SNAPSHOT, copy, data)
    assert await store.stage_bytes(0, data[:9]) == copy.size
    await store.close()


@pytest.mark.long
async def test_a_transfer_resumes_where_it_stopped_after_a_restart(open_store: Open) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    await store.stage(SNAPSHOT, copy)
    await store.stage_bytes(0, data[:100_000])
    await store.close()
    store, recovered = await open_store()
    assert recovered.snapshot is None
    assert await store.stage(SNAPSHOT, copy) == 100_000
    await receive(store, SNAPSHOT, copy, data)
    await store.close()


@pytest.mark.long
async def test_a_new_snapshot_replaces_an_incomplete_one(open_store: Open) -> None:
    theirs, copy, data = await sender()
    store, _ = await open_store()
    await store.stage(SNAPSHOT, copy)
    await store.stage_bytes(0, data[:1000])
    later = Snapshot(41, 3, CONFIGURATION)
    await theirs.flush(Flush(41, {"later": Row(b"", 1, 41)}, {}))
    later_copy = await theirs.copy_rows()
    await receive(store, later, later_copy, await read_whole(theirs, later_copy))
    await store.write((Persist(1, Vote(3, None), later, later.id),))
    await store.restore(later)
    assert await store.digest() == await theirs.digest()
    await store.close()


async def test_staging_refuses_the_data_of_another_snapshot_and_calls_out_of_order(
    open_store: Open,
) -> None:
    _, copy, _ = await sender()
    store, _ = await open_store()
    with pytest.raises(ValueError, match="data for index 40 does not belong to"):
        await store.stage(Snapshot(41, 3, CONFIGURATION), copy)
    with pytest.raises(ValueError, match="no snapshot is being received"):
        await store.stage_bytes(0, b"x")
    with pytest.raises(ValueError, match="no snapshot is being received"):
        await store.finish_staged()
    await store.close()


@pytest.mark.long
async def test_a_snapshot_that_waits_to_be_restored_is_not_replaced(open_store: Open) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    await receive(store, SNAPSHOT, copy, data)
    assert await store.stage(SNAPSHOT, copy) == copy.size
    await store.finish_staged()
    other = Snapshot(40, 4, CONFIGURATION)
    with pytest.raises(ValueError, match="another snapshot is waiting to be installed"):
        await store.stage(other, copy)
    await store.discard_staged()  # the core has refused it
    assert await store.stage(other, copy) == 0
    await store.close()


async def test_a_snapshot_that_the_log_depends_on_is_not_discarded(open_store: Open) -> None:
    theirs, copy, data = await sender()
    store, _ = await open_store()
    await receive(store, SNAPSHOT, copy, data)
    await store.write((INSTALL,))
    with pytest.raises(ValueError, match="the log already depends on it"):
        await store.discard_staged()
    await store.restore(SNAPSHOT)
    assert await store.digest() == await theirs.digest()
    await store.discard_staged()
    await store.close()


@pytest.mark.long
async def test_a_received_snapshot_can_be_discarded_if_the_node_has_taken_the_same_one(
    open_store: Open,
) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    await receive(store, SNAPSHOT, copy, data)
    await store.write((Persist(1, Vote(3, None), entries=commands(2, 40, term=3)),))
    await store.flush(STATE)
    await store.write((Persist(2, None, SNAPSHOT, SNAPSHOT.id),))
    await store.discard_staged()
    assert await store.stage(Snapshot(41, 3, CONFIGURATION), replace(copy, index=41)) == 0
    await store.close()


# Crashes.


@pytest.mark.long
async def test_after_a_restart_a_received_but_uninstalled_snapshot_counts_as_unfinished(
    open_store: Open,
) -> None:
    theirs, copy, data = await sender()
    store = await with_conflicting_log(open_store)
    await receive(store, SNAPSHOT, copy, data)
    await store.close()
    store, recovered = await open_store()
    assert (recovered.snapshot, recovered.last_applied) == (None, 5)
    assert await store.stage(Snapshot(40, 4, CONFIGURATION), copy) == 0
    await receive(store, SNAPSHOT, copy, data)
    await store.close()
    store, _ = await open_store()
    assert await store.stage(SNAPSHOT, copy) == copy.size
    await store.finish_staged()
    await store.write((INSTALL,))
    await store.restore(SNAPSHOT)
    assert await store.digest() == await theirs.digest()
    await store.close()


async def test_an_install_that_was_not_restored_is_restored_after_the_restart(
    open_store: Open,
) -> None:
    theirs, copy, data = await sender()
    store = await with_conflicting_log(open_store)
    await receive(store, SNAPSHOT, copy, data)
    await store.write((INSTALL,))
    await store.close()
    for _ in range(2):
        store, recovered = await open_store()
        assert recovered.snapshot == SNAPSHOT
        assert (recovered.last_applied, recovered.entries) == (5, ())
        assert set(await store.sessions()) == {3, 5}
        assert await store.stage(SNAPSHOT, copy) == copy.size
        with pytest.raises(ValueError, match="another snapshot is waiting"):
            await store.stage(Snapshot(40, 4, CONFIGURATION), copy)
        await store.close()
    store, _ = await open_store()
    await store.restore(SNAPSHOT)
    assert await store.digest() == await theirs.digest()
    await store.close()
    store, recovered = await open_store()
    assert recovered.last_applied == 40
    await store.close()


@pytest.mark.long
async def test_an_obsolete_transfer_is_removed_at_the_restart(open_store: Open) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    await receive(store, SNAPSHOT, copy, data)
    await store.write((Persist(1, entries=commands(2, 49)),))
    await store.flush(Flush(45, {}, {}))
    await store.close()
    store, _ = await open_store()
    assert await store.stage(SNAPSHOT, copy) == 0
    await store.close()


# An invalid snapshot is never installed.


@pytest.mark.long
async def test_a_snapshot_that_differs_from_its_announcement_is_refused_and_removed(
    open_store: Open,
) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    for offset in (0, 20, 30, len(data) // 2, len(data) - 1):
        wrong = bytearray(data)
        wrong[offset] ^= 1
        with pytest.raises(SnapshotDamaged):
            await receive(store, SNAPSHOT, copy, bytes(wrong), 50_000)
        assert await store.stage(SNAPSHOT, copy) == 0
    await store.stage_bytes(0, data[:-1])
    with pytest.raises(SnapshotDamaged, match=r"\d+ of \d+ bytes arrived"):
        await store.finish_staged()
    assert await store.stage(SNAPSHOT, copy) == 0
    with pytest.raises(SnapshotDamaged, match="longer than the expected"):
        await store.stage_bytes(0, data + b"x")
    with pytest.raises(ValueError, match="no snapshot is being received"):
        await store.stage_bytes(0, b"x")
    await receive(store, SNAPSHOT, copy, data)
    await store.close()


async def test_a_restore_without_its_snapshot_file_is_refused(open_store: Open) -> None:
    store, _ = await open_store()
    with pytest.raises(StorageCorrupt, match="the snapshot at index 40: it is missing"):
        await store.restore(SNAPSHOT)
    await store.close()


async def test_a_store_does_not_open_if_the_file_of_an_installed_snapshot_is_missing(
    open_store: Open,
) -> None:
    store, _ = await open_store()
    await store.write((INSTALL,))
    await store.close()
    with pytest.raises(StorageCorrupt, match="the snapshot at index 40: it is missing"):
        await open_store()


@pytest.mark.long
@pytest.mark.parametrize(
    "write, message",
    [
        (
            Persist(1, base=EntryId(1, 5)),
            "snapshot ends at index 0, but the log holds entries 6 to 10",
        ),
        (
            Persist(1, snapshot=Snapshot(3, 1, CONFIGURATION), base=EntryId(1, 4)),
            "snapshot ends at index 3, but the log holds entries 5 to 10",
        ),
        (
            Persist(1, snapshot=Snapshot(11, 1, CONFIGURATION)),
            "snapshot ends at index 11, but the log holds entries 1 to 10",
        ),
        (
            Persist(1, snapshot=Snapshot(4, 2, CONFIGURATION)),
            "last entry, 4, has term 2, but that entry has term 1 in the log",
        ),
    ],
)
async def test_a_snapshot_record_that_contradicts_the_log_is_refused(
    open_store: Open, write: Persist, message: str
) -> None:
    store, _ = await open_store()
    await store.write((Persist(1, entries=commands(2, 9)),))
    await store.flush(Flush(10, {}, {}))
    await store.write((write,))
    await store.close()
    with pytest.raises(StorageCorrupt, match=message):
        await open_store()


@pytest.mark.long
async def test_installing_a_snapshot_discards_a_conflicting_log(open_store: Open) -> None:
    """The old entries have a higher term than those that follow the snapshot."""
    _, copy, data = await sender()
    store, _ = await open_store()
    await store.write((Persist(1, Vote(5, None), entries=commands(2, 49, term=5)),))
    await receive(store, SNAPSHOT, copy, data)
    await store.write((Persist(2, snapshot=SNAPSHOT, base=SNAPSHOT.id, truncate_from=41),))
    await store.write((Persist(3, entries=commands(41, 2, term=3)),))
    await store.restore(SNAPSHOT)
    await store.close()
    store, recovered = await open_store()
    await store.close()
    assert recovered.entries == commands(41, 2, term=3)


@pytest.mark.long
async def test_a_group_that_appends_and_then_installs_is_one_write(open_store: Open) -> None:
    _, copy, data = await sender()
    store, _ = await open_store()
    await store.write((Persist(1, entries=commands(2, 60)),))
    await receive(store, SNAPSHOT, copy, data)
    await store.write(
        (
            Persist(2, Vote(2, None), truncate_from=9, entries=commands(9, 3, term=2)),
            Persist(3, Vote(3, None), SNAPSHOT, SNAPSHOT.id),
            Persist(4, entries=commands(41, 2, term=3)),
        )
    )
    await store.close()
    store, recovered = await open_store()
    await store.close()
    assert (recovered.snapshot, recovered.base) == (SNAPSHOT, SNAPSHOT.id)
    assert recovered.entries == commands(41, 2, term=3)


async def test_an_install_is_one_write_and_leaves_nothing_if_it_fails(open_store: Open) -> None:
    _, copy, data = await sender()
    store = await with_conflicting_log(open_store)
    await receive(store, SNAPSHOT, copy, data)
    with pytest.raises(StorageFailed, match="entry 45 does not follow the last log entry, 40"):
        await store.write((replace(INSTALL, entries=commands(45, 1, term=3)),))
    await store.close()
    store, recovered = await open_store()
    await store.close()
    assert (recovered.snapshot, recovered.base, recovered.vote) == (None, ORIGIN, Vote(1, None))
    assert recovered.entries[1:] == commands(2, 9)


# A full disk.


async def test_a_full_disk_leaves_no_partial_snapshot_or_restore(open_store: Open) -> None:
    theirs, copy, data = await sender()
    store = await with_conflicting_log(open_store)
    before = await store.digest()

    async def fill(full: bool) -> None:
        if isinstance(store, SqliteStore):
            await store.limit_pages(20 if full else None)
        else:
            store._disk.full = full

    await fill(True)
    with pytest.raises(StorageFull):
        await receive(store, SNAPSHOT, copy, data, 50_000)
    await fill(False)
    assert await store.stage(SNAPSHOT, copy) == 0
    await receive(store, SNAPSHOT, copy, data)
    await store.write((INSTALL,))
    await fill(True)
    for _ in range(2):
        with pytest.raises(StorageFull):
            await store.restore(SNAPSHOT)
        assert await store.digest() == before
    await fill(False)
    await store.restore(SNAPSHOT)
    assert await store.digest() == await theirs.digest()
    await fill(True)
    with pytest.raises(StorageFull):
        await store.copy_rows()
    with pytest.raises(KeyError):
        await store.read_copy(copy, 0, 1)
    await fill(False)
    assert await store.copy_rows() == copy
    await store.close()


@pytest.mark.long
async def test_a_cancelled_caller_leaves_the_store_consistent(open_store: Open) -> None:
    theirs, copy, data = await sender()
    store = await with_conflicting_log(open_store)
    mine = await store.digest()
    for steps in range(12):
        for call in (store.copy_rows, store.finish_staged):
            await store.stage(SNAPSHOT, copy)
            await store.stage_bytes(0, data)
            await cancelled_after(steps, call)
    await receive(store, SNAPSHOT, copy, data)
    await store.write((INSTALL,))
    for steps in range(12):
        with anyio.move_on_after(30):
            await cancelled_after(steps, lambda: ensure_restored(store))
        assert await store.digest() in {mine, await theirs.digest()}
    await ensure_restored(store)
    assert await store.digest() == await theirs.digest()
    await store.close()
    store, _ = await open_store()
    await store.close()


async def ensure_restored(store: Store) -> None:
    """Restore the snapshot, unless it has already been restored."""
    if (await store.copy_rows()).index != 40:
        await store.restore(SNAPSHOT)


async def cancelled_after(steps: int, call: Callable[[], Coroutine[Any, Any, object]]) -> None:
    """Start *call*, and cancel it after a number of loop iterations proportional to *steps*."""
    async with anyio.create_task_group() as group:
        group.start_soon(call)
        for _ in range(steps * 3):
            await anyio.lowlevel.checkpoint()
        group.cancel_scope.cancel()


async def test_a_closed_store_makes_no_snapshot(open_store: Open) -> None:
    store, _ = await open_store()
    await store.close()
    with pytest.raises(StorageFailed, match="it is closed"):
        await store.copy_rows()
