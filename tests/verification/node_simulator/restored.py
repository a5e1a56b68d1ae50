"""Start a simulated cluster at a log index near 2e14, as after a restore from a backup."""

from __future__ import annotations

from pathlib import Path

from huffleraft.core import Entry, Persist, Snapshot, Vote
from huffleraft.raftstore.restore.backup import _new_pages
from huffleraft.store.identity import Founding
from huffleraft.store.sqlite import SqliteStore, open_sqlite

_write = SqliteStore.write
"""The original method, without the hook that records a running node's writes."""


async def fill_directory(data_dir: Path, node: str, first: Entry) -> None:
    """Give *node* an empty state whose snapshot ends with the configuration *first*."""
    snapshot = Snapshot(first.index, first.term, first.payload)
    store, _ = await open_sqlite(data_dir, found=Founding(node, "c0ffee", None))
    await _write(store, [Persist(1, vote=Vote(first.term), snapshot=snapshot, base=snapshot.id)])
    await store.replace_rows(_new_pages(iter(()), snapshot, 0), first.index)
    await store.close()


class CommittedFrom(list):
    """A list of committed entries that starts at the index of *first* instead of at 1."""

    def __init__(self, first: Entry) -> None:
        super().__init__([(first, first.term)])
        self._skipped = first.index - 1

    def __len__(self) -> int:
        return self._skipped + super().__len__()

    def __getitem__(self, place: int | slice):
        if not isinstance(place, slice):
            return super().__getitem__(place - self._skipped if place >= 0 else place)
        if place.stop is None:
            return super().__getitem__(place)
        start = CommittedFrom(super().__getitem__(0)[0])
        start.extend(super().__getitem__(slice(1, place.stop - self._skipped)))
        return start
