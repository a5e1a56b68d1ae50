"""Sends snapshots from one store to another in chunks, as a transport would."""

from __future__ import annotations

from huffleraft.core.log import Snapshot
from huffleraft.node.codec.digest import DRAFT_SIZE
from huffleraft.node.ports import SnapshotCopy, Snapshots

PIECE = 1000
"""The size of a chunk in bytes. It deliberately does not divide the page size."""


async def read_whole(store: Snapshots, copy: SnapshotCopy) -> bytes:
    """Return all bytes of the snapshot file *copy*."""
    data = b""
    while piece := await store.read_copy(copy, len(data), 100_000):
        data += piece
    return data


async def receive(
    store: Snapshots, snapshot: Snapshot, copy: SnapshotCopy, data: bytes, piece: int = PIECE
) -> None:
    """Stage the snapshot whose bytes are *data*, and finish staging it."""
    await send(store, await store.stage(snapshot, copy, draft_of(copy)), data, piece)
    await store.finish_staged()


async def receive_draft(
    store: Snapshots, snapshot: Snapshot, copy: SnapshotCopy, data: bytes, piece: int = PIECE
) -> None:
    """Stage *data* as the start of a draft of *copy*, which `receive` continues."""
    await send(store, await store.stage(snapshot, draft_of(copy)), data, piece)


async def send(store: Snapshots, offset: int, data: bytes, piece: int) -> None:
    """Pass *data* from *offset* on to the transfer that *store* has begun."""
    while offset < len(data):
        offset = await store.stage_bytes(offset, data[offset : offset + piece])
        await store.prepare_staged()


def draft_of(copy: SnapshotCopy) -> SnapshotCopy:
    """Return a description that *copy* might have had while it was being written."""
    return SnapshotCopy(copy.index, DRAFT_SIZE, copy.digest[::-1])
