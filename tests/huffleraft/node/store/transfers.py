"""Sends snapshots from one store to another in chunks, as a transport would."""

from __future__ import annotations

from huffleraft.core.log import Snapshot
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
    offset = await store.stage(snapshot, copy)
    while offset < len(data):
        offset = await store.stage_bytes(offset, data[offset : offset + piece])
    await store.finish_staged()
