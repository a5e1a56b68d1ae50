"""Start a simulated cluster at a log index near 2e14, as after a restore from a backup."""

from __future__ import annotations

from pathlib import Path

from huffleraft.core import Entry, Persist, Snapshot, Vote
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.sqlite import SqliteStore, open_sqlite
from huffleraft.raftstore.restore.backup import _new_pages

_write = SqliteStore.write
"""The original method, without the hook that records a running node's writes."""


async def fill_directory(data_dir: Path, node: str, first: Entry) -> None:
    """Give *node* an empty state whose snapshot ends with the configuration *first*."""
    snapshot = Snapshot(first.index, first.term, first.payload)
    store, _ = await open_sqlite(data_dir, found=Founding(node, "c0ffee", None))
    await _write(store, [Persist(1, vote=Vote(first.term), snapshot=snapshot, base=snapshot.id)])
    await store.replace_rows(_new_pages(iter(()), snapshot, 0), first.index)
    await store.close()
