"""Check that a store's snapshots do not change once taken, and are installed atomically.

See `huffleraft.ports.Snapshots`, and rules W11 and W12 in docs/generated/rules.md.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from hashlib import sha256
from typing import Any, Protocol

import anyio
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.core import Configuration, Persist, Snapshot, Vote
from huffleraft.errors import SnapshotDamaged
from huffleraft.ports import SnapshotCopy, Snapshots
from huffleraft.testing.rows import RowStorage, State, append_entry, flush_examples, last_index
from huffleraft.testing.storages import Disk, open_or_fail
from huffleraft.testing.verdict import NotConforming, check_settings, require, require_equal


class SnapshotStorage(RowStorage, Snapshots, Protocol):
    """A storage that holds the state machine's rows and can take and install snapshots of them."""


def check_snapshots(new_disk: Callable[[], Disk[SnapshotStorage]], *, examples: int = 25) -> None:
    """Raise NotConforming unless a snapshot can be copied intact from one disk to another.

    Each call of *new_disk* must return a new, empty disk.
    """

    @check_settings(examples)
    @given(st.lists(flush_examples, min_size=2, max_size=4), st.integers(1, 400), st.booleans())
    def transfer(flushes: list[Any], chunk_size: int, killed: bool) -> None:
        anyio.run(_check_transfer, new_disk, flushes, chunk_size, killed)

    transfer()


async def _check_transfer(
    new_disk: Callable[[], Disk[SnapshotStorage]],
    flushes: Sequence[Any],
    chunk_size: int,
    killed: bool,
) -> None:
    disk = new_disk()
    storage, recovered = await disk.open()
    state = State(last_index(recovered))
    for number, example in enumerate(flushes[:-1], start=1):
        await append_entry(storage, recovered, state.index + 1, number)
        await storage.flush(state.change(example))
    digest, copy = await storage.digest(), await storage.copy_rows()
    require_equal(copy.index, state.index, "a snapshot must be at the last flushed index")
    await append_entry(storage, recovered, state.index + 1, len(flushes))
    await storage.flush(state.change(flushes[-1]))
    data = await _read(storage, copy, chunk_size)
    whole = (len(data), sha256(data).digest()) == (copy.size, copy.digest)
    require(
        whole,
        "a snapshot's data must match its reported size and digest",
        f"{len(data)} of {copy.size} bytes",
    )
    await disk.close(storage)
    members = next(
        one.payload for one in recovered.entries if isinstance(one.payload, Configuration)
    )
    snapshot = Snapshot(copy.index, recovered.vote.current_term, members)
    await _check_damage_is_refused(new_disk(), snapshot, copy, data)
    await _check_install(new_disk(), snapshot, copy, data, chunk_size, digest, killed=killed)


async def _read(storage: Snapshots, copy: SnapshotCopy, chunk_size: int) -> bytes:
    data = b""
    while more := await storage.read_copy(copy, len(data), chunk_size):
        data += more
    return data


async def _check_damage_is_refused(
    disk: Disk[SnapshotStorage], snapshot: Snapshot, copy: SnapshotCopy, data: bytes
) -> None:
    storage, _ = await disk.open()
    damaged = data[:-1] + bytes([data[-1] ^ 1])
    try:
        await storage.stage(snapshot, copy)
        await storage.stage_bytes(0, damaged)
        await storage.finish_staged()
    except SnapshotDamaged:
        await disk.close(storage)
    else:
        raise NotConforming("a damaged snapshot must be refused: it was accepted")


async def _check_install(
    disk: Disk[SnapshotStorage],
    snapshot: Snapshot,
    copy: SnapshotCopy,
    data: bytes,
    chunk_size: int,
    digest: bytes,
    *,
    killed: bool,
) -> None:
    """Write a snapshot to *disk* in chunks, install the snapshot, and restore the rows from it.

    Each chunk is written twice, to check that duplicates are ignored. If *killed* is true, simulate
    a crash by reopening the storage between the install and the restore.
    """
    storage, recovered = await disk.open()
    wanted = await storage.stage(snapshot, copy)
    while wanted < copy.size:
        offset = wanted
        for _ in range(2):
            wanted = await storage.stage_bytes(offset, data[offset : offset + chunk_size])
        last = min(offset + chunk_size, copy.size)
        require_equal(wanted, last, "a repeated chunk must be ignored")
    await storage.finish_staged()
    vote = Vote(recovered.vote.current_term + 1)
    await storage.write((Persist(1, vote=vote, snapshot=snapshot, base=snapshot.id),))
    if killed:
        await disk.close(storage)
        storage, recovered = await open_or_fail(disk)
        kept = recovered.snapshot
        require_equal(kept, snapshot, "an installed snapshot must survive a restart")
    await storage.restore(snapshot)
    same = await storage.digest() == digest
    require(same, "the restored rows must match the snapshot", "their digest differs")
    await disk.close(storage)
    storage, recovered = await open_or_fail(disk)
    applied = recovered.last_applied
    require_equal(applied, copy.index, "the restored rows must be at the snapshot's index")
    await disk.close(storage)
